//! Limits on request bodies, and on strings in paths and headers.

use std::ops::RangeInclusive;
use std::time::Duration;

/// Time for all of a body.
pub(crate) const BODY_TIMEOUT: Duration = Duration::from_secs(60);
/// Time for its next piece.
pub(crate) const CHUNK_TIMEOUT: Duration = Duration::from_secs(10);

/// Time for the next piece of an upload by somebody with the key, which may take as long as it likes as a
/// whole.
pub(crate) const UPLOAD_CHUNK_TIMEOUT: Duration = Duration::from_secs(60);

/// Of what is too much, so many bytes are taken and dropped: most clients read no answer before they
/// have sent all, and would only see that the connection broke.
pub(crate) const MAX_DROPPED_BYTES: usize = 8 * 1024 * 1024;
/// And of a body for this long.
pub(crate) const MAX_BODY_DROPPING: Duration = Duration::from_secs(5);

/// Characters of an invite's token.
pub(crate) const INVITE_TOKEN_CHARS: RangeInclusive<usize> = 20..=2048;
/// Longest code or phrase that is looked up: eight words of eight letters, with room for separators.
pub(crate) const MAX_TYPED_BYTES: usize = 256;
/// Longer than any session token that is made here.
pub(crate) const MAX_SESSION_TOKEN_BYTES: usize = 1024;
