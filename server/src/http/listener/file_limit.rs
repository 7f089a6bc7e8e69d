//! The process's file descriptor limit, and the share of it for connections.

#[cfg(unix)]
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use crate::limits::connections::MAX_CONNECTIONS;

/// File descriptors reserved for the database and its readers, pages and logs.
const RESERVE: u64 = 64;

/// `OPEN_MAX`. macOS reports no hard limit, yet may refuse more than this.
#[cfg(unix)]
const MACOS_LIMIT: u64 = 10_240;

/// Raises the file descriptor limit as far as is allowed and useful.
#[cfg(unix)]
pub fn raise_file_limit() {
    let limit = getrlimit(Resource::Nofile);
    let raise_to = |wanted: u64| {
        let granted = limit.maximum.map_or(wanted, |most| most.min(wanted));
        let current = limit.current.map(|current| current.max(granted));
        setrlimit(Resource::Nofile, Rlimit { current, ..limit })
    };
    if let Err(error) = raise_to(MAX_CONNECTIONS + RESERVE).or_else(|_| raise_to(MACOS_LIMIT)) {
        tracing::debug!(%error, "cannot raise the open file limit");
    }
}

/// Returns the maximum number of concurrent connections, at least 1.
pub(super) fn connections() -> usize {
    #[cfg(unix)]
    let files = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    #[cfg(windows)]
    let files = u64::MAX;
    let connections = files.saturating_sub(RESERVE).clamp(1, MAX_CONNECTIONS);
    usize::try_from(connections).expect("MAX_CONNECTIONS fits in usize")
}
