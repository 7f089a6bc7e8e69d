//! Worker speed estimates per job, and the batch sizes derived from them.
//!
//! Arithmetic only. Sizes follow guided self-scheduling (Polychronopoulos and Kuck, 1987): batches shrink
//! with the remaining work, so that all workers finish together.

use shared::limits::{BATCH_TARGET_MS, MAX_ATTEMPTS_PER_LEAF, MAX_QUEUED_SHARD_MS};

/// Maximum weight of the old average, in shards. A large batch therefore replaces it almost entirely.
const MEMORY_SHARDS: u64 = 8;

/// Upper limit on a shard's run time (a day), in microseconds.
const MAX_SHARD_US: u64 = 86_400_000_000;

/// Minimum batch duration near the end of a job, in microseconds.
const FINEST_US: u64 = 10_000;

/// A worker's whole share of a job is one batch if it takes less than this, in microseconds. Each further batch would
/// cost a signature and an idle round trip, several milliseconds together.
const UNDIVIDED_US: u64 = 50_000;

/// Upper limit on a measured round trip, in milliseconds.
const MAX_LATENCY_MS: u64 = 2_500;

const QUEUED_LIMIT_US: u64 = MAX_QUEUED_SHARD_MS * 1000;

/// Moving average of the time that a shard takes a slot.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Speed {
    shard_us: u64,
    weight: u64,
}

impl Speed {
    /// Adds `count` samples of `shard_us` each.
    pub(crate) fn note(&mut self, shard_us: u64, count: u64) {
        let sample = shard_us.min(MAX_SHARD_US);
        let count = count.min(1 << 16);
        let total = self.weight + count;
        if total == 0 {
            return;
        }
        self.shard_us = (self.shard_us * self.weight + sample * count) / total;
        self.weight = total.min(MEMORY_SHARDS);
    }

    /// Returns microseconds per shard, at least 1; `None` before the first result.
    pub(crate) fn shard_us(self) -> Option<u64> {
        (self.weight > 0).then_some(self.shard_us.max(1))
    }
}

/// Moving average of the time from an assignment to an idle worker until its first result, less
/// the run time: network, signature and the worker's own machinery.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Latency {
    mean_ms: Option<u64>,
    /// Follows shorter samples at once and longer ones slowly, since one stall says little about the link.
    low_ms: u64,
}

impl Latency {
    pub(crate) fn note(&mut self, ms: u64) {
        let sample = ms.min(MAX_LATENCY_MS);
        let limit = self
            .mean_ms
            .map_or(BATCH_TARGET_MS, |_| self.low_ms * 5 / 4 + 1);
        self.low_ms = sample.min(limit);
        self.mean_ms = Some(self.mean_ms.map_or(sample, |old| (3 * old + sample) / 4));
    }

    /// Returns the latency that forecasts assume.
    pub(crate) const fn delay_ms(self) -> f64 {
        self.low_ms as f64
    }

    /// Returns how long one assignment should keep a worker busy, in microseconds. At least two round trips, or a
    /// distant worker would look slow and get ever smaller batches.
    pub(crate) fn target_us(self) -> u64 {
        1000 * BATCH_TARGET_MS.max(2 * self.mean_ms.unwrap_or(0))
    }
}

/// Returns the maximum shards of a job that a worker holds: two assignments of `target_us` each.
///
/// `own_us` is the shard run time on this worker, `job_us` the average across all workers.
pub(crate) fn capacity(
    slots: u32,
    target_us: u64,
    own_us: Option<u64>,
    job_us: Option<u64>,
) -> u32 {
    if own_us.or(job_us).is_some_and(|us| us > QUEUED_LIMIT_US) {
        return slots;
    }
    let Some(us) = own_us else {
        return 2 * slots;
    };
    let batch = (target_us / us.max(1)).max(1).saturating_mul(slots.into());
    2 * u32::try_from(batch.min(MAX_ATTEMPTS_PER_LEAF as u64)).expect("a leaf's size fits u32")
}

