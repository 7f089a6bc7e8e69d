//! The schedule for deleting expired jobs, and the rows of jobs that ended without a result.
//!
//! Deletion runs in slices between other transactions.

use std::fmt::Display;
use std::time::{Duration, Instant};

use shared::time::UnixMillis;

/// The interval between checks for something to delete.
const POLL_INTERVAL: Duration = Duration::from_secs(60);
/// The pause of an idle writer between two slices.
const REST: Duration = Duration::from_millis(50);
/// The longest that a due slice waits for a busy writer. Short enough to keep up with the jobs of a loop of calls.
const MAX_DELAY: Duration = Duration::from_millis(100);

/// The retention period, and the time at which the next slice is due.
#[derive(Debug)]
pub(super) struct Sweeper {
    retention: Option<Duration>,
    next: Instant,
}

impl Sweeper {
    /// Creates a sweeper that keeps ended jobs for `retention`, or forever if that is `None`.
    pub(super) fn new(retention: Option<Duration>) -> Self {
        Self {
            retention,
            next: Instant::now(),
        }
    }

    /// Makes the next slice due now.
    pub(super) fn wake(&mut self) {
        self.next = self.next.min(Instant::now());
    }

    /// Returns the time until the next slice is due.
    pub(super) fn wait(&self) -> Duration {
        self.next.saturating_duration_since(Instant::now())
    }

    /// Returns whether a slice is so late that even a busy writer should run it.
    pub(super) fn is_overdue(&self) -> bool {
        self.next.elapsed() > MAX_DELAY
    }

    /// Defers the next slice by `POLL_INTERVAL`.
    pub(super) fn postpone(&mut self) {
        self.next = Instant::now() + POLL_INTERVAL;
    }

    /// Schedules the next slice, given whether the last one left more to delete.
    pub(super) fn swept<E: Display>(&mut self, slice: Result<bool, E>) {
        let has_more = slice.unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot delete expired jobs and results; will retry");
            false
        });
        self.next = Instant::now() + if has_more { REST } else { POLL_INTERVAL };
    }

    /// Returns the running time before which a job must have ended to be expired at `now`, or `None` if none can be.
    pub(super) fn expired_before(&self, now: UnixMillis) -> Option<UnixMillis> {
        let ms = u64::try_from(self.retention?.as_millis()).ok()?;
        now.0.checked_sub(ms).map(UnixMillis)
    }
}
