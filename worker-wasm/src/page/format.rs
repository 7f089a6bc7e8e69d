//! Formatting of numbers, durations and sizes.

use crate::page::language::{fill, tr};
use crate::settings::KB_PER_MB;

/// `1 h 05 min`, `5 min 07 s`, `7 s`.
pub(super) fn duration(seconds: u64) -> String {
    let (hours, minutes, rest) = (seconds / 3600, seconds / 60 % 60, seconds % 60);
    if hours > 0 {
        fill(
            tr("{} h {} min"),
            &[&grouped(hours), &format!("{minutes:02}")],
        )
    } else if minutes > 0 {
        fill(tr("{} min {} s"), &[&minutes, &format!("{rest:02}")])
    } else {
        fill(tr("{} s"), &[&rest])
    }
}

/// Groups digits with non-breaking spaces: `1 234 567`.
pub(super) fn grouped(number: u64) -> String {
    shared::digits::grouped(number).replace(',', "\u{202f}")
}

/// `999 kB`, `12.3 MB`.
pub(super) fn bytes(bytes: u64) -> String {
    if bytes < 1_000_000 {
        return format!("{} kB", bytes.div_ceil(1_000));
    }
    let tenths = bytes / 100_000;
    fill(tr("{}.{} MB"), &[&grouped(tenths / 10), &(tenths % 10)])
}

/// A number of kB in MB, as a number field takes it: `200`, `0.5`.
pub(super) fn megabytes(kb: u32) -> String {
    let text = format!("{}.{:03}", kb / KB_PER_MB, kb % KB_PER_MB);
    text.trim_end_matches('0').trim_end_matches('.').into()
}

/// Hex in groups of four, so that people can compare it.
pub(super) fn group_hex(hex: &str) -> String {
    let mut groups = String::new();
    for (index, digit) in hex.chars().enumerate() {
        if index > 0 && index.is_multiple_of(4) {
            groups.push(' ');
        }
        groups.push(digit);
    }
    groups
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_readable() {
        assert_eq!(duration(7), "7 s");
        assert_eq!(duration(307), "5 min 07 s");
        assert_eq!(duration(3_907), "1 h 05 min");
    }

    #[test]
    fn large_numbers_are_grouped() {
        assert_eq!(grouped(0), "0");
        assert_eq!(grouped(999), "999");
        assert_eq!(grouped(1_234_567), "1\u{202f}234\u{202f}567");
    }

    #[test]
    fn byte_counts_are_formatted_as_kb_or_mb() {
        assert_eq!(
            [0, 500, 1025, 200_000].map(megabytes),
            ["0", "0.5", "1.025", "200"]
        );
        assert_eq!(bytes(0), "0 kB");
        assert_eq!(bytes(1), "1 kB");
        assert_eq!(bytes(1_250_000), "1.2 MB");
        assert_eq!(bytes(1_234_567_890), "1\u{202f}234.5 MB");
    }
}
