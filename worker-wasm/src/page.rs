//! What the volunteer sees and controls.
//!
//! The page starts the runtime, gives it sandbox frames, and shows what it says. It runs nothing
//! itself, and a page that is blocked or hidden stops no work. `state`, `chart`, `source`, `texts`,
//! `leaks`, `typed`, `persisted` and `invite` are pure and tested natively.

mod blocked;
mod chart;
mod format;
mod invite;
mod invite_input;
mod leaks;
mod persisted;
mod source;
mod state;
#[cfg(target_family = "wasm")]
mod storage;
mod strings;
#[cfg(target_family = "wasm")]
mod wake_lock;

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
