//! The volunteer's page.
//!
//! It starts the runtime, supplies it with sandbox frames and shows its status. It runs no work itself, so a blocked
//! or hidden page stops none.

mod blocked;
mod chart;
mod format;
mod invite;
mod invite_input;
mod language;
mod leaks;
mod persisted;
mod source;
mod state;
#[cfg(target_family = "wasm")]
mod storage;
mod strings;
#[cfg(target_family = "wasm")]
mod web_lock;

#[cfg(target_family = "wasm")]
mod address;
#[cfg(target_family = "wasm")]
mod device;
#[cfg(target_family = "wasm")]
mod dom;
#[cfg(target_family = "wasm")]
mod form;
#[cfg(target_family = "wasm")]
mod frame;
#[cfg(target_family = "wasm")]
mod host;

#[cfg(target_family = "wasm")]
pub(crate) use host::start;
