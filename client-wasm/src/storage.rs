//! Browser storage for the API key and the forms: per tab, or per device for a key that the user wants remembered.
//!
//! `pages/tab-key.js` stores the tab's key, and clears the tab's storage when that key changes.

use web_sys::Storage;

use crate::browser;
use crate::inputs::Forms;
use crate::invite::LatestInvite;
use crate::route::Route;
use crate::state::Key;

/// The start of all names in a tab's storage.
const PREFIX: &str = "cluster_client_";
const KEY: &str = "cluster_client_token";
const INVITE: &str = "cluster_client_invite";
/// The start of the name of each route's forms.
const FORMS: &str = "cluster_client_forms:";
/// Other tabs sign out when this changes.
const SIGN_OUT: &str = "cluster_client_signed_out";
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

/// Stores the key for all tabs, until sign-out.
pub(crate) fn remember_key(key: &Key) {
    let _ = device_storage().map(|storage| storage.set_item(KEY, &key.0));
}

/// Removes the key from both the tab's and the device's storage.
pub(crate) fn forget_key() {
    remove(KEY);
    let _ = device_storage().map(|storage| storage.remove_item(KEY));
}

pub(crate) fn load_forms(route: Route) -> Option<Forms> {
    serde_json::from_str(&load(&format!("{FORMS}{route}"))?).ok()
}

pub(crate) fn save_forms(route: Route, forms: &Forms) {
    let json = serde_json::to_string(forms).expect("forms always serialize");
    keep(&format!("{FORMS}{route}"), &json);
}

pub(crate) fn forget_forms(route: Route) {
    remove(&format!("{FORMS}{route}"));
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

/// Removes the key and this tab's data, and has the other tabs do the same.
pub(crate) fn sign_out() {
    forget_key();
    let now = browser::now().0.to_string();
    let _ = device_storage().map(|storage| storage.set_item(SIGN_OUT, &now));
    let Some(storage) = storage() else { return };
    let names = (0..storage.length().unwrap_or(0)).filter_map(|at| storage.key(at).ok()?);
    for name in Vec::from_iter(names.filter(|it| it.starts_with(PREFIX))) {
        remove(&name);
    }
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
