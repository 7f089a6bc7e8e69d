//! Types and rules that the server and its workers must agree on.
//!
//! The crate holds IDs, protocol limits, accepted jobs, reducers, the signed envelope, the worker protocol and the
//! worker's state machine. It uses no sockets, files, clocks or random sources. Time and randomness are arguments, so
//! everything runs identically natively and as wasm32, and can be replayed.

pub mod browser;
pub mod browser_support;
pub mod caption;
pub mod choice;
pub mod cores;
pub mod digits;
pub mod ellipsis;
pub mod entry;
pub mod envelope;
pub mod features;
pub mod group;
pub mod handicap;
pub mod ids;
pub mod job;
pub mod language;
pub mod limits;
pub mod merkle;
pub mod outputs;
pub mod pause;
pub mod plan;
pub mod reduce;
pub mod rng;
#[cfg(feature = "schema")]
mod schema;
pub mod session;
mod spec;
pub mod stack_trace;
pub mod task;
pub mod time;
pub mod wire;
