//! Faster versions of `strlen` and `strncpy`, which the linker gives their places. For each field of an f-string,
//! CPython's tokeniser measures and copies the whole rest of the source.

/// The lowest and the highest bit of each byte.
const LOW_BITS: u64 = u64::from_le_bytes([0x01; 8]);
const HIGH_BITS: u64 = u64::from_le_bytes([0x80; 8]);

/// Returns the length of `text`, or `limit` if that is less.
#[inline(always)]
unsafe fn length_of(text: *const u8, limit: usize) -> usize {
    // An aligned word never reaches beyond the memory. Its bytes in front of the text must not count as zeros.
    let before = text.addr() % size_of::<u64>();
    let mut word = text.wrapping_sub(before).cast::<u64>();
    let (mut ignored, mut length) = ((1 << (8 * before)) - 1, 0);
    while length < limit {
        let bytes = word.read_volatile() | ignored;
        let zeros = bytes.wrapping_sub(LOW_BITS) & !bytes & HIGH_BITS;
        // Without a zero, this is the end of the word.
        length = word.addr() + zeros.trailing_zeros() as usize / 8 - text.addr();
        if zeros != 0 {
            break;
        }
        (word, ignored) = (word.add(1), 0);
    }
    length.min(limit)
}

#[unsafe(no_mangle)]
unsafe extern "C" fn replacement_strlen(text: *const u8) -> usize {
    length_of(text, usize::MAX)
}

#[unsafe(no_mangle)]
unsafe extern "C" fn replacement_strncpy(to: *mut u8, text: *const u8, bytes: usize) -> *mut u8 {
    let length = length_of(text, bytes);
    to.copy_from_nonoverlapping(text, length);
    to.add(length).write_bytes(0, bytes - length);
    to
}
