//! The server: HTTP API, worker gateway, and the task that owns the scheduler.
//!
//! [`Server::start`] takes a configuration and a listener, so tests can start one on port 0. Scheduling
//! decisions are in the `scheduler` crate, durable state is in `store`, and the protocol is in `shared`.
//! `ARCHITECTURE.md` shows the order in which these modules depend on each other.

mod api;
mod app;
mod auth;
mod cluster;
pub mod config;
mod devices;
mod dispatch;
pub mod fuzzing;
mod gateway;
mod http;
mod limits;
mod net;
mod notifications;
mod packages;
pub mod secrets;
mod server;
mod settings;
mod telemetry;
mod timeline;
mod tls;

#[cfg(unix)]
pub use http::listener::raise_file_limit;
pub use server::banner::Banner;
#[cfg(unix)]
pub use server::core_dumps::forbid_core_dumps;
pub use server::{Ended, Server, StartError, health_check, run, stop_requests};
pub use telemetry::logging;
