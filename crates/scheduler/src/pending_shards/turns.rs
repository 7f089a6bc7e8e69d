//! The turns of preempted shards, which grow so that every finite shard ends.

use super::PendingShards;

/// The time for which a shard cannot be preempted while it is its owner's longest-running one.
///
/// The turn of an endless shard grows without bound, so a waiting shard may cut a turn down to the length of its own.
/// Once a shard has lost a whole turn's time in that way, it gets one turn in full.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Turn {
    pub(crate) length_ms: u64,
    /// The run time of the attempts that were stopped early since the last full turn.
    cut_ms: u64,
    /// The run time of all its preempted attempts.
    pub(crate) spent_ms: u64,
}

impl Turn {
    /// Returns how long the turn lasts if a shard with the turn `other` waits for the slot.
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
    /// Returns the turn of a shard, or of the first preempted one for `None`. It lasts at least `least_ms`.
    pub(crate) fn turn(&self, shard: Option<u64>, least_ms: u64) -> Turn {
        let known = match shard {
            Some(shard) => self.turns.get(&shard),
            None => self.turns.values().next(),
        };
        let turn = known.copied().unwrap_or_default();
        Turn {
            length_ms: turn.length_ms.max(least_ms),
            ..turn
        }
    }

    pub(crate) fn has_preempted_shards(&self) -> bool {
        !self.turns.is_empty()
    }

    /// Records that an attempt was preempted after `run_ms`. `least_ms` is as for [`PendingShards::turn`].
    pub(crate) fn note_preempted(&mut self, shard: u64, run_ms: u64, least_ms: u64) {
        if !self.is_open(shard) {
            return;
        }
        // A suspect that has run for so long without harm would otherwise claim a whole worker in each of its turns.
        if run_ms >= least_ms {
            self.clear_losses(shard);
        }
        let turn = self.turn(Some(shard), least_ms).after(run_ms);
        self.turns.insert(shard, turn);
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
