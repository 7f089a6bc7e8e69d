//! Processes on this machine: browsers, Node, the worker page, and the server of `cluster up`.

mod children;
pub(crate) mod engine;
pub(crate) mod local_cluster;
mod memory;
pub(crate) mod worker_page;
