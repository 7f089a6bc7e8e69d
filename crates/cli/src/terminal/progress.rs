//! Progress on stderr: a bar on a terminal, otherwise an occasional log line.

use std::io::IsTerminal;
use std::sync::{Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use http_api::throughput::{PARTS, Throughput};
use http_api::{JobCondition, ShardCounts, WaitReason};
use indicatif::{
    HumanBytes, HumanCount, HumanDuration, ProgressBar, ProgressDrawTarget, ProgressStyle,
};
use sdk::views::JobView;
use shared::time::Millis;

use crate::terminal::output;

/// Interval between progress lines when stderr is not a terminal.
const INTERVAL: Duration = Duration::from_secs(10);

/// The length of a bar that shows a fraction.
const BAR_STEPS: u64 = 1000;

#[derive(Debug, Default)]
struct Rates {
    completed: Throughput,
    /// The rate of the progress fraction that the job's program reports.
    reported: Throughput,
}

/// A progress display, reused for consecutive steps.
#[derive(Debug)]
pub(crate) struct Progress {
    bar: ProgressBar,
    /// The plural noun for the things counted, such as `shards`.
    unit: &'static str,
    /// The time of the last progress line; `None` if no lines are written.
    last_line: Option<Mutex<Instant>>,
    /// The error of the first failed shard or item.
    reason: OnceLock<String>,
    /// What the job's condition adds to its counts.
    remarks: Mutex<Vec<String>>,
    rates: Mutex<Rates>,
    /// The origin of the times in `rates`.
    created: Instant,
}

impl Progress {
    /// Creates a display that is shown only on a terminal.
    pub(crate) fn new() -> Self {
        let target = match std::io::stderr().is_terminal() {
            true => ProgressDrawTarget::stderr(),
            false => ProgressDrawTarget::hidden(),
        };
        let bar = ProgressBar::with_draw_target(None, target);
        bar.set_style(style("{spinner} {elapsed} {msg}"));
        Self {
            bar,
            unit: "shards",
            last_line: None,
            reason: OnceLock::new(),
            remarks: Mutex::default(),
            rates: Mutex::default(),
            created: Instant::now(),
        }
    }

    /// Creates a display that counts `unit`, and writes periodic lines if stderr is not a terminal.
    pub(crate) fn of(unit: &'static str) -> Self {
        let progress = Self::new();
        let last_line = progress.bar.is_hidden().then(|| Mutex::new(Instant::now()));
        Self {
            unit,
            last_line,
            ..progress
        }
    }

    /// Shows the shards of a polled job state.
    pub(crate) fn show(&self, state: &JobView) {
        self.describe(state.condition, state.word());
        self.advance(state.task.shards, state.progress);
    }

    /// Adds a job's condition to the next lines. A line with nothing else to say has the state `word`.
    pub(crate) fn describe(&self, condition: JobCondition, word: &str) {
        // Taking turns with other jobs is part of a job's speed.
        if condition
            .held_up_by()
            .is_some_and(|it| it != WaitReason::Slot)
        {
            self.reset_estimate();
        }
        let mut remarks = condition.remarks();
        if condition.waits_for == Some(WaitReason::Resume) {
            remarks.insert(0, word.to_owned());
        }
        if self.bar.length().is_none() && condition.outcome.is_none() {
            self.bar.set_message(match remarks.is_empty() {
                true => word.to_owned(),
                false => remarks.join(", "),
            });
            self.bar.tick();
        }
        *self.remarks.lock().unwrap_or_else(PoisonError::into_inner) = remarks;
    }

    /// Sets the error to show next to the count of failures.
    pub(crate) fn explain(&self, reason: String) {
        // The first reason is kept.
        let _ = self.reason.set(reason);
    }

    pub(crate) fn count(&self, completed: u64, total: u64, failed: u64) {
        let counts = ShardCounts {
            total,
            completed,
            failed,
        };
        self.advance(Some(counts), None);
    }

    /// Shows a job's shards, if it has any, and the `fraction` of it that is done, if its program reports progress.
    pub(crate) fn advance(&self, counts: Option<ShardCounts>, fraction: Option<f64>) {
        let counted = counts.map(|it| it.completed as f64 / it.total.max(1) as f64);
        let Some(done) = fraction.or(counted) else {
            return;
        };
        let now = Millis(self.created.elapsed().as_millis() as u64);
        let text = self.summary(now, counts, fraction);
        self.bar.set_style(style("{elapsed} {wide_bar} {msg}"));
        self.bar.set_length(BAR_STEPS);
        self.bar.set_position((done * BAR_STEPS as f64) as u64);
        self.bar.set_message(text.clone());
        self.line(|| text);
    }

    /// Records a sample, and describes it with the estimate.
    fn summary(&self, now: Millis, counts: Option<ShardCounts>, fraction: Option<f64>) -> String {
        let mut rates = self.rates.lock().unwrap_or_else(PoisonError::into_inner);
        let mut parts = Vec::new();
        let mut left_ms = None;
        if let Some(ShardCounts {
            completed, total, ..
        }) = counts
        {
            rates.completed.record(now, completed);
            let estimate = rates.completed.estimate(now, total);
            left_ms = estimate.and_then(|it| it.left_ms);
            let rate = estimate.map_or(0.0, |it| it.per_second);
            let (completed, total) = (HumanCount(completed), HumanCount(total));
            parts.push(format!("{completed}/{total} {}, {rate:.1}/s", self.unit));
        }
        if let Some(fraction) = fraction {
            rates.reported.record(now, (fraction * PARTS as f64) as u64);
            let estimate = rates.reported.estimate(now, PARTS);
            left_ms = estimate.and_then(|it| it.left_ms).or(left_ms);
            parts.push(format!("{:.0} % done", (100.0 * fraction).floor()));
        }
        parts.push(match left_ms {
            Some(ms) => format!("{} left", HumanDuration(Duration::from_millis(ms))),
            None => "time left unknown".to_owned(),
        });
        let remarks = self.remarks.lock().unwrap_or_else(PoisonError::into_inner);
        parts.extend(remarks.iter().cloned());
        if let Some(failed) = counts.map(|it| it.failed).filter(|failed| *failed > 0) {
            let reason = self.reason.get();
            let reason = reason.map_or_else(String::new, |reason| format!(": {reason}"));
            parts.push(format!("{} failed{reason}", HumanCount(failed)));
        }
        parts.join(", ")
    }

    /// Forgets the speed, so that time spent waiting does not count as slowness.
    fn reset_estimate(&self) {
        *self.rates.lock().unwrap_or_else(PoisonError::into_inner) = Rates::default();
    }

    /// Shows the progress of an upload.
    pub(crate) fn sent(&self, bytes: u64, total: Option<u64>) {
        self.bar.set_style(style(match total {
            Some(_) => {
                "{elapsed} {wide_bar} {bytes}/{total_bytes} sent, {bytes_per_sec}, {eta} left"
            }
            None => "{spinner} {elapsed} {bytes} sent, {bytes_per_sec}",
        }));
        if let Some(total) = total {
            self.bar.set_length(total.max(bytes));
        }
        self.bar.set_position(bytes);
        self.line(|| match total {
            Some(total) => format!("{}/{} sent", HumanBytes(bytes), HumanBytes(total)),
            None => format!("{} sent", HumanBytes(bytes)),
        });
    }

    /// Writes a progress line, at most once per [`INTERVAL`].
    fn line(&self, text: impl FnOnce() -> String) {
        let Some(last) = &self.last_line else { return };
        let mut last = last.lock().unwrap_or_else(|poisoned| poisoned.into_inner());
        if last.elapsed() >= INTERVAL {
            *last = Instant::now();
            output::err(&text());
        }
    }

    /// Shows a status message with a spinner until the next update.
    pub(crate) fn say(&self, what: &str) {
        if !self.bar.is_hidden() {
            self.bar.set_message(output::one_line(what));
            self.bar.enable_steady_tick(Duration::from_millis(200));
        }
    }

    pub(crate) fn unit(&self) -> &'static str {
        self.unit
    }

    /// Runs `print` without the bar in the way.
    pub(crate) fn suspend(&self, print: impl FnOnce()) {
        self.bar.suspend(print);
    }

    pub(crate) fn clear(&self) {
        self.bar.finish_and_clear();
    }
}

