//! Settings and environment of a benchmark run.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tempfile::TempDir;
use testkit::artifacts::program;
use testkit::{BrowserKind, ServerSetup};

/// The API key of the benchmark servers.
pub(crate) const KEY: &str = "000102030405060708090a0b0c0d0e0f";
/// File descriptors reserved for uses other than connections.
const OTHER_FILES: u64 = 200;

/// The current browsers, one for each engine.
#[derive(Debug, Clone, Copy, Default, clap::ValueEnum)]
pub(crate) enum Engine {
    #[default]
    Chromium,
    Firefox,
    /// WebKitGTK, which needs a display, such as that of `xvfb-run`.
    Webkit,
}

impl Engine {
    pub(crate) const fn browser(self) -> BrowserKind {
        match self {
            Self::Chromium => BrowserKind::Chromium,
            Self::Firefox => BrowserKind::Firefox,
            Self::Webkit => BrowserKind::WebKit,
        }
    }
}

/// The options of a benchmark run.
#[derive(Debug)]
pub(crate) struct Setting {
    pub(crate) is_smoke: bool,
    /// Size of the large dataset.
    pub(crate) gib: u64,
    /// Whether to include the benchmarks that take ten times as long (`--long`).
    pub(crate) is_long: bool,
    /// A directory with Python wheels for the server.
    pub(crate) wheels: Option<PathBuf>,
    pub(crate) engine: Engine,
    server: PathBuf,
    disk: PathBuf,
}

impl Setting {
    /// Creates settings with data on `disk`. `server` defaults to the binary built next to this program.
    pub(crate) fn new(is_smoke: bool, server: Option<PathBuf>, disk: PathBuf) -> Result<Self> {
        Ok(Self {
            is_smoke,
            gib: 1,
            is_long: false,
            wheels: None,
            engine: Engine::default(),
            server: server.map_or_else(|| program("cluster-server"), Ok)?,
            disk,
        })
    }

    /// Returns `brief` in a smoke test, and otherwise `full`.
    pub(crate) fn pick<T>(&self, full: T, brief: T) -> T {
        if self.is_smoke { brief } else { full }
    }

    /// Creates a temporary directory on the disk under test.
    pub(crate) fn directory(&self) -> Result<TempDir> {
        tempfile::tempdir_in(&self.disk).with_context(|| self.disk.display().to_string())
    }

    /// Configures a server with its data in `directory`, which admits `workers` workers from one address.
    pub(crate) fn server(&self, directory: &Path, workers: usize) -> Result<ServerSetup> {
        let setup = ServerSetup::new(self.server.clone(), directory, KEY)?;
        let setup = setup.env("PYTHON_PACKAGES_URL", "off");
        Ok(setup.env("WS_MAX_CONNECTIONS_PER_IP", workers.max(1).to_string()))
    }
}

/// Raises the open file limit, and returns `wanted` or as many connections as that limit allows.
pub(crate) fn possible_connections(wanted: usize) -> usize {
    let limit = getrlimit(Resource::Nofile);
    let files = limit.maximum.or(limit.current).unwrap_or(u64::MAX);
    let raised = Rlimit {
        current: limit.maximum,
        ..limit
    };
    // If the limit cannot be raised, connecting reports the error later.
    let _ = setrlimit(Resource::Nofile, raised);
    usize::try_from(files.saturating_sub(OTHER_FILES)).map_or(wanted, |most| wanted.min(most))
}
