//! Browser storage for the API key and the draft: per tab, or per device for a key that the user wants remembered.

use web_sys::Storage;

use crate::form::Draft;
use crate::invite::LatestInvite;
use crate::state::Key;

const KEY: &str = "cluster_client_token";
const INVITE: &str = "cluster_client_invite";
const DRAFT: &str = "cluster_client_draft";
/// The session token that the volunteer's page stores.
const WORKER_TOKEN: &str = "cluster_session_token";

pub(crate) fn has_volunteered() -> bool {
    device_storage().is_some_and(|it| matches!(it.get_item(WORKER_TOKEN), Ok(Some(_))))
}

/// Loads the tab's key, or else the one remembered on this device.
pub(crate) fn load_key() -> Option<Key> {
    let remembered = || device_storage()?.get_item(KEY).ok().flatten();
    load(KEY).or_else(remembered).map(Key)
}

/// Stores the key for this tab.
pub(crate) fn save_key(key: &Key) {
    keep(KEY, &key.0);
}

/// Stores the key for all tabs, until sign-out.
pub(crate) fn remember_key(key: &Key) {
    let _ = device_storage().map(|storage| storage.set_item(KEY, &key.0));
}

/// Removes the key from both the tab's and the device's storage.
pub(crate) fn forget_key() {
    remove(KEY);
    let _ = device_storage().map(|storage| storage.remove_item(KEY));
}

pub(crate) fn load_draft() -> Option<Draft> {
    Draft::from_text(&load(DRAFT)?)
}

/// Stores the draft, or removes the stored one if it equals the default.
pub(crate) fn save_draft(form: &Draft) {
    if *form == Draft::default() {
        remove(DRAFT);
    } else {
        keep(DRAFT, &form.to_text());
    }
}

pub(crate) fn load_invite() -> Option<LatestInvite> {
    serde_json::from_str(&load(INVITE)?).ok()
}

pub(crate) fn save_invite(invite: &LatestInvite) {
    keep(
        INVITE,
        &serde_json::to_string(invite).expect("an invite always serializes"),
    );
}

pub(crate) fn forget_invite() {
    remove(INVITE);
}

pub(crate) fn forget_all() {
    forget_key();
    [INVITE, DRAFT].into_iter().for_each(remove);
}

fn load(name: &str) -> Option<String> {
    storage()?.get_item(name).ok().flatten()
}

// If storage is full or blocked, the value is just lost on reload.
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
