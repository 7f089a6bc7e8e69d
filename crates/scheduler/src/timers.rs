//! Timer queue.
//!
//! Each timer has at most one deadline; setting it again moves it.

use std::collections::{BTreeMap, BTreeSet};

use shared::ids::{JobId, WorkerSessionId};
use shared::time::Millis;

/// The purpose of a deadline.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Timer {
    /// Uncommitted deltas are persisted again.
    Retry(JobId),
    /// The reclaim period after a restart ends, and withheld shards may be assigned.
    Reclaim(JobId),
    /// Other nodes have had time to claim the shards that were released for them.
    Lent(JobId),
    /// A suspect shard's backoff ends.
    Backoff(JobId),
    /// Check whether any device is left that might compile a job that others could not.
    CompileError(JobId),
    /// Review the shards that wait for a second opinion, and the workers that are set aside.
    Review(JobId),
    /// A disconnected worker has not reconnected at once.
    Silence(WorkerSessionId),
    /// A disconnected session's grace period ends.
    Grace(WorkerSessionId),
    /// A lease may have run out.
    Lease(WorkerSessionId),
    /// The backoff of a worker that refused everything ends.
    Pause(WorkerSessionId),
    /// Idle workers look again for shards to take over.
    Balance,
    /// Resting workers are offered work again.
    Wake,
    /// The owners' shares of the slots are reviewed.
    Shares,
}

impl Timer {
    /// Whether the timer fires because a worker was silent for too long.
    pub(crate) const fn is_silence_timeout(self) -> bool {
        match self {
            Self::Silence(_) | Self::Grace(_) | Self::Lease(_) => true,
            Self::Retry(_)
            | Self::Lent(_)
            | Self::Reclaim(_)
            | Self::Backoff(_)
            | Self::CompileError(_)
            | Self::Review(_)
            | Self::Pause(_)
            | Self::Wake
            | Self::Shares
            | Self::Balance => false,
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct Timers {
    queue: BTreeSet<(Millis, Timer)>,
    due: BTreeMap<Timer, Millis>,
}

impl Timers {
    pub(crate) fn set(&mut self, timer: Timer, at: Millis) {
        if let Some(old) = self.due.insert(timer, at) {
            self.queue.remove(&(old, timer));
        }
        self.queue.insert((at, timer));
    }

    pub(crate) fn set_if_earlier(&mut self, timer: Timer, at: Millis) {
        if self.due.get(&timer).is_none_or(|old| at < *old) {
            self.set(timer, at);
        }
    }

    pub(crate) fn cancel(&mut self, timer: Timer) {
        if let Some(old) = self.due.remove(&timer) {
            self.queue.remove(&(old, timer));
        }
    }

    pub(crate) fn is_set(&self, timer: Timer) -> bool {
        self.due.contains_key(&timer)
    }

    pub(crate) fn next(&self) -> Option<Millis> {
        self.queue.first().map(|(at, _)| *at)
    }

    /// Removes the earliest timer that is due at `now`.
    pub(crate) fn pop_due(&mut self, now: Millis) -> Option<Timer> {
        let (at, timer) = *self.queue.first()?;
        if at > now {
            return None;
        }
        self.cancel(timer);
        Some(timer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn setting_a_timer_again_moves_its_deadline() {
        let mut timers = Timers::default();
        let session = WorkerSessionId::from_bytes([1; 16]);
        timers.set(Timer::Grace(session), Millis(5));
        timers.set(Timer::Balance, Millis(7));
        timers.set(Timer::Grace(session), Millis(9));
        assert_eq!(timers.next(), Some(Millis(7)));
        assert_eq!(timers.pop_due(Millis(9)), Some(Timer::Balance));
        assert_eq!(timers.pop_due(Millis(9)), Some(Timer::Grace(session)));
        assert_eq!(timers.pop_due(Millis(9)), None);
    }

    #[test]
    fn a_cancelled_timer_never_fires() {
        let mut timers = Timers::default();
        timers.set(Timer::Balance, Millis(7));
        timers.cancel(Timer::Balance);
        assert!(!timers.is_set(Timer::Balance));
        assert_eq!(timers.pop_due(Millis(100)), None);
        assert_eq!(timers.next(), None);
    }
}
