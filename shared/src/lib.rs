//! Types and rules shared by the server, workers and clients.
//!
//! The crate holds IDs, protocol limits, job validation, reducers, the signed envelope, the worker protocol and the
//! worker's state machine. It uses no sockets, files, clocks or random sources. Time and randomness are arguments, so
//! everything runs identically natively and as wasm32, and can be replayed.

pub mod api;
pub mod browser;
pub mod browser_support;
pub mod byte_size;
pub mod caption;
pub mod cores;
pub mod digits;
pub mod ellipsis;
#[cfg(not(target_family = "wasm"))]
pub mod encoding;
pub mod env_file;
pub mod envelope;
mod features;
pub mod group;
pub mod handicap;
pub mod ids;
pub mod job;
mod language;
pub mod limits;
pub mod merkle;
pub mod mnemonic;
pub mod network;
pub mod outputs;
pub mod plan;
#[cfg(feature = "qr")]
pub mod qr;
pub mod reduce;
pub mod rng;
pub mod secrets;
pub mod self_signed;
pub mod session;
mod spec;
pub mod spelling;
pub mod sse;
pub mod task;
pub mod throughput;
pub mod time;
pub mod time_zone;
pub mod wire;
