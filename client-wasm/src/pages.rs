//! The top-level pages: sign-in, and the views after it.

pub(crate) mod sign_in;
pub(crate) mod views;
