//! The review of a job that waits for particular devices: for a retry, a second opinion or a deciding vote.
//!
//! Copies cannot help such a job, because the other devices have already run those shards. So a worker that keeps a
//! shard beyond its hold limit is set aside, and the job goes on as if that worker had left.

use shared::ids::JobId;

use super::Scheduler;
use crate::job::{FAIR_WAIT_MS, Job};
use crate::pending_shards::Holder;
use crate::session::{Run, Session};

impl Scheduler {
    pub(super) fn review(&mut self, id: JobId) {
        self.set_aside_unresponsive(id);
        if let Some(job) = self.jobs.change(id) {
            let has_changed = job.review_excused(&self.queues.active);
            if has_changed || job.needs_browser_review() {
                self.is_balanced = false;
            }
            job.review_browsers(&self.queues.active);
            self.outbox.job_changed(id);
        }
    }

    fn set_aside_unresponsive(&mut self, id: JobId) {
        let job = self.jobs.get(&id).filter(|it| it.awaits_devices());
        let Some(job) = job.filter(|_| !self.is_deferring_timeouts()) else {
            return;
        };
        let mut overdue = Vec::new();
        for member in &job.members {
            let Some(session) = self.sessions.get(member).filter(|it| it.holds(id)) else {
                continue;
            };
            for run in self.timed_runs(session) {
                if run.job == id && self.is_unresponsive(session, job, run) {
                    overdue.push((*member, session.worker.clone(), run));
                }
            }
        }
        for (session, worker, run) in overdue {
            if let Some(job) = self.jobs.change(id)
                && job.set_aside_unless_last(&worker, &self.queues.active)
                && job
                    .pending_shards
                    .try_interrupt(run.slot.shard, &worker, run.run_ms)
            {
                let attempt = run.attempt;
                self.take_from_late(Holder { session, attempt });
            }
        }
    }

    /// Whether the job should stop waiting for the worker that runs `run`.
    ///
    /// A mistake here fails a shard that only this worker could have finished. So the hold limit applies only if
    /// results show how long a shard takes, and if none of them is the worker's own. Otherwise the shard may just be long.
    fn is_unresponsive(&self, session: &Session, job: &Job, run: Run) -> bool {
        let limit = self.hold_limit(session, job);
        let held_ms = limit.exceeded_ms(run, self.now);
        let is_measured = self.model.workload(job.environment).is_measured();
        let Some(held_ms) = held_ms.filter(|_| is_measured && job.may_copy()) else {
            return false;
        };
        let has_answered = session.jobs.get(&job.id).is_some_and(|it| it.results > 0);
        held_ms > FAIR_WAIT_MS as f64 || (!has_answered && limit.is_below(run.run_ms))
    }
}
