//! The worker: a browser tab that lends CPU time to the cluster.
//!
//! One WASM module has two entry points: `start_page` renders the volunteer's page, and `start_runtime` runs in a
//! dedicated Web Worker. Job code runs in neither, but in the sandbox (`sandbox/`). Decision logic is pure and tested
//! natively; code that touches the browser is compiled for WASM only.

// The pure parts have no caller without a browser.
#![cfg_attr(not(target_family = "wasm"), allow(dead_code))]

#[cfg(target_family = "wasm")]
mod bearer;
mod memory;
mod messages;
mod page;
mod rules;
mod runtime;
mod settings;
mod slots;

/// Draws the page and starts the runtime.
#[cfg(target_family = "wasm")]
#[wasm_bindgen::prelude::wasm_bindgen]
pub fn start_page() {
    page::start();
}

/// Runs in the dedicated worker that the page starts.
#[cfg(target_family = "wasm")]
#[wasm_bindgen::prelude::wasm_bindgen]
pub fn start_runtime() {
    runtime::start();
}