/// How many of the `remaining` shards a worker with `slots` of `all_slots` should hold, leaving work for the
/// others. No batch is shorter than its round trip: if that is long because the server is busy, smaller
/// batches would make it worse. Workers already hold another `in_flight` shards.
pub(crate) fn guided(
    (remaining, in_flight): (u64, u64),
    (slots, all_slots): (u32, u64),
    own_us: Option<u64>,
    latency: Latency,
) -> u32 {
    let slots = u64::from(slots);
    let share = remaining
        .div_ceil(2 * all_slots.max(1))
        .saturating_mul(slots);
    let finest_us = FINEST_US.max(1000 * latency.mean_ms.unwrap_or(0));
    let shards_in = |time_us: u64| own_us.map_or(0, |us| time_us * slots / us.max(1));
    let whole_share = remaining
        .saturating_add(in_flight)
        .div_ceil(all_slots.max(1))
        .saturating_mul(slots);
    let undivided = whole_share.min(shards_in(UNDIVIDED_US));
    u32::try_from(share.max(undivided).max(shards_in(finest_us))).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const TARGET: u64 = 300_000;

    #[test]
    fn unknown_run_time_gives_two_shards_per_slot() {
        assert_eq!(capacity(4, TARGET, None, None), 8);
    }

    #[test]
    fn short_shards_fill_at_most_two_batches() {
        assert_eq!(capacity(4, TARGET, Some(1), None), 2048);
        assert_eq!(capacity(2, TARGET, Some(1_000), None), 1200);
    }

    #[test]
    fn long_shards_queue_one_per_slot() {
        assert_eq!(capacity(4, TARGET, Some(2_000_000), None), 8);
    }

    #[test]
    fn very_long_shards_are_never_queued() {
        assert_eq!(capacity(4, TARGET, Some(31_000_000), None), 4);
        assert_eq!(capacity(4, TARGET, None, Some(31_000_000)), 4);
        assert_eq!(capacity(4, TARGET, Some(5_000_000), Some(31_000_000)), 8);
    }

    #[test]
    fn batches_shrink_with_remaining_work() {
        assert_eq!(guided((10_000, 0), (1, 16), None, Latency::default()), 313);
        assert_eq!(guided((100, 0), (2, 16), None, Latency::default()), 8);
        assert_eq!(guided((1, 0), (4, 64), None, Latency::default()), 4);
        assert_eq!(
            guided((100, 0), (2, 16), Some(100), Latency::default()),
            200,
            "not finer than 10 ms"
        );
        assert_eq!(
            guided(
                (100, 0),
                (2, 16),
                Some(100),
                Latency {
                    mean_ms: Some(50),
                    low_ms: 50
                }
            ),
            1_000,
            "nor than a round trip"
        );
    }

    #[test]
    fn a_short_job_is_divided_once() {
        let held = |shards, shard_us| guided(shards, (1, 2), Some(shard_us), Latency::default());
        assert_eq!(held((36, 0), 2_000), 18);
        assert_eq!(held((18, 18), 2_000), 18);
        assert_eq!(held((36, 0), 5_000), 10);
        assert_eq!(held((36, 0), 40_000), 9);
    }

    #[test]
    fn an_average_follows_large_batches_at_once_and_single_shards_slowly() {
        let mut speed = Speed::default();
        assert_eq!(speed.shard_us(), None);
        speed.note(1_000, 2);
        assert_eq!(speed.shard_us(), Some(1_000));
        speed.note(10, 1_000);
        assert!(speed.shard_us().unwrap() < 20);
        speed.note(1_000, 1);
        assert!((100..200).contains(&speed.shard_us().unwrap()));
    }

    #[test]
    fn absurd_durations_do_not_overflow() {
        let mut speed = Speed::default();
        speed.note(u64::MAX, u64::MAX);
        speed.note(u64::MAX, 3);
        assert_eq!(speed.shard_us(), Some(MAX_SHARD_US));
    }

    #[test]
    fn a_far_worker_gets_two_round_trips_of_work() {
        let mut latency = Latency::default();
        assert_eq!(latency.target_us(), TARGET);
        latency.note(600);
        assert_eq!(latency.target_us(), 1_200_000);
        latency.note(u64::MAX);
        assert!(latency.target_us() <= 2 * MAX_LATENCY_MS * 1000);
    }
}
