//! Deterministic mutations for the tests, without coverage feedback: one or two corpus inputs with a few
//! edits that commonly break parsers. The same seed gives the same input.

use shared::rng::{ShardRandom, shard_state};

/// Boundary numbers and special characters to splice into inputs.
const TOKENS: [&[u8]; 24] = [
    b"0",
    b"-1",
    b"255",
    b"65536",
    b"4294967295",
    b"9007199254740992",
    b"18446744073709551616",
    b"1e309",
    b"\0",
    b"\xff",
    b"\x80",
    b"\xff\xff\xff\xff\x0f",
    b"\"",
    b"\\",
    b"\\ud83d",
    b"\n",
    b"\r",
    b",",
    b":",
    b"=",
    b"[",
    b"{",
    "\u{feff}".as_bytes(),
    "\u{202e}".as_bytes(),
];
const MAX_CHANGES: usize = 6;

/// A seeded generator of mutated inputs.
#[derive(Debug)]
pub struct Mutator {
    random: ShardRandom,
    max_bytes: usize,
}

impl Mutator {
    /// Creates a mutator whose outputs have at most `max_bytes` bytes.
    pub fn new(seed: u64, max_bytes: usize) -> Self {
        Self {
            random: ShardRandom::new(shard_state(seed, 0)),
            max_bytes,
        }
    }

    /// Returns a mutation of one of the `known` inputs, which must not be empty.
    pub fn next(&mut self, known: &[Vec<u8>]) -> Vec<u8> {
        let mut input = known[self.below(known.len())].clone();
        for _ in 0..=self.below(MAX_CHANGES) {
            let other = self.below(known.len());
            self.change(&mut input, &known[other]);
        }
        input.truncate(self.max_bytes);
        input
    }

    fn below(&mut self, end: usize) -> usize {
        self.random.next_u32() as usize % end.max(1)
    }

    /// Picks a random range within `length` bytes, usually a short one.
    fn part(&mut self, length: usize) -> std::ops::Range<usize> {
        let from = self.below(length + 1);
        let max_bytes = if self.below(4) == 0 { length } else { 8 };
        from..(from + self.below(max_bytes + 1)).min(length)
    }

    fn change(&mut self, input: &mut Vec<u8>, other: &[u8]) {
        let range = self.part(input.len());
        let with: Vec<u8> = match self.below(7) {
            0 => Vec::new(),
            1 => input[range.clone()].repeat(2 + self.below(30)),
            2 => other[self.part(other.len())].to_vec(),
            3 | 4 => TOKENS[self.below(TOKENS.len())].to_vec(),
            5 => input[range.clone()].iter().rev().copied().collect(),
            _ => {
                let bit = 1 << self.below(8);
                input[range.clone()].iter().map(|byte| byte ^ bit).collect()
            }
        };
        input.splice(range, with);
        input.truncate(self.max_bytes);
    }
}
