//! Limits of an open worker connection, from its hello to its send queue.
//!
//! See `socket_limits` for the number of connections, `pace` for rates and `shared::limits` for message contents.

use std::time::Duration;

/// A socket that has not said hello by then is closed.
pub(crate) const HELLO_TIMEOUT: Duration = Duration::from_secs(10);
/// Frames of a socket up to its hello, those among them that only keep it alive.
pub(crate) const MAX_FRAMES_BEFORE_HELLO: usize = 16;
/// Time for the last frames of a socket to be taken.
pub(crate) const BYE_TIMEOUT: Duration = Duration::from_secs(2);

/// Bytes that every socket keeps to read into, also while nothing comes. Longer frames take several
/// reads.
pub(crate) const READ_BYTES: usize = 2048;
/// Frames that may wait to be taken by one socket.
pub(crate) const MAX_WAITING_FRAMES: usize = 256;
/// Bytes of them.
pub(crate) const MAX_WAITING_BYTES: usize = 4 * 1024 * 1024;
/// Contents that a session is remembered to have; beyond that they are sent again.
pub(crate) const MAX_KNOWN_CONTENTS: usize = 1024;

/// Letters of all sockets and clients that may wait for the task that owns the scheduler.
pub(crate) const MAX_MAILBOX_MESSAGES: usize = 4096;
/// Workers' frames in them, in KiB.
pub(crate) const MAX_MAILBOX_KIB: usize = 64 * 1024;
/// How long a socket waits for room among them before it is closed, and a request before it is
/// refused.
pub(crate) const MAX_MAILBOX_WAIT: Duration = Duration::from_secs(10);

/// Notes that a result keeps.
pub(crate) const MAX_NOTES: usize = 16;
/// Characters of a result's `return_type`; the longest that JavaScript has is `undefined`.
pub(crate) const MAX_TYPE_CHARS: usize = 32;
