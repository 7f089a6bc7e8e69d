//! Throughput and remaining time of a job, estimated from samples of its progress.

use std::collections::VecDeque;

use shared::time::Millis;

/// Samples older than this are dropped.
const WINDOW_MS: u64 = 20_000;
/// The window spans at least this many shards, however long they take.
const LEAST_SHARDS: u64 = 4;
/// Minimum observation time before there is an estimate.
const LEAST_WATCHED_MS: u64 = 1_000;

/// Progress that is reported as a fraction is recorded as this many parts of the whole job.
pub const PARTS: u64 = 1_000_000_000;

/// A sliding window of progress samples, oldest first.
#[derive(Debug, Clone, Default)]
pub struct Throughput {
    seen: VecDeque<Sample>,
}

#[derive(Debug, Clone, Copy)]
struct Sample {
    at: Millis,
    completed: u64,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Estimate {
    /// Shards per second.
    pub per_second: f64,
    /// Time until all shards are done; `None` if the job has stalled.
    pub left_ms: Option<u64>,
}

impl Throughput {
    /// Records the number of completed shards. `at` must not decrease between calls.
    pub fn record(&mut self, at: Millis, completed: u64) {
        // Reported progress falls when a shard starts over.
        if self.seen.front().is_some_and(|it| completed < it.completed) {
            self.seen.clear();
        }
        if self
            .seen
            .back()
            .is_none_or(|last| last.completed < completed)
        {
            self.seen.push_back(Sample { at, completed });
        }
        while let [_, second, ..] = self.seen.make_contiguous() {
            let is_old = at.since(second.at) > WINDOW_MS;
            if !is_old || completed.saturating_sub(second.completed) < LEAST_SHARDS {
                break;
            }
            self.seen.pop_front();
        }
    }

    /// Estimates the rate, and the time until `total` shards are done. Returns `None` until there are enough samples.
    pub fn estimate(&self, now: Millis, total: u64) -> Option<Estimate> {
        let (first, last) = (self.seen.front()?, self.seen.back()?);
        let watched_ms = now.since(first.at);
        let done = last.completed - first.completed;
        if watched_ms < LEAST_WATCHED_MS || done == 0 {
            return None;
        }
        let per_second = done as f64 * 1000.0 / watched_ms as f64;
        let left = total.saturating_sub(last.completed);
        let is_stalled = now.since(last.at) > WINDOW_MS.max(watched_ms / 2);
        Some(Estimate {
            per_second,
            left_ms: (!is_stalled).then_some((left as f64 * 1000.0 / per_second) as u64),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn seen(samples: &[(u64, u64)]) -> Throughput {
        let mut throughput = Throughput::default();
        for &(at, completed) in samples {
            throughput.record(Millis(at), completed);
        }
        throughput
    }

    #[test]
    fn no_estimate_without_enough_samples() {
        assert_eq!(seen(&[]).estimate(Millis(9_000), 10), None);
        assert_eq!(seen(&[(0, 5)]).estimate(Millis(9_000), 10), None);
        assert_eq!(
            seen(&[(0, 5), (9_000, 5)]).estimate(Millis(9_000), 10),
            None
        );
        assert_eq!(seen(&[(0, 0), (500, 5)]).estimate(Millis(900), 10), None);
    }

    #[test]
    fn time_left_is_remaining_shards_over_rate() {
        let estimate = seen(&[(0, 0), (1_000, 10), (2_000, 20)])
            .estimate(Millis(2_000), 100)
            .unwrap();
        assert_eq!((estimate.per_second, estimate.left_ms), (10.0, Some(8_000)));
    }

    #[test]
    fn work_before_the_first_sample_is_not_speed() {
        let estimate = seen(&[(0, 50), (10_000, 60)]).estimate(Millis(10_000), 100);
        assert_eq!(estimate.unwrap().left_ms, Some(40_000));
    }

    #[test]
    fn starting_over_resets_the_estimate() {
        let mut throughput = seen(&[(0, 40), (10_000, 90), (20_000, 0)]);
        assert_eq!(throughput.estimate(Millis(20_000), 100), None);
        throughput.record(Millis(30_000), 10);
        let estimate = throughput.estimate(Millis(30_000), 100);
        assert_eq!(estimate.unwrap().left_ms, Some(90_000));
    }

    #[test]
    fn rate_ignores_samples_outside_the_window() {
        let slow_then_fast = (0..=40).map(|second| {
            let completed = if second <= 10 {
                second
            } else {
                10 + (second - 10) * 100
            };
            (second * 1_000, completed)
        });
        let throughput = seen(&slow_then_fast.collect::<Vec<_>>());
        let estimate = throughput.estimate(Millis(40_000), 10_000).unwrap();
        assert!((estimate.per_second - 100.0).abs() < 1.0, "{estimate:?}");
    }

    #[test]
    fn shards_that_take_minutes_have_a_speed_too() {
        let throughput = seen(&[(0, 0), (60_000, 1), (120_000, 2), (180_000, 3)]);
        let estimate = throughput.estimate(Millis(180_000), 10).unwrap();
        assert_eq!(estimate.left_ms, Some(420_000));
    }

    #[test]
    fn stalled_job_has_no_time_left_estimate() {
        let throughput = seen(&[(0, 0), (1_000, 10)]);
        assert!(
            throughput
                .estimate(Millis(3_000), 20)
                .unwrap()
                .left_ms
                .is_some()
        );
        let stalled = throughput.estimate(Millis(60_000), 20).unwrap();
        assert_eq!(stalled.left_ms, None);
        assert!(stalled.per_second < 1.0);
    }

    #[test]
    fn throughput_samples_are_bounded() {
        let samples: Vec<_> = (0..100_000).map(|n| (n * 100, n)).collect();
        assert!(seen(&samples).seen.len() < 300);
    }
}
