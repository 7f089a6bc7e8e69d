//! The page's URL: the invite in it, and URLs relative to it.

use wasm_bindgen::prelude::*;
use web_sys::{Document, Url, Window};

use super::{device, invite};

const INVITE: &str = "invite";
const IN_FRAGMENT: &str = "#invite=";

/// Removes the invite from the address bar and the history, and returns it. Must be called before any request.
///
/// An in-app browser passes only the URL when the user opens the page in a real browser. There, the invite moves to the
/// fragment instead, which is never sent to a server.
pub(super) fn take_invite(window: &Window) -> Option<String> {
    let url = Url::new(&window.location().href().ok()?).ok()?;
    let params = url.search_params();
    let fragment = url.hash();
    let kept = || fragment.strip_prefix(IN_FRAGMENT).map(str::to_owned);
    let found = params.get(INVITE).or_else(kept)?;
    let invite = invite::tidy(&found);
    params.delete(INVITE);
    url.set_hash(&if device::may_be_in_app_browser(window) {
        format!("{IN_FRAGMENT}{invite}")
    } else {
        String::new()
    });
    let history = window.history().ok()?;
    history
        .replace_state_with_url(&JsValue::NULL, "", Some(&url.href()))
        .ok()?;
    Some(invite.to_owned())
}

/// Returns the words or the code in the URL of a short link.
pub(super) fn typed_invite(window: &Window) -> Option<String> {
    let path = window.location().pathname().ok()?;
    let typed = path.trim_end_matches('/').rsplit('/').next()?;
    Some(js_sys::decode_uri_component(typed).map_or_else(|_| typed.to_owned(), String::from))
}

/// Resolves `path` against the deployment's base path.
pub(super) fn below_base(document: &Document, path: &str) -> Option<Url> {
    let base = document.base_uri().ok()??;
    Url::new_with_base(path, &base).ok()
}

pub(super) fn socket_url(document: &Document) -> Option<String> {
    let url = below_base(document, "ws/worker")?;
    let scheme = if url.protocol() == "https:" {
        "wss:"
    } else {
        "ws:"
    };
    url.set_protocol(scheme);
    Some(url.href())
}
