//! Tracks shards that this server may have assigned before a restart, or that another server node may have assigned,
//! and handles workers that reconnect with such a shard.

use std::ops::Range;

use range_set_blaze::RangeSetBlaze;

use super::{Holder, PendingShards};

/// The state of a shard when a worker returns with an attempt of it.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Claim {
    /// No worker holds the shard, so the returning worker gets it.
    Free,
    /// Other workers hold the shard.
    With(Vec<Holder>),
    /// The shard is completed, or this attempt cannot have been given it.
    Closed,
}

impl PendingShards {
    /// Like `new`, after an earlier process assigned the shards below `cursor`. Workers may still hold the
    /// `withheld` ones, so they are not assigned before [`PendingShards::stop_withholding`].
    pub(crate) fn resumed(ungranted: u64, cursor: u64, withheld: RangeSetBlaze<u64>) -> Self {
        Self {
            cursor,
            is_withholding: !withheld.is_empty(),
            withheld,
            ..Self::new(ungranted)
        }
    }

    pub(crate) const fn is_withholding(&self) -> bool {
        self.is_withholding
    }

    /// Shards reserved for workers from before the restart.
    pub(crate) fn withheld(&self) -> u64 {
        if self.is_withholding {
            u64::try_from(self.withheld.len()).unwrap_or(u64::MAX)
        } else {
            0
        }
    }

    pub(crate) fn stop_withholding(&mut self) {
        self.is_withholding = false;
    }

    /// Looks up the shard for a worker that returns with its attempt number `attempt`.
    pub(crate) fn claim(&mut self, shard: u64, attempt: u32) -> Claim {
        if self.withheld.remove(shard) {
            let entry = self.tracked.entry(shard).or_default();
            entry.attempts = entry.attempts.max(attempt);
            return Claim::Free;
        }
        match self.tracked.get(&shard) {
            None => Claim::Closed,
            Some(entry) if entry.holders.is_empty() => Claim::Free,
            Some(entry) => Claim::With(entry.holders.clone()),
        }
    }

    /// Adds a returning worker to the shard's holders.
    pub(crate) fn hold(&mut self, shard: u64, by: Holder) {
        self.unqueue(shard);
        let holders = &mut self.entry(shard).holders;
        holders.push(by);
        if holders.len() == 1 {
            self.in_flight += 1;
        }
    }

    /// Withholds a fresh shard that another process has assigned to a worker.
    pub(crate) fn withhold(&mut self, shard: u64) {
        if self.take_fresh(shard) {
            self.withheld.insert(shard);
            self.cursor = self.cursor.max(shard + 1);
        }
    }

    /// Releases a shard that has no holder, vote or blame. Returns whether it was released.
    pub(crate) fn give_away(&mut self, shard: u64) -> bool {
        let Some(entry) = self.tracked.get(&shard) else {
            return self.withheld.remove(shard) || self.take_fresh(shard);
        };
        let is_plain = entry.holders.is_empty() && entry.devices.is_empty() && !entry.is_suspect();
        if is_plain {
            self.unqueue(shard);
            self.tracked.remove(&shard);
            self.time_slices.remove(&shard);
        }
        is_plain
    }

    /// Removes the shard from the fresh ones, and returns whether it was there.
    pub(super) fn take_fresh(&mut self, shard: u64) -> bool {
        let Some(position) = self.fresh.iter().position(|it| it.contains(&shard)) else {
            return false;
        };
        let Range { start, end } = self.fresh.remove(position).unwrap_or_default();
        for rest in [shard + 1..end, start..shard] {
            if !rest.is_empty() {
                self.fresh.insert(position, rest);
            }
        }
        self.fresh_count -= 1;
        true
    }
}
