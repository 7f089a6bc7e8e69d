//! TCP and HTTP connection limits and timeouts.

use std::time::Duration;

/// Maximum connections, whatever the file descriptor limit.
pub(crate) const MAX_CONNECTIONS: u64 = 100_000;
/// Maximum connections per address, excluding worker connections and proxies: a classroom with six per browser, plus
/// headroom.
pub(crate) const MAX_PER_ADDRESS: usize = 512;
/// The listen backlog. Beyond it the kernel drops connections that their peers consider established, so it exceeds what
/// a flood brings while accepting is paused. The system may cap it.
pub(crate) const BACKLOG: i32 = 4_096;

/// Timeout for a TLS handshake and for a request head, including the next one on a keep-alive connection.
pub(crate) const HEAD_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum size of an incomplete request head; beyond it the response is 431.
pub(crate) const MAX_HEAD_BYTES: usize = 64 * 1024;
/// Time for which a connection is drained after a malformed head.
pub(crate) const MAX_HEAD_DROPPING: Duration = Duration::from_secs(2);

/// Time in which a blocking peer must read [`MIN_TAKEN_BYTES`], or everything pending.
pub(crate) const STALL_TIMEOUT: Duration = Duration::from_secs(20);
/// Minimum progress for a peer not to count as stalled.
pub(crate) const MIN_TAKEN_BYTES: usize = 16 * 1024;

/// Idle time before TCP keep-alive probes start. They repeat every [`KEEP_ALIVE_INTERVAL`], and the peer is dropped
/// after [`KEEP_ALIVE_PROBES`] unanswered ones.
pub(crate) const KEEP_ALIVE_IDLE: Duration = Duration::from_secs(60);
pub(crate) const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(10);
pub(crate) const KEEP_ALIVE_PROBES: u32 = 3;
