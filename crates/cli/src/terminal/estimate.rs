//! The rate of a growing count, from its recent samples.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// Older samples are dropped, as long as [`MIN_SAMPLES`] remain.
const WINDOW: Duration = Duration::from_secs(30);
const MIN_SAMPLES: usize = 8;

#[derive(Debug, Default)]
pub(crate) struct Rate {
    samples: VecDeque<(Instant, f64)>,
}

impl Rate {
    /// The first sample is the baseline, so work that was done before it does not count as speed.
    pub(crate) fn record(&mut self, at: Instant, done: f64) {
        // The count went down because a shard restarted, so the old samples no longer apply.
        if self.samples.front().is_some_and(|first| done < first.1) {
            self.samples.clear();
        }
        if self.samples.back().is_none_or(|last| done > last.1) {
            self.samples.push_back((at, done));
        }
        while self.samples.len() > MIN_SAMPLES && at - self.samples[1].0 > WINDOW {
            self.samples.pop_front();
        }
    }

    /// Returns the growth per second; `None` until the count has grown.
    pub(crate) fn per_second(&self, now: Instant) -> Option<f64> {
        let (first, last) = (self.samples.front()?, self.samples.back()?);
        let rate = (last.1 - first.1) / (now - first.0).as_secs_f64();
        rate.is_normal().then_some(rate)
    }

    /// Estimates the time until the count reaches `total`.
    pub(crate) fn time_left(&self, now: Instant, total: f64) -> Option<Duration> {
        let left = (total - self.samples.back()?.1).max(0.0);
        Duration::try_from_secs_f64(left / self.per_second(now)?).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the estimated seconds until the count reaches 100, after these (second, count) samples.
    fn left(samples: impl IntoIterator<Item = (u64, f64)>) -> Option<u64> {
        let (start, mut rate) = (Instant::now(), Rate::default());
        let mut now = start;
        for (second, done) in samples {
            now = start + Duration::from_secs(second);
            rate.record(now, done);
        }
        rate.time_left(now, 100.0).map(|left| left.as_secs())
    }

    #[test]
    fn nothing_is_estimated_until_the_count_grows() {
        assert_eq!(left([]), None);
        assert_eq!(left([(0, 0.0), (60, 0.0)]), None);
        assert_eq!(left([(0, 50.0), (60, 50.0)]), None);
    }

    #[test]
    fn work_before_the_first_sample_is_not_speed() {
        assert_eq!(left([(0, 50.0), (10, 60.0)]), Some(40));
    }

    #[test]
    fn starting_over_resets_the_estimate() {
        let lost = [(0, 40.0), (10, 90.0), (20, 0.0)];
        assert_eq!(left(lost), None);
        assert_eq!(left(lost.into_iter().chain([(30, 10.0)])), Some(90));
    }

    #[test]
    fn old_speed_is_forgotten() {
        let later = (0..=40).map(|second| (1000 + second, 10.0 + second as f64));
        assert_eq!(left([(0, 0.0)].into_iter().chain(later)), Some(50));
    }
}
