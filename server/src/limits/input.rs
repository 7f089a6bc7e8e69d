//! Limits on request bodies, and on strings in paths and headers.

use std::ops::RangeInclusive;
use std::time::Duration;

/// Timeout for a whole body, which its bytes extend (see `progress`).
pub(crate) const BODY_TIMEOUT: Duration = Duration::from_secs(60);
/// Timeout for the next chunk of a body.
pub(crate) const CHUNK_TIMEOUT: Duration = Duration::from_secs(10);

/// How long an upload that has broken off is kept for its sender to continue.
pub(crate) const UNFINISHED_UPLOAD_TIME: Duration = Duration::from_secs(10 * 60);
/// An upload counts as abandoned if its last piece broke off, or if no further piece has followed for this long.
pub(crate) const ABANDONED_UPLOAD_TIME: Duration = Duration::from_secs(5);
/// Limits on such uploads, each of which holds an open file.
pub(crate) const MAX_UNFINISHED_PER_SENDER: usize = 64;
pub(crate) const MAX_UNFINISHED_UPLOADS: usize = 1024;

/// Time for which the rest of a rejected, authenticated upload is read and discarded.
pub(crate) const UPLOAD_DISCARD_TIME: Duration = Duration::from_secs(60);

/// Bytes of an oversized body that are drained. Most clients read no response before they have sent everything, and
/// would only see a reset.
pub(crate) const MAX_DROPPED_BYTES: usize = 8 * 1024 * 1024;
/// Maximum time spent draining a body.
pub(crate) const MAX_BODY_DROPPING: Duration = Duration::from_secs(5);

/// Accepted lengths of an invite token.
pub(crate) const INVITE_TOKEN_CHARS: RangeInclusive<usize> = 20..=2048;
/// Longest code or phrase that is looked up: eight words of eight letters, with room for separators.
pub(crate) const MAX_TYPED_BYTES: usize = 256;
/// Longer than any session token that the server issues.
pub(crate) const MAX_SESSION_TOKEN_BYTES: usize = 1024;
