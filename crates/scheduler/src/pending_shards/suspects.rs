//! Tracks shards that are suspected of crashing their workers. Such a shard is retried on a worker that runs nothing
//! else.

use shared::ids::WorkerId;
use shared::time::Millis;

use super::tracked::{Lost, Tracked};
use super::{Holder, PendingShards};
use crate::candidates::Candidates;

impl PendingShards {
    /// Whether any suspect shard waits to be run alone.
    pub(crate) fn has_suspects(&self) -> bool {
        !self.suspects.is_empty()
    }

    /// Whether the shard is to be run alone.
    pub(crate) fn is_suspect(&self, shard: u64) -> bool {
        self.tracked.get(&shard).is_some_and(Tracked::is_suspect)
    }

    /// Whether every candidate was lost while running each remaining shard.
    pub(crate) fn is_lost_on_all(&self, candidates: Candidates<'_>) -> bool {
        let is_for_others = |tried: &[WorkerId]| candidates.for_checks().has_other(tried);
        !self.has_work()
            && !self.backoffs.is_empty()
            && self.suspects.shards(is_for_others).next().is_none()
    }

    /// Records that a worker was lost while running the shard. Returns whether this has happened so often
    /// that the shard must be the cause.
    pub(crate) fn lose(
        &mut self,
        shard: u64,
        by: Holder,
        (lost, candidates): (Lost<'_>, Candidates<'_>),
        now: Millis,
    ) -> bool {
        if !self.is_open(shard) {
            return false;
        }
        if lost.blamed_in.is_some() {
            self.blamed.insert((lost.worker.clone(), shard));
        }
        let (is_deadly, backoff_until) = self.release_noting(shard, by, |entry| {
            entry.note_loss(lost, now);
            (entry.is_deadly(candidates), entry.backoff_until)
        });
        if backoff_until > now {
            self.backoffs.insert(backoff_until);
        }
        is_deadly
    }

    /// Whether a shard is blamed for the loss of `worker`.
    pub(crate) fn blames(&self, worker: &WorkerId) -> bool {
        !self.blamed.is_empty() && self.blamed_for(worker).next().is_some()
    }

    /// Removes the blame for losing `worker`, which turned out not to be lost.
    pub(crate) fn forgive(&mut self, worker: &WorkerId) {
        let shards: Vec<u64> = self.blamed_for(worker).collect();
        for shard in shards {
            self.blamed.remove(&(worker.clone(), shard));
            let was_queued = self.unqueue(shard);
            self.entry(shard).forgive(worker);
            if was_queued {
                self.enqueue(shard);
            }
        }
    }

    /// Clears the losses of a held shard that has since stored a checkpoint.
    pub(crate) fn note_checkpoint(&mut self, shard: u64) {
        if let Some(entry) = self.tracked.get_mut(&shard) {
            entry.note_checkpoint();
        }
        self.clear_losses(shard);
    }

    pub(super) fn clear_losses(&mut self, shard: u64) {
        if let Some(entry) = self.tracked.get_mut(&shard) {
            for worker in entry.clear_losses() {
                self.blamed.remove(&(worker, shard));
            }
        }
    }

    fn blamed_for(&self, worker: &WorkerId) -> impl Iterator<Item = u64> {
        let all = (worker.clone(), 0)..=(worker.clone(), u64::MAX);
        self.blamed.range(all).map(|(_, shard)| *shard)
    }

    /// The earliest end of a suspect shard's backoff.
    pub(crate) fn next_backoff_end(&self) -> Option<Millis> {
        self.backoffs.first().copied()
    }

    /// Drops expired backoffs.
    pub(crate) fn expire_backoffs(&mut self, now: Millis) {
        self.backoffs = self.backoffs.split_off(&now.plus(1));
    }
}
