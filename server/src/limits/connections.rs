//! TCP and HTTP connection limits and timeouts.

use std::time::Duration;

/// Connections at most, however many files the system grants.
pub(crate) const MAX_CONNECTIONS: u64 = 100_000;
/// Connections of one address that are not a worker's socket, unless it is a proxy's: a classroom
/// with six connections a browser, and room.
pub(crate) const MAX_PER_ADDRESS: usize = 512;
/// Connections that may wait to be taken. Beyond it the system forgets some whose peers believe that
/// they are connected, so it is more than a flood brings in the time in which none is taken; the
/// system may allow less.
pub(crate) const BACKLOG: i32 = 4_096;

/// Time for the head of a request, also of the next one on a connection that is kept.
pub(crate) const HEAD_TIMEOUT: Duration = Duration::from_secs(10);
/// Bytes of a head that is still not complete; it is answered 431.
pub(crate) const MAX_HEAD_BYTES: usize = 64 * 1024;
/// After a head that cannot be read, its sender is listened to for so long.
pub(crate) const MAX_HEAD_DROPPING: Duration = Duration::from_secs(2);

/// Time in which a peer that lets us wait must take [`MIN_TAKEN_BYTES`], or all there is.
pub(crate) const STALL_TIMEOUT: Duration = Duration::from_secs(20);
/// Bytes that are no trickle.
pub(crate) const MIN_TAKEN_BYTES: usize = 16 * 1024;

/// A peer that is silent for so long is asked whether it is there, and then every
/// [`KEEP_ALIVE_INTERVAL`]; without an answer to [`KEEP_ALIVE_PROBES`] it is gone.
pub(crate) const KEEP_ALIVE_IDLE: Duration = Duration::from_secs(60);
/// Time between two such questions.
pub(crate) const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(10);
/// Questions that may stay without an answer.
pub(crate) const KEEP_ALIVE_PROBES: u32 = 3;
