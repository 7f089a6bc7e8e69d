//! Shards that have failed or were revoked, and their queueing for another try.

use shared::ids::{AttemptId, WorkerId};

use super::tracked::{Failures, Tracked};
use super::{Holder, PendingShards};
use crate::event::DeviceIdentity;

impl PendingShards {
    /// Whether any shard waits for a worker that has not tried it.
    pub(crate) fn has_failed_shards(&self) -> bool {
        self.requeued.len() > self.requeued.len_of(&[]) || self.has_queued_opinions()
    }

    /// Workers that have tried the shard without success.
    pub(crate) fn tried(&self, shard: u64) -> &[WorkerId] {
        self.tracked.get(&shard).map_or(&[], |entry| &entry.tried)
    }

    pub(crate) fn has_failed_on(&self, shard: u64, worker: &WorkerId) -> bool {
        let entry = self.tracked.get(&shard);
        entry.is_some_and(|it| it.failed_on.contains(worker))
    }

    /// Returns the shard's failure counts and the workers that tried it, as if `attempt` had failed on `worker` too.
    pub(crate) fn failures_with(
        &self,
        shard: u64,
        attempt: AttemptId,
        worker: &WorkerId,
    ) -> (Failures, Vec<WorkerId>) {
        let none = Tracked::default();
        let entry = self.tracked.get(&shard).unwrap_or(&none);
        entry.failures_with(attempt, worker)
    }

    /// The devices on which the shard has failed.
    pub(crate) fn witnesses(&self, shard: u64) -> &[DeviceIdentity] {
        self.tracked
            .get(&shard)
            .map_or(&[], |entry| &entry.witnesses)
    }

    /// Records that the shard failed on `worker` and requeues it, for the verifiers alone if the job `has_verifiers`.
    /// Returns `false` for a repeated result of the same attempt.
    pub(crate) fn fail(
        &mut self,
        shard: u64,
        by: Holder,
        worker: (&WorkerId, DeviceIdentity),
        has_verifiers: bool,
    ) -> bool {
        self.track_plain(shard, by);
        self.release_noting(shard, by, |entry| {
            entry.awaits_verifier = has_verifiers;
            entry.note_failure(by.attempt, worker)
        })
    }

    /// The number of the shard's attempts that have failed since its latest checkpoint, with the one that stored it.
    pub(crate) fn failures_since_checkpoint(&self, shard: u64) -> usize {
        self.tracked
            .get(&shard)
            .map_or(0, Tracked::failures_since_checkpoint)
    }

    /// Creates the entry of a held shard that is about to be revoked, unless it `is_tracked` already.
    pub(crate) fn track(&mut self, shard: u64, is_tracked: bool, holder: Holder) {
        if !is_tracked {
            self.track_plain(shard, holder);
        }
    }

    /// Revokes an attempt.
    pub(crate) fn take_back(&mut self, shard: u64, by: Holder) {
        if self.is_open(shard) {
            self.release(shard, by);
        }
    }

    /// Returns whether to stop the retry of a failed shard on a worker that seems unresponsive after `run_ms`, and
    /// records it if so. The shard may just be long, so a worker that has had it before gets twice as long as any
    /// attempt that was stopped in this way.
    pub(crate) fn try_interrupt(&mut self, shard: u64, worker: &WorkerId, run_ms: u64) -> bool {
        let entry = self.tracked.get_mut(&shard);
        entry.is_some_and(|it| it.try_interrupt(worker, run_ms))
    }

    /// Revokes an attempt that took too long, and prefers other workers for the retry.
    pub(crate) fn take_from_late(&mut self, shard: u64, by: Holder, worker: &WorkerId) {
        if self.is_open(shard) {
            self.release_noting(shard, by, |entry| entry.note_late(worker));
        }
    }
}
