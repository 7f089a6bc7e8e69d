//! Extrapolation from a trial shard to the whole job: its duration, and a better shard size.

use std::ops::RangeInclusive;

use shared::plan::Sharding;

use crate::format::{about, counted};

/// The target duration of a shard: long enough to amortise the overhead, and short enough to lose little.
const BEST_MS: u64 = 2_000;
const GOOD_MS: RangeInclusive<u64> = 1_000..=5_000;
/// A job that takes less than this gets no advice on its shard size.
const SOON_MS: u64 = 5_000;
/// With this many shards per slot, fast devices can take more than slow ones.
const SHARDS_PER_SLOT: u64 = 10;

/// Estimates the job's duration on the connected `slots`, and suggests better units per shard, if there are any.
pub fn advice(sharding: Sharding, shard_ms: u64, slots: u64) -> (String, Option<u64>) {
    let (ms, shards) = (shard_ms.max(1), sharding.total_shards());
    let total_ms = ms.saturating_mul(shards) / slots.clamp(1, shards);
    let fleet = if slots == 0 {
        "one slot".into()
    } else {
        counted(slots, "connected slot")
    };
    let estimate = format!(
        "All {} take {} on {fleet}.",
        counted(shards, "shard"),
        about(total_ms)
    );
    let largest = sharding.total_units() / (slots.max(1) * SHARDS_PER_SLOT);
    let exact = (sharding.units_per_shard().saturating_mul(BEST_MS) / ms)
        .min(largest)
        .max(1);
    let round = exact - exact % 10_u64.pow(exact.ilog10());
    if GOOD_MS.contains(&ms) || total_ms < SOON_MS || round == sharding.units_per_shard() {
        return (estimate, None);
    }
    let length = if ms < BEST_MS { "short" } else { "long" };
    (
        format!("{estimate} Shards are rather {length}: 1 to 5 s each is best."),
        Some(round),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn advised_size_is_round_and_leaves_shards_for_all_slots() {
        let size = |ms, slots| advice(Sharding::new(1_000_000, 100).unwrap(), ms, slots).1;
        assert_eq!(
            [size(30, 0), size(30, 40), size(2_500, 4)],
            [Some(6_000), Some(2_000), None]
        );
    }
}
