//! Follow-up for changed jobs and sessions: requeue, persist and notify.

use super::Scheduler;
use crate::event::ShardResults;
use crate::job::REVIEW_MS;
use crate::session::Session;
use crate::timers::Timer;

/// Interval for re-examining an unconfirmed compile error, in milliseconds.
const COMPILE_RECHECK_MS: u64 = 5_000;

impl Scheduler {
    /// Requeues changed jobs and sessions. Jobs stay marked until they are persisted.
    pub(super) fn reposition_changed(&mut self) {
        self.jobs.for_each_changed(|job| {
            job.close_checks();
            self.queues.reposition_job(job, false);
        });
        while let Some((id, session)) = self.sessions.pop_changed() {
            self.is_balanced = false;
            session.is_resting = false;
            session.start_next(self.now);
            session.take_stopped(false, self.now, &mut self.slot_uses);
            self.queues.reposition_session(id, session, false);
            if session.is_draining {
                self.draining.insert(id);
            }
        }
    }

    /// Persists what this step has changed.
    pub(super) fn persist_changes(&mut self) {
        while let Some((id, job)) = self.jobs.pop_changed() {
            for (worker, strikes) in job.strike(&mut self.trust) {
                self.outbox.struck(worker, strikes);
            }
            let slots = if self.queues.cannot_run(job) {
                0
            } else {
                self.queues.slots_for(job)
            };
            let sizing = (self.config.reserve_block, slots);
            let closed = job.close_batch(sizing, &mut self.uncommitted, self.now);
            // A search ends when its batch is closed, after the changed jobs were requeued.
            self.queues.reposition_job(job, false);
            match job.pending_shards.next_backoff_end() {
                Some(at) => self.timers.set(Timer::Backoff(id), at),
                None => self.timers.cancel(Timer::Backoff(id)),
            }
            if job.may_not_compile() && !self.timers.is_set(Timer::CompileError(id)) {
                self.timers
                    .set(Timer::CompileError(id), self.now.plus(COMPILE_RECHECK_MS));
            }
            if job.needs_review() {
                self.timers
                    .set_if_earlier(Timer::Review(id), self.now.plus(REVIEW_MS));
            }
            if let Some(delta) = closed.delta {
                self.outbox.persist(delta);
            }
            self.outbox
                .contributed(id, closed.contributions, ShardResults::default());
            self.send_dispositions(&closed.verdicts);
        }
    }

    /// Emits `Drained` for draining sessions that have nothing outstanding.
    pub(super) fn emit_drained(&mut self) {
        while let Some(id) = self.draining.pop_first() {
            if self.sessions.get(&id).is_some_and(Session::is_drained) {
                self.outbox.drained(id);
            }
        }
    }
}
