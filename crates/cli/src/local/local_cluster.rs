//! The parts of `cluster up`: its data directory and its server process.

mod data_dir;
mod server;

pub(crate) use data_dir::DataDir;
pub(crate) use server::{Server, ServerOptions};
