//! Suppression of core dumps after a crash or a watchdog kill, because the server's memory contains every secret.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Too little for a file. Linux also takes it as the sign not to hand the memory to a program that collects crashes,
/// which it does at a limit of 0.
const BYTES: u64 = 1;

/// Lowers the soft limit alone: who wants a dump raises it for the running process (`prlimit --core`).
pub fn forbid_core_dumps() {
    let limit = getrlimit(Resource::Core);
    let lowered = Rlimit {
        current: Some(limit.maximum.map_or(BYTES, |most| most.min(BYTES))),
        ..limit
    };
    // Only a filter of system calls refuses that, and it is no reason not to serve.
    let _ = setrlimit(Resource::Core, lowered);
}
