//! Isolated retries of suspect shards: those that were running when a worker was lost.
//!
//! A shard's effect on a device is only clear when it runs alone, so it waits for a worker that holds
//! nothing. If there is none, one worker gets no new work until it is free. While there is other work, at
//! most a quarter of the workers are reserved for this.

use shared::ids::{JobId, WorkerSessionId};

use super::Scheduler;
use super::eligibility::Placement;

/// Divisor of `config.looks` for suspect shards, because each job is tested against each worker.
const LOOKS_PART: usize = 8;

/// At most one worker in this many is reserved for suspect shards while there is other work.
const RESERVED_PART: usize = 4;

impl Scheduler {
    /// Assigns suspect shards to free workers, and drains a worker if none is free.
    pub(super) fn serve_suspects(&mut self) {
        if self.queues.suspected.is_empty() && self.queues.clearing.is_none() {
            return;
        }
        let looks = self.config.looks.div_ceil(LOOKS_PART);
        let jobs = self.suspected_round.look(&self.queues.suspected, looks);
        for job in &jobs {
            self.serve_suspects_of(*job, looks);
        }
        self.keep_clearing(&jobs, looks);
    }

    fn serve_suspects_of(&mut self, id: JobId, looks: usize) {
        let Some(job) = self.jobs.get_mut_unmarked(id) else {
            return;
        };
        for (_, session) in job.free_round.look(&self.queues.free, looks) {
            let is_kept = self.queues.clearing == Some(session);
            if is_kept || self.may_reserve() {
                self.assign_suspect(session, id);
            }
        }
    }

    pub(super) fn may_reserve(&self) -> bool {
        let most = (self.queues.active.len() / RESERVED_PART).max(1);
        !self.queues.has_work() || self.queues.reserved < most
    }

    /// Releases the worker that is being cleared if it no longer needs to wait, and then picks a busy worker to clear
    /// for one of `jobs`, which found no free worker.
    fn keep_clearing(&mut self, jobs: &[JobId], looks: usize) {
        if let Some(id) = self.queues.clearing {
            let is_waiting = self
                .sessions
                .get(&id)
                .is_some_and(|it| it.is_active() && it.held() > 0);
            if is_waiting && !self.queues.suspected.is_empty() {
                return;
            }
            self.set_clearing(None);
        }
        if self.queues.suspected.is_empty() || !self.may_reserve() {
            return;
        }
        let idle = self.clearing_round.look(&self.queues.idle, looks);
        // Workers that have just sent results are at the back of the queue, and are known to respond.
        let wanting = self.queues.wanting.iter().rev().take(looks).copied();
        let mut queue = idle.into_iter().chain(wanting).map(|(_, id)| id);
        let busy = queue.find(|id| jobs.iter().any(|job| self.may_be_cleared(*id, *job)));
        if let Some(id) = busy {
            self.set_clearing(Some(id));
        }
    }

    /// Whether a busy worker would get a suspect shard of the job if it were free.
    pub(super) fn may_be_cleared(&self, id: WorkerSessionId, job: JobId) -> bool {
        let (Some(session), Some(job)) = (self.sessions.get(&id), self.jobs.get(&job)) else {
            return false;
        };
        session.held() > 0 && self.has_shard(session, job, Placement::Alone)
    }

    /// Chooses the one worker that is being cleared, and releases the previous one.
    pub(super) fn set_clearing(&mut self, chosen: Option<WorkerSessionId>) {
        let released = self.queues.clearing.filter(|it| Some(*it) != chosen);
        for id in released.into_iter().chain(chosen) {
            if let Some(session) = self.sessions.settle(id) {
                session.is_clearing = Some(id) == chosen;
                self.queues.reposition_session(id, session, false);
            }
        }
    }

    /// Gives a free worker a suspect shard of the job, if it may run one.
    pub(super) fn assign_suspect(&mut self, id: WorkerSessionId, job: JobId) {
        if self.assign_now(id, job, Placement::Alone, 1) > 0 {
            self.mark_served(id);
        }
    }
}
