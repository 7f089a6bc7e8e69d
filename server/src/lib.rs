//! The server: everything that waits.
//!
//! [`Server::start`] takes a configuration and a listener, so that tests start one on port 0.
//! What is run is decided by `scheduler`, what is agreed on stands in `shared`; here are sockets,
//! files, clocks and random bytes.

mod address;
mod admittance;
mod api;
mod app;
mod auth;
mod client_keys;
mod clock;
pub mod config;
mod core_dumps;
mod data_folder;
mod dispatch;
mod edge;
mod gateway;
mod headers;
pub mod health_check;
mod hsts;
mod instruments;
mod introduction;
mod invites;
mod keys;
mod limits;
pub mod logging;
mod nodes;
mod orders;
mod outbox;
mod pages;
mod peers;
mod problem;
mod proxy;
mod random;
mod reach;
mod reputation;
mod requests;
mod results_room;
mod router;
pub mod secrets;
mod server;
mod session_token;
mod settings;
mod shard_name;
mod signer;
mod standing;
mod storage;
mod store;
pub mod strangers;
mod supervisor;
mod wheels;

pub use core_dumps::forbid_core_dumps;
pub use edge::raise_file_limit;
pub use introduction::Introduction;
pub use server::{Ended, Server, StartError, run};
pub use store::{migration, postgres::drain, sqlite::copies};
