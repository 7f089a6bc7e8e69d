//! Processes on this machine: browsers, Node, the worker page, and the server and tunnel of `cluster up`.

mod backoff;
mod children;
pub(crate) mod engine;
pub(crate) mod local_cluster;
mod memory;
pub(crate) mod pinned_relay;
mod process;
pub(crate) mod worker_page;
