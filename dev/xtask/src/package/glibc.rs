//! The minimum glibc version of a binary.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};

const MARK: &[u8] = b"GLIBC_2.";

/// Returns the minor version of the oldest glibc that a program runs with (35 for 2.35), from its symbol versions.
pub(super) fn min_version(program: &Path) -> Result<u32> {
    let bytes = fs::read(program).with_context(|| program.display().to_string())?;
    newest(&bytes).with_context(|| format!("{} names no version of glibc", program.display()))
}

fn newest(bytes: &[u8]) -> Option<u32> {
    let marks = bytes.windows(MARK.len()).enumerate();
    let places = marks.filter_map(|(at, window)| (window == MARK).then_some(at + MARK.len()));
    places.filter_map(|at| number(&bytes[at..])).max()
}

fn number(bytes: &[u8]) -> Option<u32> {
    let digits = bytes.iter().take_while(|byte| byte.is_ascii_digit());
    let digits: Vec<u8> = digits.copied().collect();
    String::from_utf8(digits).ok()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn highest_glibc_symbol_version_is_the_minimum() {
        assert_eq!(newest(b"\0GLIBC_2.2.5\0GLIBC_2.34\0GLIBC_2.9\0"), Some(34));
        assert_eq!(newest(b"GLIBC_PRIVATE GLIBC_2."), None);
    }
}
