//! Multi-node jobs: claiming more shards, and applying updates from other nodes.

use shared::ids::JobId;
use shared::time::Millis;

use super::Scheduler;
use crate::event::{Ending, Granted, RemoteState};

impl Scheduler {
    /// Marks claimable jobs as changed while workers are idle, so that their next delta claims more shards.
    pub(super) fn look_for_shards(&mut self) {
        if self.queues.claimable.is_empty() || self.queues.idle.is_empty() {
            return;
        }
        let jobs = self
            .claiming_round
            .look(&self.queues.claimable, self.config.looks);
        for job in jobs {
            self.jobs.change(job);
        }
    }

    pub(super) fn on_granted(&mut self, id: JobId, seq: u64, granted: &Granted) {
        if let Some(job) = self.jobs.change(id) {
            let migrated = job.take_granted(seq, granted);
            self.unpark_migrated(migrated);
        }
    }

    pub(super) fn on_job_change(&mut self, id: JobId, mut elsewhere: RemoteState, seen: Millis) {
        self.hand_over(id, &std::mem::take(&mut elsewhere.wanted));
        let Some(job) = self.jobs.change(id) else {
            return;
        };
        let (has_servers, is_paused) = (elsewhere.has_servers, elsewhere.is_paused);
        if elsewhere.completed > job.completed_elsewhere() {
            job.note_advance(self.now);
        }
        if job.note_elsewhere(elsewhere, seen) {
            self.outbox.job_switched(id, is_paused);
        }
        let verdicts =
            match has_servers && (self.queues.active.is_empty() || self.queues.cannot_run(job)) {
                true => job.leave(),
                false => job.refer(&self.queues.active),
            };
        job.migrated.note_remote_change();
        let overdue = job.migrated.overdue(self.now);
        self.outbox.job_changed(id);
        self.send_dispositions(&verdicts);
        self.unpark_migrated(overdue);
        self.stop_after_hit(id);
    }

    pub(super) fn on_job_over(&mut self, id: JobId, ending: Ending, shards: (u64, u64)) {
        let Some(job) = self.jobs.change(id) else {
            return;
        };
        let verdicts = job.end_by_store(shards, &mut self.uncommitted);
        self.send_dispositions(&verdicts);
        self.end_job(id, ending);
    }
}
