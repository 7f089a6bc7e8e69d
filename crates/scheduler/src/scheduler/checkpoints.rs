//! Progress and checkpoints of running shards, and the rules for resuming from a checkpoint.
//!
//! The checkpoints themselves are in the store.

use std::collections::BTreeMap;

use shared::ids::{AttemptId, JobId, WorkerSessionId};
use shared::wire::{AttemptRange, FULL_PROGRESS, Held, ShardUpdate, Stage};

use super::Scheduler;
use crate::event::{JobKind, Profile};
use crate::pending_shards::Holder;

/// A worker's rights to the checkpoint of a shard.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CheckpointAccess {
    /// The device whose checkpoint the worker reads and writes; `None` for the shared one. In a cross-checked job each
    /// device has its own, or one forged checkpoint would make honest devices agree on a wrong result.
    pub device: Option<Profile>,
    /// False once an attempt has failed without getting beyond the checkpoint, which may be the cause.
    pub may_resume: bool,
}

impl Scheduler {
    pub(super) fn on_update(&mut self, id: WorkerSessionId, update: &ShardUpdate) {
        let Some(session) = self.sessions.change(id) else {
            return;
        };
        let Some((job, slot)) = session.unfinished(update.attempt) else {
            return;
        };
        let mut known = std::mem::take(&mut session.updates);
        known.retain(|attempt, _| session.unfinished(*attempt).is_some());
        session.updates = known;
        let reported = session.updates.entry(update.attempt).or_default();
        reported.printed = reported.printed.max(update.printed);
        if !slot.is_held() {
            return;
        }
        let progress = update.progress.map(|it| it.min(FULL_PROGRESS));
        if progress > reported.progress.map(|(old, _)| old)
            && let Some(job) = self.jobs.get_mut_unmarked(job)
        {
            reported.progress = progress.map(|it| (it, self.now));
            job.note_advance(self.now);
        }
        if update.has_checkpoint
            && let Some(job) = self.jobs.change(job)
        {
            reported.checkpoint_at = Some(self.now);
            job.note_advance(self.now);
            job.pending_shards.note_checkpoint(slot.shard);
        }
        let (range, stage) = (AttemptRange::one(update.attempt), Stage::Running);
        self.renew(id, &[Held { range, stage }]);
    }

    /// Whether an attempt has stored a checkpoint. Such a shard makes progress, so it is not blamed if the worker is
    /// lost.
    pub(super) fn has_checkpoint(&self, holder: Holder) -> bool {
        let session = self.sessions.get(&holder.session);
        let reported = session.and_then(|it| it.updates.get(&holder.attempt));
        reported.is_some_and(|it| it.checkpoint_at.is_some())
    }

    /// Returns the job and shard of an attempt whose result would count, and the number of its output lines already
    /// forwarded. A copy repeats the lines of its original, unless it may have resumed from a checkpoint.
    pub fn printed(
        &self,
        session: WorkerSessionId,
        attempt: AttemptId,
    ) -> Option<(JobId, u64, u32)> {
        let (job, slot) = self.sessions.get(&session)?.unfinished(attempt)?;
        let shards = &self.jobs.get(&job)?.pending_shards;
        if slot.is_tracked && !shards.is_open(slot.shard) {
            return None;
        }
        let holders = shards.holders(slot.shard).iter().copied();
        let printed = holders
            .filter(|it| !self.has_checkpoint(*it))
            .chain([Holder { session, attempt }])
            .filter_map(|it| self.sessions.get(&it.session)?.updates.get(&it.attempt))
            .fold(0, |most, it| most.max(it.printed));
        Some((job, slot.shard, printed))
    }

    /// For each job with running shards that report progress, the sum of their fractions.
    pub fn reported_progress(&self) -> BTreeMap<JobId, f64> {
        let mut shards: BTreeMap<(JobId, u64), u16> = BTreeMap::new();
        for session in self.sessions.values() {
            for (attempt, reported) in &session.updates {
                if let Some((shard, (progress, _))) =
                    session.held_shard(*attempt).zip(reported.progress)
                {
                    let best = shards.entry(shard).or_default();
                    *best = progress.max(*best);
                }
            }
        }
        let mut jobs = BTreeMap::new();
        for ((job, _), progress) in shards {
            *jobs.entry(job).or_default() += f64::from(progress) / f64::from(FULL_PROGRESS);
        }
        jobs
    }

    /// Returns the worker's checkpoint rights; `None` unless it holds this shard of a `Program` job.
    pub fn checkpoint_access(
        &self,
        id: WorkerSessionId,
        job: JobId,
        shard: u64,
    ) -> Option<CheckpointAccess> {
        let (session, known) = (self.sessions.get(&id)?, self.jobs.get(&job)?);
        let mut held = self.held_by(id).into_iter();
        let is_held = held.any(|it| session.held_shard(it.attempt) == Some((job, shard)));
        (is_held && known.kind == JobKind::Program).then(|| CheckpointAccess {
            device: known.is_checked().then_some(session.device.profile),
            may_resume: known.pending_shards.failures_since_checkpoint(shard) < 2,
        })
    }

    /// Whether this node has completed the shard of a running job.
    pub fn is_complete(&self, job: JobId, shard: u64) -> bool {
        self.jobs
            .get(&job)
            .is_some_and(|it| it.has_committed(shard))
    }
}
