//! Secret strings, which are redacted in all output.

use std::fmt;

/// Shortest secret that is accepted, in bytes of its text.
pub(crate) const MIN_SECRET_BYTES: usize = 16;

/// A secret as it was given.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(String);

impl Secret {
    /// Its text.
    pub(crate) fn reveal(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret([redacted])")
    }
}

/// A secret that is long enough, or none.
pub(crate) fn any_secret(text: &str) -> Option<Option<Secret>> {
    match text {
        "" => Some(None),
        short if short.len() < MIN_SECRET_BYTES => None,
        long => Some(Some(Secret(long.into()))),
    }
}

/// Like [`any_secret`], but only printable ASCII, for a secret that is sent in a header.
pub(crate) fn shown_secret(text: &str) -> Option<Option<Secret>> {
    let is_printable = text.bytes().all(|byte| matches!(byte, b' '..=b'~'));
    any_secret(text).filter(|_| is_printable)
}
