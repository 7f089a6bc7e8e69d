//! The top-level pages: sign-in, and the views after it.

pub(crate) mod devices;
mod groups;
pub(crate) mod home;
mod invites;
mod job;
mod jobs;
mod keys;
mod script;
pub(crate) mod sign_in;
pub(crate) mod views;
