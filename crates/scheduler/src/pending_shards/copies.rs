//! Tracks shards that are given to a second worker while the first still has them. A shard that has not started is
//! moved, and a running one is duplicated (a speculative copy).

use shared::ids::WorkerId;

use super::{Holder, Issued, PendingShards};
use crate::candidates::Candidates;
use crate::event::DeviceIdentity;

/// When a late shard is duplicated on a second worker, the duplicate may run for at least `COPY_FACTOR` times a typical
/// shard's run time, and at least `MIN_COPY_MS`, before it is stopped.
const COPY_FACTOR: u64 = 8;
const MIN_COPY_MS: u64 = 5_000;
/// The timeout of a shard's duplicate is multiplied by this factor if the shard's first worker is known to be slower
/// than the second, or has stopped responding.
const FASTER_FACTOR: u64 = 64;

/// How an idle worker takes over a shard that another one holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Takeover {
    /// The shard has not started, and is revoked.
    Move,
    /// The shard runs on a worker that is known to be slower, or silent.
    Copy,
    /// The shard is overdue, and is copied in case its worker is the cause.
    Guess,
}

impl PendingShards {
    /// Whether a worker may get a shard that another holds, and that the workers in `tried` should not get again.
    pub(crate) fn may_get(
        &self,
        shard: u64,
        worker: (&WorkerId, DeviceIdentity),
        tried: &[WorkerId],
        candidates: Candidates<'_>,
    ) -> bool {
        let entry = self.tracked.get(&shard);
        if let Some(opinions) = entry.and_then(|it| it.opinions()) {
            return candidates.may_give_opinion(worker, opinions);
        }
        let candidates = entry.map_or(candidates, |it| it.candidates(candidates));
        candidates.may_get(worker, tried, self.devices(shard))
    }

    /// Assigns a shard that `first` holds to `second` on `worker` too. Its only attempt keeps its number if it moves,
    /// since workers isolate repeated ones at a cost.
    pub(crate) fn add_attempt(
        &mut self,
        shard: u64,
        first: Holder,
        (second, worker): (Holder, &WorkerId),
        takeover: Takeover,
    ) -> Issued {
        self.track_plain(shard, first);
        let entry = self.entry(shard);
        entry.note_given(worker);
        if takeover == Takeover::Move {
            let is_only = entry.holders.len() == 1;
            entry.attempts = entry.attempts.saturating_sub(is_only.into());
        } else {
            entry.copies += 1;
            self.copies.insert(shard, takeover);
        }
        self.issue_tracked(shard, second)
    }

    /// Returns each shard that has a speculative copy, with its first attempt and the copy.
    pub(crate) fn copies(&self) -> impl Iterator<Item = (u64, Holder, Holder)> {
        self.copies.keys().filter_map(|shard| {
            let holders = self.holders(*shard);
            Some((*shard, *holders.first()?, *holders.last()?))
        })
    }

    /// Returns the number of overdue shards that have a copy.
    pub(crate) fn guesses(&self) -> u64 {
        self.copies
            .values()
            .filter(|it| **it == Takeover::Guess)
            .count() as u64
    }

    /// Returns the minimum time for which a duplicate of `shard` on a second worker may run before it is stopped.
    pub(crate) fn copy_timeout_ms(&self, shard: u64, typical_ms: u64) -> u64 {
        let timeout_ms = typical_ms.saturating_mul(COPY_FACTOR).max(MIN_COPY_MS);
        match self.copies.get(&shard) == Some(&Takeover::Guess) {
            true => timeout_ms,
            false => timeout_ms.saturating_mul(FASTER_FACTOR),
        }
    }

    /// Returns the number of speculative copies ever made of the shard.
    pub(crate) fn copies_of(&self, shard: u64) -> u32 {
        self.tracked.get(&shard).map_or(0, |entry| entry.copies)
    }
}
