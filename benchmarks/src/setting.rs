//! Settings and environment of a benchmark run.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tempfile::TempDir;
use testkit::ServerSetup;
use testkit::artifacts::program;

/// The key to the servers.
pub(crate) const KEY: &str = "000102030405060708090a0b0c0d0e0f";
/// Files that this program needs beside its connections.
const OTHER_FILES: u64 = 200;

/// How, where and with what everything is measured.
#[derive(Debug)]
pub(crate) struct Setting {
    pub(crate) is_smoke: bool,
    /// Of the large data set.
    pub(crate) gib: u64,
    /// Whether to measure what takes ten times as long as all else.
    pub(crate) is_long: bool,
    /// A directory with Python wheels for the server.
    pub(crate) wheels: Option<PathBuf>,
    server: PathBuf,
    disk: PathBuf,
}

impl Setting {
    /// With the server that was built beside this program, and data on `disk`.
    pub(crate) fn new(is_smoke: bool, server: Option<PathBuf>, disk: PathBuf) -> Result<Self> {
        Ok(Self {
            is_smoke,
            gib: 1,
            is_long: false,
            wheels: None,
            server: server.map_or_else(|| program("cluster-server"), Ok)?,
            disk,
        })
    }

    /// `full` to measure, `brief` to try.
    pub(crate) fn pick<T>(&self, full: T, brief: T) -> T {
        if self.is_smoke { brief } else { full }
    }

    /// The server that is measured.
    pub(crate) fn program(&self) -> &Path {
        &self.server
    }

    /// An empty folder on the disk that is measured.
    pub(crate) fn folder(&self) -> Result<TempDir> {
        tempfile::tempdir_in(&self.disk).with_context(|| self.disk.display().to_string())
    }

    /// A server with its data in `folder`, for `workers` that all say hello from one address.
    pub(crate) fn server(&self, folder: &Path, workers: usize) -> Result<ServerSetup> {
        let setup = ServerSetup::new(self.server.clone(), folder, KEY)?;
        let setup = setup.env("PYTHON_PACKAGES_URL", "off");
        Ok(setup.env("WS_MAX_CONNECTIONS_PER_IP", workers.max(1).to_string()))
    }
}

/// `wanted` connections, or as many as the system lets this program and the server open.
pub(crate) fn possible_connections(wanted: usize) -> usize {
    let limit = getrlimit(Resource::Nofile);
    let files = limit.maximum.or(limit.current).unwrap_or(u64::MAX);
    let raised = Rlimit {
        current: limit.maximum,
        ..limit
    };
    // Where it cannot be raised, connecting will say so.
    let _ = setrlimit(Resource::Nofile, raised);
    usize::try_from(files.saturating_sub(OTHER_FILES)).map_or(wanted, |most| wanted.min(most))
}
