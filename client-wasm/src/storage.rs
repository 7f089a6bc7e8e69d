//! Browser storage for the API key and the draft: per tab, or per device for a key that the user wants remembered.

use web_sys::Storage;

use crate::form::Draft;
use crate::state::Key;

const KEY: &str = "cluster_client_token";
/// The invite made last, which `pages/invite.js` keeps.
const INVITE: &str = "cluster_client_invite";
const DRAFT: &str = "cluster_client_draft";

/// The key that was kept, if the browser lets us keep any.
pub(crate) fn load_key() -> Option<Key> {
    let remembered = || device_storage()?.get_item(KEY).ok().flatten();
    load(KEY).or_else(remembered).map(Key)
}

/// Keeps the key.
pub(crate) fn save_key(key: &Key) {
    keep(KEY, &key.0);
}

/// Keeps the key for every tab, until somebody signs out.
pub(crate) fn remember_key(key: &Key) {
    let _ = device_storage().map(|storage| storage.set_item(KEY, &key.0));
}

/// Forgets the key, because it is not accepted (any more).
pub(crate) fn forget_key() {
    remove(KEY);
    let _ = device_storage().map(|storage| storage.remove_item(KEY));
}

/// The script that was being written.
pub(crate) fn load_draft() -> Option<Draft> {
    Draft::from_text(&load(DRAFT)?)
}

/// Keeps it; what every page starts with need not be kept.
pub(crate) fn save_draft(form: &Draft) {
    if *form == Draft::default() {
        remove(DRAFT);
    } else {
        keep(DRAFT, &form.to_text());
    }
}

/// Forgets everything.
pub(crate) fn forget_all() {
    forget_key();
    [INVITE, DRAFT].into_iter().for_each(remove);
}

fn load(name: &str) -> Option<String> {
    storage()?.get_item(name).ok().flatten()
}

// Storage may be full or blocked; then things last until the page is left.
fn keep(name: &str, value: &str) {
    let _ = storage().map(|storage| storage.set_item(name, value));
}

fn remove(name: &str) {
    let _ = storage().map(|storage| storage.remove_item(name));
}

fn storage() -> Option<Storage> {
    web_sys::window()?.session_storage().ok().flatten()
}

fn device_storage() -> Option<Storage> {
    web_sys::window()?.local_storage().ok().flatten()
}
