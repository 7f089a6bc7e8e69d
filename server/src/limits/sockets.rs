//! Limits of an open worker connection, from its hello to its send queue.
//!
//! See `socket_limits` for the number of connections, `pace` for rates and `shared::limits` for message contents.

use std::time::Duration;

/// Time within which a new connection must send its hello.
pub(crate) const HELLO_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum frames up to the hello, including keep-alive frames.
pub(crate) const MAX_FRAMES_BEFORE_HELLO: usize = 16;
/// Timeout for sending a connection's last frames.
pub(crate) const BYE_TIMEOUT: Duration = Duration::from_secs(2);

/// Read buffer size of every connection, even an idle one. Longer frames take several reads.
pub(crate) const READ_BYTES: usize = 2048;
/// Maximum frames in a connection's send queue.
pub(crate) const MAX_WAITING_FRAMES: usize = 256;
/// Maximum bytes in a connection's send queue.
pub(crate) const MAX_WAITING_BYTES: usize = 4 * 1024 * 1024;
/// Maximum content hashes remembered per session; further code and args are sent again.
pub(crate) const MAX_KNOWN_CONTENTS: usize = 1024;

/// Maximum messages in the dispatcher's mailbox, from all workers and clients.
pub(crate) const MAX_MAILBOX_MESSAGES: usize = 4096;
/// Maximum size of the workers' frames in the mailbox, in KiB.
pub(crate) const MAX_MAILBOX_KIB: usize = 64 * 1024;
/// Time to wait for mailbox capacity before a connection is closed or a request is rejected.
pub(crate) const MAX_MAILBOX_WAIT: Duration = Duration::from_secs(10);

/// Maximum notes per result.
pub(crate) const MAX_NOTES: usize = 16;
/// Maximum length of a result's `return_type`; JavaScript's longest is `undefined`.
pub(crate) const MAX_TYPE_CHARS: usize = 32;
