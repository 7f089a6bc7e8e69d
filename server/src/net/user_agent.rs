//! The browser that a client claims to be.

use axum::http::{HeaderMap, header};
use shared::browser::Browser;

/// Returns the browser that a request's `User-Agent` names.
pub(crate) fn claimed_browser(headers: &HeaderMap) -> Option<Browser> {
    Browser::from_user_agent(headers.get(header::USER_AGENT)?.to_str().ok()?)
}
