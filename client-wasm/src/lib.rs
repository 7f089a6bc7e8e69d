//! The client's dashboard.
//!
//! Lives here: `state` (what is known, changed only by `State::apply`), `route` (which view is shown), `form` (what was typed, and
//! the request it means), `read` (JSON from the server), `words`, `figures`, `totals` and `format` (how it is put), `api`
//! (calls to the server), `store` (the state as views get it), `follow` (how news of a job get here),
//! `session` (what the page does over time), and the views that show a state.
//! Views hold no knowledge of their own. What takes a drawing or a long table is a script that loads when it is used
//! (`pages/parts.js`). Not here: job rules; they are `shared`'s.

#![cfg_attr(
    target_family = "wasm",
    allow(
        unreachable_pub,
        reason = "the component macro makes its functions public"
    )
)]

pub mod backoff;
#[cfg(target_family = "wasm")]
mod download;
pub mod form;
pub mod format;
#[cfg(target_family = "wasm")]
mod inputs;
pub mod job_stats;
pub mod json;
#[cfg(target_family = "wasm")]
mod lazy;
#[cfg(target_family = "wasm")]
mod local_run;
pub mod route;
pub mod state;
pub mod status_text;
#[cfg(target_family = "wasm")]
mod subscription;
pub mod table;
pub mod throughput;
pub mod totals;

#[cfg(target_family = "wasm")]
mod api;
#[cfg(target_family = "wasm")]
mod app;
#[cfg(target_family = "wasm")]
mod browser;
#[cfg(target_family = "wasm")]
mod components;
#[cfg(target_family = "wasm")]
mod follow;
#[cfg(target_family = "wasm")]
mod pages;
#[cfg(target_family = "wasm")]
mod session;
#[cfg(target_family = "wasm")]
mod storage;
#[cfg(target_family = "wasm")]
mod store;

/// Shows the dashboard in the document's body.
#[cfg(target_family = "wasm")]
#[wasm_bindgen::prelude::wasm_bindgen]
pub fn start_page() {
    console_error_panic_hook::set_once();
    leptos::mount::mount_to_body(app::App);
}
