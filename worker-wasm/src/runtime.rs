//! The runtime, in a dedicated Web Worker of the trusted origin: socket, verification, session, scheduling, deadlines.
//!
//! Submodules without browser APIs are pure and tested natively; the others are compiled for WASM only.

mod briefings;
mod contention;
mod governor;
mod gpu;
mod heartbeat;
#[cfg(target_family = "wasm")]
mod numeric_class;
mod pool;
#[cfg(test)]
mod protocol_vectors;
mod report;
mod self_test;
mod traffic;
mod turns;
mod work;

#[cfg(target_family = "wasm")]
mod account;
#[cfg(target_family = "wasm")]
mod contents;
#[cfg(target_family = "wasm")]
mod driver;
#[cfg(target_family = "wasm")]
mod event;
#[cfg(target_family = "wasm")]
mod features;
#[cfg(target_family = "wasm")]
mod platform;
#[cfg(target_family = "wasm")]
mod sandbox;
#[cfg(target_family = "wasm")]
mod socket;
#[cfg(target_family = "wasm")]
mod uploads;

#[cfg(target_family = "wasm")]
pub(crate) use {
    driver::start,
    traffic::{daily_limit_kb, is_local_host},
};
