//! Secret strings, which are redacted in all output.

use std::fmt;

/// Minimum length of a secret.
pub(crate) const MIN_SECRET_BYTES: usize = 16;

/// A configured secret, redacted in `Debug` output.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(String);

impl Secret {
    pub(crate) fn reveal(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret([redacted])")
    }
}

/// Parses an optional secret. The outer `None` rejects one that is too short, and the inner `None` means unset.
pub(crate) fn any_secret(text: &str) -> Option<Option<Secret>> {
    match text {
        "" => Some(None),
        short if short.len() < MIN_SECRET_BYTES => None,
        long => Some(Some(Secret(long.into()))),
    }
}

/// Like [`any_secret`], but only printable ASCII, for a secret that is sent in a header.
pub(crate) fn header_secret(text: &str) -> Option<Option<Secret>> {
    let is_printable = text.bytes().all(|byte| matches!(byte, b' '..=b'~'));
    any_secret(text).filter(|_| is_printable)
}
