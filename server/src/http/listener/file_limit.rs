//! The process's file descriptor limit, and the share of it for connections.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use crate::limits::connections::MAX_CONNECTIONS;

/// File descriptors reserved for the database and its readers, pages and logs.
const RESERVE: u64 = 64;

/// Raises the file descriptor limit as far as is allowed and useful.
pub fn raise_file_limit() {
    let limit = getrlimit(Resource::Nofile);
    let wanted = MAX_CONNECTIONS + RESERVE;
    let granted = limit.maximum.map_or(wanted, |most| most.min(wanted));
    if limit.current.is_some_and(|current| current < granted) {
        let raised = Rlimit {
            current: Some(granted),
            ..limit
        };
        if let Err(error) = setrlimit(Resource::Nofile, raised) {
            tracing::debug!(%error, "cannot raise the open file limit");
        }
    }
}

/// Connections that may be open at the same time, at least 1.
pub(super) fn connections() -> usize {
    let files = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    let connections = files.saturating_sub(RESERVE).clamp(1, MAX_CONNECTIONS);
    usize::try_from(connections).expect("it is at most 100,000")
}
