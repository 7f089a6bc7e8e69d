//! The time slices of preempted shards, which grow so that every finite shard ends.

use super::PendingShards;

/// The time for which a shard cannot be preempted while it is its owner's longest-running one.
///
/// The slice of an endless shard grows without bound, so a waiting shard may cut a slice down to the length of its own.
/// Once a shard has lost a whole slice's time in that way, it gets one slice in full.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct TimeSlice {
    pub(crate) length_ms: u64,
    /// The run time of the attempts that were stopped early since the last full slice.
    cut_ms: u64,
    /// The run time of all its preempted attempts.
    pub(crate) spent_ms: u64,
}

impl TimeSlice {
    /// Returns how long the slice lasts if a shard with the slice `other` waits for the slot.
    pub(crate) const fn length_against(self, other: Self) -> u64 {
        match self.cut_ms < self.length_ms && other.length_ms < self.length_ms {
            true => other.length_ms,
            false => self.length_ms,
        }
    }

    const fn after(self, run_ms: u64) -> Self {
        let spent_ms = self.spent_ms + run_ms;
        match run_ms >= self.length_ms {
            true => Self {
                length_ms: run_ms.saturating_mul(2),
                cut_ms: 0,
                spent_ms,
            },
            false => Self {
                length_ms: self.length_ms,
                cut_ms: self.cut_ms + run_ms,
                spent_ms,
            },
        }
    }
}

impl PendingShards {
    /// Returns the slice of a shard, or of the first preempted one for `None`. It lasts at least `least_ms`.
    pub(crate) fn time_slice(&self, shard: Option<u64>, least_ms: u64) -> TimeSlice {
        let known = match shard {
            Some(shard) => self.time_slices.get(&shard),
            None => self.time_slices.values().next(),
        };
        let slice = known.copied().unwrap_or_default();
        TimeSlice {
            length_ms: slice.length_ms.max(least_ms),
            ..slice
        }
    }

    pub(crate) fn has_preempted_shards(&self) -> bool {
        !self.time_slices.is_empty()
    }

    /// Records that an attempt was preempted after `run_ms`. `least_ms` is as for [`PendingShards::time_slice`].
    pub(crate) fn note_preempted(&mut self, shard: u64, run_ms: u64, least_ms: u64) {
        if !self.is_open(shard) {
            return;
        }
        // A suspect that has run for so long without harm would otherwise claim a whole worker in each of its time slices.
        if run_ms >= least_ms {
            self.clear_losses(shard);
        }
        let slice = self.time_slice(Some(shard), least_ms).after(run_ms);
        self.time_slices.insert(shard, slice);
    }

    /// Lets the next attempt of a requeued shard have the number of its last one.
    pub(crate) fn refund_attempt(&mut self, shard: u64) {
        if let Some(entry) = self.tracked.get_mut(&shard)
            && entry.holders.is_empty()
        {
            entry.attempts = entry.attempts.saturating_sub(1);
        }
    }
}
