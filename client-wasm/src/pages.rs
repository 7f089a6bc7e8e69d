//! The top-level pages: sign-in, and the views after it.

pub(crate) mod devices;
mod groups;
mod job;
mod keys;
mod script;
pub(crate) mod sign_in;
pub(crate) mod views;