fn style(template: &str) -> ProgressStyle {
    ProgressStyle::with_template(template).expect("a valid template")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_line_says_why_the_counts_stand_still() {
        let progress = Progress::of("items");
        let endless = JobCondition {
            waits_for: Some(WaitReason::OtherKeys),
            stalled: true,
            preempted: 2,
            ..JobCondition::default()
        };
        progress.describe(endless, "no progress");
        assert_eq!(
            progress.summary(Millis(0), None, Some(0.0)),
            "0 % done, time left unknown, waits for a slot that other keys hold, may be in an endless loop, \
             preempted 2 times"
        );
    }

    #[test]
    fn the_estimate_follows_reported_progress_and_is_otherwise_unknown() {
        let progress = Progress::of("items");
        let at = |second: u64, completed, fraction| {
            let counts = ShardCounts {
                total: 4,
                completed,
                failed: 0,
            };
            progress.summary(Millis(second * 1000), Some(counts), fraction)
        };
        assert_eq!(at(0, 1, None), "1/4 items, 0.0/s, time left unknown");
        assert_eq!(at(9, 1, None), "1/4 items, 0.0/s, time left unknown");
        // The shard was resumed from a checkpoint.
        assert_eq!(
            at(10, 1, Some(0.375)),
            "1/4 items, 0.0/s, 37 % done, time left unknown"
        );
        assert_eq!(
            at(15, 1, Some(0.5)),
            "1/4 items, 0.0/s, 50 % done, 20 seconds left"
        );
        assert_eq!(at(20, 3, None), "3/4 items, 0.1/s, 10 seconds left");
    }
}
