//! Decides when to delete expired jobs, and the result rows of failed jobs.
//!
//! The deletion runs in small batches between other transactions.

use std::fmt::Display;
use std::time::{Duration, Instant};

use shared::time::UnixMillis;

/// The interval between checks for something to delete.
const POLL_INTERVAL: Duration = Duration::from_secs(60);
/// The pause of an idle writer between two slices.
const REST: Duration = Duration::from_millis(50);
/// The longest that a due slice waits for a busy writer. Short enough to keep up with the jobs of a loop of calls.
const MAX_DELAY: Duration = Duration::from_millis(100);

/// The outcome of one slice.
#[derive(Debug, Default)]
pub(crate) struct Swept {
    /// The number of jobs that were past their retention.
    pub(crate) expired: u64,
    /// Whether there may be more to delete.
    pub(crate) has_more: bool,
}

/// The retention period, and the time at which the next slice is due.
#[derive(Debug)]
pub(super) struct Sweeper {
    retention: Option<Duration>,
    next: Instant,
    /// When SQLite's file is due to shrink. This is separate from `next`, because a deleted job serves as a cursor of
    /// the job list until it is swept.
    next_shrink: Option<Instant>,
    /// The jobs that have expired in the current series of slices, which gets one line in the log.
    expired: u64,
}

impl Sweeper {
    /// Creates a sweeper that keeps ended jobs for `retention`, or forever if that is `None`.
    pub(super) fn new(retention: Option<Duration>) -> Self {
        Self {
            retention,
            next: Instant::now(),
            next_shrink: None,
            expired: 0,
        }
    }

    /// Makes the next slice due now.
    pub(super) fn wake(&mut self) {
        self.next = self.next.min(Instant::now());
    }

    /// Schedules a slice that only shrinks the file, unless there is one.
    pub(super) fn wake_to_shrink(&mut self) {
        self.next_shrink.get_or_insert_with(Instant::now);
    }

    /// Schedules further shrinking if the file has more pages to release.
    pub(super) fn shrunk(&mut self, has_more: bool) {
        self.next_shrink = has_more.then(|| Instant::now() + REST);
    }

    pub(super) fn is_deletion_due(&self) -> bool {
        self.next <= Instant::now()
    }

    fn due(&self) -> Instant {
        self.next_shrink.map_or(self.next, |it| it.min(self.next))
    }

    /// Returns the time until the next slice is due.
    pub(super) fn wait(&self) -> Duration {
        self.due().saturating_duration_since(Instant::now())
    }

    /// Returns whether a slice is so late that even a busy writer should run it.
    pub(super) fn is_overdue(&self) -> bool {
        self.due().elapsed() > MAX_DELAY
    }

    /// Defers the next slice by `POLL_INTERVAL`.
    pub(super) fn postpone(&mut self) {
        self.next = Instant::now() + POLL_INTERVAL;
        self.next_shrink = None;
    }

    /// Schedules the next slice, given the outcome of the last one.
    pub(super) fn swept<E: Display>(&mut self, slice: Result<Swept, E>) {
        let Swept { expired, has_more } = slice.unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot delete expired jobs and results; will retry");
            Swept::default()
        });
        self.expired += expired;
        if !has_more && self.expired > 0 {
            let count = std::mem::take(&mut self.expired);
            tracing::info!(
                count,
                "deleted finished jobs after their retention (RESULT_RETENTION_DAYS)"
            );
        }
        self.next = Instant::now() + if has_more { REST } else { POLL_INTERVAL };
    }

    /// Returns the running time before which a job must have ended to be expired at `now`, or `None` if none can be.
    pub(super) fn expired_before(&self, now: UnixMillis) -> Option<UnixMillis> {
        let ms = u64::try_from(self.retention?.as_millis()).ok()?;
        now.0.checked_sub(ms).map(UnixMillis)
    }
}
