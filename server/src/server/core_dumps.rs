//! Suppression of core dumps after a crash or a watchdog kill, because the server's memory contains every secret.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Too small for a core file. Linux also treats this value as a request not to pipe the dump to a crash collector,
/// which it still does at a limit of 0.
const BYTES: u64 = 1;

/// Lowers only the soft limit, so an operator can raise it for the running process (`prlimit --core`).
pub fn forbid_core_dumps() {
    let limit = getrlimit(Resource::Core);
    let lowered = Rlimit {
        current: Some(limit.maximum.map_or(BYTES, |most| most.min(BYTES))),
        ..limit
    };
    // Only a seccomp filter can make this fail, which is no reason not to start.
    let _ = setrlimit(Resource::Core, lowered);
}
