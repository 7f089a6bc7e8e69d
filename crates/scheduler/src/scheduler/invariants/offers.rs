//! Invariant I11: a worker is offered a shard exactly when the read-only selection has one.
//!
//! Only a preference may leave a slot idle beside such a shard, and a job says that it lacks devices only if no
//! selection has one.

use shared::ids::JobId;

use crate::event::BlockedReason;
use crate::job::Job;
use crate::scheduler::Scheduler;
use crate::scheduler::eligibility::Placement;
use crate::scheduler::filling::Filling;
use crate::session::Session;
use crate::timers::Timer;

const EMPTY_BATCH: Placement<'_> = Placement::InBatch {
    added: 0,
    uses_gpu: false,
};

impl Scheduler {
    /// Returns those of `jobs` whose selection has a shard for a batch that is still empty.
    pub(in crate::scheduler) fn selected_jobs(
        &self,
        jobs: &[JobId],
        filling: &Filling,
    ) -> Vec<JobId> {
        let session = &self.sessions[&filling.draft.session];
        let has_shard = |id: &JobId| self.has_shard(session, &self.jobs[id], EMPTY_BATCH);
        jobs.iter().copied().filter(has_shard).collect()
    }

    /// Compares a filled batch with the jobs that were `selected` before.
    pub(in crate::scheduler) fn check_offer(&self, selected: &[JobId], filling: &Filling) {
        let session = &self.sessions[&filling.draft.session];
        for offered in &filling.draft.jobs {
            assert!(
                selected.contains(&offered.job),
                "I11: {offered:?} was not selected"
            );
        }
        if filling.draft.jobs.is_empty() && session.is_idle() && filling.too_slow_until.is_none() {
            for job in selected.iter().map(|id| &self.jobs[id]) {
                assert!(
                    !self.is_due_for(session, job),
                    "I11: {:?} was not offered",
                    job.id
                );
            }
        }
    }

    /// Checks the state between two steps.
    pub(super) fn check_selections(&self) {
        // A later step serves the rest if the budget is smaller, under backpressure, or if an assignment has changed
        // the selection of a worker that was already examined.
        let is_exhaustive = self.config.looks >= self.sessions.len().max(self.jobs.len().pow(2))
            && self.nonces.peek().1 == self.first_serial
            && !self.uncommitted.is_too_much(self.now);
        for job in self.jobs.values() {
            let mut idle = self.sessions.values().filter(|it| it.is_idle());
            if let Some(session) = idle.find(|it| self.is_due_for(it, job)) {
                assert!(
                    !is_exhaustive && self.timers.is_set(Timer::Balance),
                    "I11: {:?} stays idle beside {:?}",
                    session.worker,
                    job.id
                );
            }
            let reason = job.progress(&self.queues.active, 0).blocked_reason;
            if reason.is_some_and(blames_devices) && !job.is_multi_node() {
                let mut active = self.sessions.values().filter(|it| it.is_active());
                let has_shard = active.any(|it| self.has_shard(it, job, EMPTY_BATCH));
                assert!(!has_shard, "I11: {:?} reports {reason:?}", job.id);
            }
        }
    }

    /// Whether an idle worker has a shard of the job to get, and no executor start that it should wait for.
    fn is_due_for(&self, session: &Session, job: &Job) -> bool {
        let is_starting = self
            .queues
            .affinity
            .defers(&session.status, job.environment)
            || session.starting().next().is_some();
        self.has_shard(session, job, Placement::Now) && !(job.start.is_costly() && is_starting)
    }
}

const fn blames_devices(reason: BlockedReason) -> bool {
    matches!(
        reason,
        BlockedReason::NoWorkers
            | BlockedReason::Group
            | BlockedReason::Rejections
            | BlockedReason::Unfit { .. }
            | BlockedReason::Losses
            | BlockedReason::Devices(_)
    )
}
