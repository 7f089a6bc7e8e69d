//! The parts of `cluster up`: its data directory, its server process, its tunnel, and keeping the computer awake.

mod awake;
mod data_dir;
mod seen_jobs;
mod server;
mod sleep_lock;
mod tunnel;

pub(crate) use awake::keep_awake;
pub(crate) use data_dir::DataDir;
pub(crate) use seen_jobs::SeenJobs;
pub(crate) use server::{Server, ServerOptions};
pub(crate) use tunnel::{Cloudflared, Tunnel};
