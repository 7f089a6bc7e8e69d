//! The parts of `cluster up`: its data directory, its server process, and the file by which clients find it.

mod connection_file;
mod data_dir;
mod server;

pub(crate) use connection_file::{ConnectionFile, running};
pub(crate) use data_dir::DataDir;
pub(crate) use server::{Server, ServerOptions};
