//! Histogram of a job's shard run times.

/// Buckets for each doubling.
const PER_DOUBLING: u32 = 2;
/// Buckets cover up to 2⁴⁰ µs, twelve days. Longer times go into the last one.
const BUCKETS: usize = 40 * PER_DOUBLING as usize;
/// Minimum number of samples for a median.
const MIN_SHARDS: u64 = 5;

/// A histogram of run times. Each bucket ends at most 1.5 times as late as the one before.
#[derive(Debug)]
pub(crate) struct RunTimes {
    counts: [u32; BUCKETS],
    total: u64,
}

impl Default for RunTimes {
    fn default() -> Self {
        Self {
            counts: [0; BUCKETS],
            total: 0,
        }
    }
}

impl RunTimes {
    pub(crate) fn note(&mut self, run_us: u64) {
        let count = &mut self.counts[bucket(run_us)];
        *count = count.saturating_add(1);
        self.total += 1;
    }

    /// Returns the median in microseconds, rounded up to the end of a bucket; `None` with too few samples. False
    /// reports from a few devices cannot move it.
    pub(crate) fn median_us(&self) -> Option<u64> {
        if self.total < MIN_SHARDS {
            return None;
        }
        let mut above: u64 = 0;
        let last = (0..BUCKETS).rev().find(|bucket| {
            above += u64::from(self.counts[*bucket]);
            above * 2 > self.total
        });
        last.map(end_us)
    }
}

/// Returns the bucket index. Each power of two has two buckets, split at 1.5 times its value.
fn bucket(run_us: u64) -> usize {
    let us = run_us.max(2);
    let power = us.ilog2();
    let is_upper = us >> (power - 1) & 1;
    let index = (power - 1) * PER_DOUBLING + u32::from(is_upper == 1);
    (index as usize).min(BUCKETS - 1)
}

/// Returns the exclusive upper bound of a bucket, in microseconds.
const fn end_us(bucket: usize) -> u64 {
    let power = bucket as u32 / PER_DOUBLING + 1;
    match bucket as u32 % PER_DOUBLING {
        0 => 3 << (power - 1),
        _ => 2 << power,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn run_time_falls_within_its_bucket() {
        for us in [0, 1, 2, 3, 4, 5, 6, 7, 8, 11, 12, 1_000_000, 1 << 39] {
            let bucket = bucket(us);
            assert!(us < end_us(bucket), "{us}");
            assert!(bucket == 0 || us >= end_us(bucket - 1), "{us}");
        }
        assert_eq!(bucket(u64::MAX), BUCKETS - 1);
    }

    #[test]
    fn median_ignores_a_few_slow_shards() {
        let mut times = RunTimes::default();
        for _ in 0..4 {
            times.note(1_000);
        }
        assert_eq!(times.median_us(), None);
        for _ in 0..96 {
            times.note(1_000);
        }
        for _ in 0..5 {
            times.note(1_000_000);
        }
        assert_eq!(times.median_us(), Some(1_024));
    }
}
