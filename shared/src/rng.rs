//! The PRNG behind `Math.random` in a shard: xoshiro128** (Blackman and Vigna, 2018), seeded by job and shard
//! so that every attempt gets the same numbers.
//!
//! It must never change, or stored results could not be reproduced. The sandbox's implementation is checked
//! against the same vectors.

use sha2::{Digest, Sha256};

/// Returns the 128 bits that the generator of one shard starts from: the first 16 bytes of SHA-256(`cluster-rng-v1` ‖
/// seed ‖ shard), both as 8 bytes little-endian, read as four little-endian words. Single runs are shard 0.
pub fn shard_state(seed: u64, shard: u64) -> [u32; 4] {
    state(b"cluster-rng-v1", seed, &shard.to_le_bytes())
}

/// Returns the initial state of the random number generator for a dataset item, derived from
/// SHA-256(`cluster-item-rng-v1` ‖ seed ‖ the item's JSON text).
///
/// An item that starts with `{"$stream":"N"` instead gets the state that [`shard_state`] returns for shard `N`. Clients
/// number their function calls in this way, so that a call's random numbers do not depend on the job that it is sent
/// in.
pub fn item_state(seed: u64, item: &str) -> [u32; 4] {
    match stream_of(item) {
        Some(stream) => shard_state(seed, stream),
        None => state(b"cluster-item-rng-v1", seed, item.as_bytes()),
    }
}

fn stream_of(item: &str) -> Option<u64> {
    let (number, _) = item.strip_prefix(r#"{"$stream":""#)?.split_once('"')?;
    number.parse().ok()
}

fn state(domain: &[u8], seed: u64, subject: &[u8]) -> [u32; 4] {
    let digest = Sha256::new()
        .chain_update(domain)
        .chain_update(seed.to_le_bytes())
        .chain_update(subject)
        .finalize();
    let mut words = [0; 4];
    for (word, bytes) in words.iter_mut().zip(digest.as_chunks().0) {
        *word = u32::from_le_bytes(*bytes);
    }
    words
}

/// A xoshiro128** generator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShardRandom {
    state: [u32; 4],
}

impl ShardRandom {
    /// Starts from a state of [`shard_state`].
    pub const fn new(state: [u32; 4]) -> Self {
        Self { state }
    }

    pub const fn next_u32(&mut self) -> u32 {
        let [mut a, mut b, mut c, mut d] = self.state;
        let drawn = b.wrapping_mul(5).rotate_left(7).wrapping_mul(9);
        let shifted = b << 9;
        c ^= a;
        d ^= b;
        b ^= c;
        a ^= d;
        c ^= shifted;
        d = d.rotate_left(11);
        self.state = [a, b, c, d];
        drawn
    }

    /// Returns the next number in 0..1: 53 bits, the upper 27 of one draw and the upper 26 of the next.
    pub fn next_f64(&mut self) -> f64 {
        let high = u64::from(self.next_u32() >> 5);
        let low = u64::from(self.next_u32() >> 6);
        ((high << 26) + low) as f64 / (1_u64 << 53) as f64
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    const VECTORS: &str = include_str!("../testdata/rng.json");

    #[test]
    fn item_with_a_stream_number_gets_the_state_of_that_shard() {
        let state = |item| item_state(7, item);
        assert_eq!(state(r#"{"$stream":"5","item":1}"#), shard_state(7, 5));
        for other in [r#"{"$stream":5}"#, r#"{"a":{"$stream":"5"}}"#, "5"] {
            assert_ne!(state(other), shard_state(7, 5), "{other}");
        }
    }

    fn vector(seed: u64, shard: u64) -> Value {
        let state = shard_state(seed, shard);
        let mut random = ShardRandom::new(state);
        let draws: Vec<f64> = (0..8).map(|_| random.next_f64()).collect();
        json!({"seed": seed.to_string(), "shard": shard, "state": state, "draws": draws})
    }

    #[test]
    fn rng_matches_golden_vectors() {
        let made: Vec<Value> = [(0, 0), (1, 0), (0, 1), (u64::MAX, 1 << 40)]
            .map(|(s, i)| vector(s, i))
            .into();
        let kept: Vec<Value> = serde_json::from_str(VECTORS).unwrap();
        assert_eq!(
            made,
            kept,
            "made: {}",
            serde_json::to_string(&made).unwrap()
        );
    }

    #[test]
    fn item_state_matches_golden_vector() {
        assert_eq!(
            item_state(7, r#"{"a":1}"#),
            [3_588_867_273, 4_138_569_251, 223_542_043, 2_826_513_850]
        );
    }

    #[test]
    fn the_generator_is_xoshiro128_starstar() {
        // First outputs of the authors' C code from the state 1, 2, 3, 4.
        let mut random = ShardRandom::new([1, 2, 3, 4]);
        let drawn: Vec<u32> = (0..4).map(|_| random.next_u32()).collect();
        assert_eq!(drawn, [11_520, 0, 5_927_040, 70_819_200]);
    }

    #[test]
    fn draws_lie_in_the_unit_interval_and_spread() {
        let mut random = ShardRandom::new(shard_state(7, 7));
        let draws: Vec<f64> = (0..100_000).map(|_| random.next_f64()).collect();
        assert!(draws.iter().all(|draw| (0.0..1.0).contains(draw)));
        let mean = draws.iter().sum::<f64>() / 100_000.0;
        assert!((mean - 0.5).abs() < 0.005, "{mean}");
    }
}
