//! Random bytes from the operating system.

/// Fills `bytes` from the operating system's secure generator.
pub fn fill(bytes: &mut [u8]) {
    getrandom::fill(bytes).expect("the operating system has random bytes");
}

/// Returns `N` secure random bytes.
pub fn bytes<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    fill(&mut bytes);
    bytes
}

/// Returns a random index below `length`, which must be at least 1. See [`below`].
pub fn index(length: usize) -> usize {
    usize::try_from(below(length as u64)).expect("it is below a usize")
}

/// Returns a random number below `bound`, which must be at least 1. The modulo bias is `bound` / 2^64.
pub fn below(bound: u64) -> u64 {
    u64::from_le_bytes(bytes()) % bound.max(1)
}
