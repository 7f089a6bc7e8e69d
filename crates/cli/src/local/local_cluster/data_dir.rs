//! The data directory of a local cluster: the server's, plus a browser profile, logs, the last port and the seen jobs.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use crate::terminal::failure::Failure;
use crate::user_dirs;

const LOCK: &str = "up.lock";
const PORT: &str = "port";
/// Lines of a log that are shown when its program has failed.
const LOG_LINES: usize = 10;

/// A data directory, locked against other `cluster up` processes until it is dropped.
pub(crate) struct DataDir {
    path: PathBuf,
    _lock: File,
}

impl DataDir {
    /// Locks the directory that the user named, or the default one.
    pub(crate) fn take(named: Option<&Path>) -> Result<Self, Failure> {
        let default = || user_dirs::data().map(|data| data.join("up"));
        let path = named.map_or_else(default, std::path::absolute);
        let path = path.map_err(unusable)?;
        Self::try_take(&path)?.ok_or_else(|| {
            let port = last_port(&path).map(|port| format!(" on port {port}"));
            Failure::message(format!(
                "A local cluster is already running{}, with its data in {}. Use it, stop it with Ctrl-C, or give a \
                 second one its own --data-dir",
                port.unwrap_or_default(),
                path.display()
            ))
        })
    }

    /// Locks the first free directory for a cluster that a program manages. Reuse keeps downloads and browser caches.
    pub(crate) fn take_any() -> Result<Self, Failure> {
        let parent = user_dirs::data().map_err(unusable)?.join("managed");
        let mut attempts = (1_u32..).map(|number| Self::try_take(&parent.join(number.to_string())));
        attempts
            .find_map(Result::transpose)
            .expect("the range is unbounded")
    }

    fn try_take(path: &Path) -> Result<Option<Self>, Failure> {
        let lock = user_dirs::try_lock(&path.join(LOCK));
        let lock = lock.map_err(|error| unusable(format!("{}: {error}", path.display())))?;
        Ok(lock.map(|lock| Self {
            path: path.to_owned(),
            _lock: lock,
        }))
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    pub(crate) fn browser_profile(&self) -> PathBuf {
        self.path.join("browser")
    }

    pub(super) fn log(&self) -> PathBuf {
        self.path.join("server.log")
    }

    pub(super) fn tunnel_log(&self) -> PathBuf {
        self.path.join("tunnel.log")
    }

    pub(super) fn seen_jobs(&self) -> PathBuf {
        self.path.join("seen-jobs")
    }

    pub(super) fn secrets(&self) -> PathBuf {
        self.path.join("secrets.env")
    }

    /// The port of the previous run. Devices reconnect to it, and browsers keep their caches per port.
    pub(super) fn last_port(&self) -> Option<u16> {
        last_port(&self.path)
    }

    pub(super) fn save_port(&self, port: u16) -> io::Result<()> {
        fs::write(self.path.join(PORT), format!("{port}\n"))
    }
}

fn last_port(directory: &Path) -> Option<u16> {
    let text = fs::read_to_string(directory.join(PORT)).ok()?;
    text.trim().parse().ok()
}

/// Builds the error of a program that has failed, with the end of its log.
pub(super) fn failure_with_log(what: &str, log: &Path) -> Failure {
    let text = fs::read_to_string(log).unwrap_or_default();
    let lines: Vec<&str> = text.lines().collect();
    let last = lines[lines.len().saturating_sub(LOG_LINES)..].join("\n");
    Failure::message(format!("{what}. From {}:\n{last}", log.display()))
}

fn unusable(error: impl std::fmt::Display) -> Failure {
    Failure::message(format!(
        "Cannot use the data directory: {error}. Choose another with --data-dir"
    ))
}
