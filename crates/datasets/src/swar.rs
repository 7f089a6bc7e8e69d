//! Byte search in 64-bit words (SWAR), which beats SIMD on texts as short as cells.
//!
//! A match sets the high bit of its byte. Later bytes may be false positives, but the first match is exact ("Bit
//! Twiddling Hacks", S. E. Anderson, "Determine if a word has a zero byte").

const ONES: u64 = 0x0101_0101_0101_0101;
const HIGHEST: u64 = 0x8080_8080_8080_8080;

/// Repeats a byte in all eight bytes of a word.
pub(crate) const fn eight(byte: u8) -> u64 {
    byte as u64 * ONES
}

/// Marks the bytes of `word` that equal the byte repeated in `eight`.
pub(crate) const fn equal(word: u64, eight: u64) -> u64 {
    let zeros = word ^ eight;
    zeros.wrapping_sub(ONES) & !zeros & HIGHEST
}

/// Marks the bytes of `word` that are less than the byte repeated in `eight`, which must be at most 128.
pub(crate) const fn less(word: u64, eight: u64) -> u64 {
    word.wrapping_sub(eight) & !word & HIGHEST
}

/// Returns the index of the first byte, from `at` on, that `marks` flags.
pub(crate) fn find(text: &[u8], mut at: usize, marks: impl Fn(u64) -> u64) -> Option<usize> {
    while let Some(word) = text.get(at..).and_then(<[u8]>::first_chunk) {
        let found = marks(u64::from_le_bytes(*word));
        if found != 0 {
            return Some(at + found.trailing_zeros() as usize / 8);
        }
        at += 8;
    }
    let rest = text.get(at..)?;
    let is_marked = |byte: &u8| marks(eight(*byte)) != 0;
    rest.iter().position(is_marked).map(|length| at + length)
}
