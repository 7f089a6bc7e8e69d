//! Credentials and access state: API keys, invites, session tokens and admin actions.
//!
//! The request extractors that check them are in `api::extract`.

pub(crate) mod admin_actions;
pub(crate) mod client_keys;
pub(crate) mod invites;
pub(crate) mod session_token;
