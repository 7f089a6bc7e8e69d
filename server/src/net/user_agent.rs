//! The browser that a client claims to be.

use axum::http::{HeaderMap, header};
use shared::browser::{Browser, Engine, is_webkit};
use shared::browser_support::oldest_versions;

/// Returns the browser that a request's `User-Agent` names.
pub(crate) fn claimed_browser(headers: &HeaderMap) -> Option<Browser> {
    Browser::from_user_agent(user_agent(headers)?)
}

/// Like [`claimed_browser`], but takes WebKit of an unknown version for the oldest that is supported.
pub(crate) fn oldest_possible_browser(headers: &HeaderMap) -> Option<Browser> {
    let user_agent = user_agent(headers)?;
    Browser::from_user_agent(user_agent).or_else(|| {
        is_webkit(user_agent).then(|| Browser {
            engine: Engine::Safari,
            major: oldest_versions()["safari"],
        })
    })
}

fn user_agent(headers: &HeaderMap) -> Option<&str> {
    headers.get(header::USER_AGENT)?.to_str().ok()
}
