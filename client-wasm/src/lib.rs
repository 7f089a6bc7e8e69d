//! The dashboard.
//!
//! `state` holds the data and changes only in `State::apply`; `store` exposes it to the views, and `navigation`
//! and `follow` update it through `api`. Other views poll for their own data (`components::polled`). `form` turns input
//! into requests. The public modules need no browser, and are tested natively. Browser facilities, such as the editor,
//! pictures and file pickers, are scripts that load on demand (`pages/studio.js`). Job rules are in `shared`.

#![cfg_attr(
    target_family = "wasm",
    allow(
        unreachable_pub,
        reason = "the component macro makes its functions public"
    )
)]

pub mod advice;
pub mod backoff;
pub mod chart;
pub mod commands;
pub mod devices;
#[cfg(target_family = "wasm")]
mod download;
#[cfg(target_family = "wasm")]
mod drafts;
pub mod form;
pub mod format;
pub mod headline;
pub mod histogram;
#[cfg(target_family = "wasm")]
mod inputs;
pub mod invite;
pub mod job_stats;
pub mod jobs;
pub mod json;
#[cfg(target_family = "wasm")]
mod lazy;
#[cfg(target_family = "wasm")]
mod local_run;
pub mod results;
pub mod route;
pub mod shard_map;
pub mod state;
pub mod status_text;
#[cfg(target_family = "wasm")]
mod subscription;
pub mod sweep;
pub mod table;
pub mod timeline;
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
mod navigation;
#[cfg(target_family = "wasm")]
mod pages;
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

/// Shows the Home and Devices views in `root`, for the metrics page, which has checked `key` and learnt its `role`.
#[cfg(target_family = "wasm")]
#[wasm_bindgen::prelude::wasm_bindgen]
pub fn show_metrics(root: web_sys::HtmlElement, key: String, role: &str) {
    console_error_panic_hook::set_once();
    let holder = role.parse().ok().map(|role| (String::new(), role));
    let view = move || {
        let store = store::Store::new();
        store.apply(state::Event::Identified(holder));
        store.apply(state::Event::SignedIn(state::Key(key)));
        leptos::prelude::provide_context(store);
        pages::views::metrics(store)
    };
    leptos::mount::mount_to(root, view).forget();
}
