//! Estimates the remaining time of a job, or of all function calls that a user's script has submitted.
//!
//! The rate of progress is measured in working time, which excludes periods in which the work is paused, blocked or not
//! sampled. Only the most recent third to half of the working time is used. The rate therefore adapts when workers join
//! or leave, but still averages over shards that finish in bursts.

use shared::time::Millis;

/// If two samples of the progress are more than this many milliseconds apart, the time between them counts as a pause.
const MAX_INTERVAL_MS: u64 = 30_000;
/// Progress must have been measured for at least this many milliseconds before the remaining time is estimated.
const MIN_SPAN_MS: u64 = 2_000;
/// The start of the window over which the rate of progress is measured moves forward at most once in this many
/// milliseconds. Work must also make no progress for at least this long to count as stalled.
const WINDOW_MS: u64 = 20_000;

/// The time worked, and the work done in that time.
#[derive(Debug, Clone, Copy, Default)]
struct Totals {
    ms: u64,
    done: f64,
}

#[derive(Debug, Default)]
pub(super) struct TimeLeft {
    /// The time of the previous progress sample, and the amount of work that was done by then. `None` if the work was
    /// paused.
    previous: Option<(Millis, f64)>,
    worked_ms: u64,
    /// The number of observations that showed progress. At least two are needed to estimate a rate.
    steps: u64,
    /// Three snapshots of the time worked and the work done. The rate is measured from `start` to `latest`, the most
    /// recent progress. `next_start` replaces `start` when the measurement window moves forward.
    start: Totals,
    next_start: Totals,
    latest: Totals,
}

impl TimeLeft {
    /// Records that `done` of `total` units of work are done. Returns the time left in milliseconds, unless the work is
    /// paused, has stalled, or has not been observed for long enough.
    pub(super) fn observe(
        &mut self,
        now: Millis,
        done: f64,
        total: f64,
        is_working: bool,
    ) -> Option<u64> {
        let previous = std::mem::replace(&mut self.previous, is_working.then_some((now, done)));
        if !is_working {
            return None;
        }
        if let Some((then, before)) =
            previous.filter(|(then, _)| now.since(*then) <= MAX_INTERVAL_MS)
        {
            self.advance(now.since(then), done - before);
        }
        let span_ms = self.latest.ms - self.start.ms;
        let silent_ms = self.worked_ms - self.latest.ms;
        let is_measured = self.steps > 1 && span_ms >= MIN_SPAN_MS;
        if !is_measured || silent_ms > WINDOW_MS.max(2 * span_ms) || done >= total {
            return None;
        }
        let left_ms = (total - done) * span_ms as f64 / (self.latest.done - self.start.done);
        (left_ms as u64).checked_sub(silent_ms)
    }

    fn advance(&mut self, ms: u64, done: f64) {
        self.worked_ms += ms;
        // Ignore a lack of progress, and also a decrease, which happens when a shard starts over.
        if done <= 0.0 {
            return;
        }
        self.steps += 1;
        self.latest = Totals {
            ms: self.worked_ms,
            done: self.latest.done + done,
        };
        if self.worked_ms - self.next_start.ms >= WINDOW_MS.max(self.worked_ms / 3) {
            self.start = std::mem::replace(&mut self.next_start, self.latest);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Observes work of 1,000 units once a second, and returns the last estimate in seconds. `done` gives the units
    /// finished at each second, or `None` during a pause.
    fn seconds_left(seconds: u64, done: impl Fn(u64) -> Option<u64>) -> Option<u64> {
        let mut estimate = TimeLeft::default();
        let observe = |_: Option<u64>, second: u64| {
            let (now, done) = (Millis(second * 1_000), done(second));
            estimate.observe(now, done.unwrap_or(0) as f64, 1_000.0, done.is_some())
        };
        (0..=seconds).fold(None, observe).map(|ms| ms / 1_000)
    }

    #[test]
    fn pauses_do_not_count() {
        let done = |second| match second {
            0..=10 => Some(second),
            11..500 => None,
            500.. => Some(second - 490),
        };
        assert_eq!(seconds_left(10, done), Some(990));
        assert_eq!(seconds_left(499, done), None);
        assert_eq!(seconds_left(500, done), Some(990));
        assert_eq!(seconds_left(510, done), Some(980));
    }

    #[test]
    fn progress_while_nothing_was_observed_does_not_count() {
        let mut estimate = TimeLeft::default();
        let left = [(0, 0.0), (5_000, 5.0), (10_000, 10.0), (3_600_000, 20.0)]
            .map(|(now, done)| estimate.observe(Millis(now), done, 100.0, true));
        assert_eq!(left, [None, None, Some(90_000), Some(80_000)]);
    }

    #[test]
    fn estimate_falls_steadily_between_waves_of_long_shards() {
        let done = |second| Some(second / 600 * 100);
        assert_eq!(seconds_left(1_800, done), Some(4_200));
        assert_eq!(seconds_left(2_300, done), Some(3_700));
    }

    #[test]
    fn estimate_follows_a_new_rate_and_ends_with_a_stall() {
        let done = |second: u64| Some(second.min(50) + 2 * second.saturating_sub(50));
        assert_eq!(seconds_left(200, done), Some(325));
        assert_eq!(seconds_left(100, |second| Some(second.min(10))), None);
    }
}
