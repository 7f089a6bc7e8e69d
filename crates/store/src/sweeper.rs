//! The schedule for deleting expired jobs, and the rows of jobs that ended without a result.
//!
//! Deletion runs in slices between other transactions.

use std::fmt::Display;
use std::time::{Duration, Instant};

use shared::time::UnixMillis;

/// Between two looks for something to delete.
const POLL_INTERVAL: Duration = Duration::from_secs(60);
/// What a writer that has nothing else to do rests between two slices.
const REST: Duration = Duration::from_millis(50);
/// How long a slice waits for a writer that is never idle. Short enough to keep up with the jobs of a loop of calls.
const MAX_DELAY: Duration = Duration::from_millis(100);

/// When to delete the next slice, and of what.
#[derive(Debug)]
pub(super) struct Sweeper {
    retention: Option<Duration>,
    next: Instant,
}

impl Sweeper {
    /// Ended jobs are kept for `retention`, or for ever.
    pub(super) fn new(retention: Option<Duration>) -> Self {
        Self {
            retention,
            next: Instant::now(),
        }
    }

    /// There is something to delete now.
    pub(super) fn wake(&mut self) {
        self.next = self.next.min(Instant::now());
    }

    /// How long a writer without anything to do may wait for it.
    pub(super) fn wait(&self) -> Duration {
        self.next.saturating_duration_since(Instant::now())
    }

    /// A busy writer should delete a slice all the same.
    pub(super) fn is_overdue(&self) -> bool {
        self.next.elapsed() > MAX_DELAY
    }

    /// Nothing may be deleted at this time.
    pub(super) fn postpone(&mut self) {
        self.next = Instant::now() + POLL_INTERVAL;
    }

    /// A slice was deleted; whether there is more.
    pub(super) fn swept<E: Display>(&mut self, slice: Result<bool, E>) {
        let has_more = slice.unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot delete expired jobs and results; will retry");
            false
        });
        self.next = Instant::now() + if has_more { REST } else { POLL_INTERVAL };
    }

    /// Jobs go that ended before it, at `now` by the running time; `None` for no job.
    pub(super) fn expired_before(&self, now: UnixMillis) -> Option<UnixMillis> {
        let ms = u64::try_from(self.retention?.as_millis()).ok()?;
        now.0.checked_sub(ms).map(UnixMillis)
    }
}
