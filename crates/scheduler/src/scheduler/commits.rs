//! Commit outcomes: effects released by a commit, and handling of failed and rejected ones.

use shared::ids::{JobId, WorkerSessionId};
use shared::wire::AttemptRange;

use super::Scheduler;
use crate::assignment_batch::{SlotState, attempt};
use crate::event::Ending;
use crate::ledger::{Consequences, Ledger, Pending, Rejection, Verdict};
use crate::pending_shards::Holder;
use crate::timers::Timer;

impl Scheduler {
    pub(super) fn on_committed(&mut self, id: JobId, seq: u64) {
        let Some(job) = self.jobs.get_mut_unmarked(id) else {
            return;
        };
        let settled = self
            .uncommitted
            .follow(id, &mut job.ledger, |ledger| ledger.committed(seq));
        for pending in settled {
            self.settle(id, pending);
        }
        self.stop_after_hit(id);
    }

    pub(super) fn on_commit_failed(&mut self, id: JobId, seq: u64) {
        let Some(job) = self.jobs.get_mut_unmarked(id) else {
            return;
        };
        if let Some(wait_ms) = job.ledger.failed(seq) {
            self.timers.set(Timer::Retry(id), self.now.plus(wait_ms));
        }
    }

    /// Ends the job with its committed state. Workers may drop their results, as nothing depends on them. If
    /// even the end is rejected, it is retried until an operator repairs the store.
    pub(super) fn on_commit_refused(&mut self, id: JobId, seq: u64, why: &str) {
        let Some(job) = self.jobs.change(id) else {
            return;
        };
        match job.ledger.refused(seq) {
            Rejection::Early => return self.on_commit_failed(id, seq),
            Rejection::Resubmitted => return,
            Rejection::Final => {}
        }
        if job.is_given_up() {
            self.uncommitted
                .follow(id, &mut job.ledger, Ledger::get_stuck);
            self.outbox.job_changed(id);
            return self.on_commit_failed(id, seq);
        }
        let verdicts = job.give_up(why, &mut self.uncommitted);
        self.send_dispositions(&verdicts);
    }

    pub(super) fn persist_again(&mut self, id: JobId) {
        if let Some(job) = self.jobs.get_mut_unmarked(id) {
            for delta in job.ledger.retry() {
                self.outbox.persist(delta);
            }
        }
    }

    fn settle(&mut self, id: JobId, mut pending: Pending) {
        let Some(job) = self.jobs.change(id) else {
            return;
        };
        let is_switched = job.apply(&mut pending, self.now);
        let Consequences {
            verdicts,
            redundant,
            contributions,
            results,
        } = pending.consequences;
        self.outbox.contributed(id, contributions, results);
        if is_switched {
            self.outbox.job_switched(id, pending.delta.is_paused);
        }
        self.send_dispositions(&verdicts);
        for holder in redundant {
            self.withdraw(holder);
        }
        match &pending.delta.end {
            Some(end) => self.end_job(id, end.into()),
            None => self.outbox.job_changed(id),
        }
    }

    /// Sends dispositions to workers. A session that ended meanwhile resends its results when it returns, and
    /// gets them then.
    pub(super) fn send_dispositions(&mut self, verdicts: &[Verdict]) {
        for verdict in verdicts {
            let Some(session) = self.sessions.get_mut_unmarked(verdict.session) else {
                continue;
            };
            let nonce = verdict.range.nonce;
            let Some(mut batch) = session.take_batch(nonce) else {
                continue;
            };
            let state = SlotState::after_disposition(verdict.disposition);
            let told = batch.settle(verdict.range.indices(), state);
            session.put_batch(nonce, batch);
            if session.is_draining {
                self.draining.insert(verdict.session);
            }
            for run in told.into_iter().filter(|_| session.is_connected) {
                let range = AttemptRange {
                    nonce,
                    first: run.start,
                    count: run.end - run.start,
                };
                self.outbox
                    .dispose(verdict.session, range, verdict.disposition);
            }
        }
    }

    /// Revokes an attempt permanently, if its worker still holds it.
    pub(super) fn withdraw(&mut self, holder: Holder) {
        if !self.is_held(holder) {
            return;
        }
        if let Some(session) = self.sessions.change(holder.session) {
            session.set_state(holder.attempt, SlotState::Over);
            self.revoke(holder);
        }
    }

    /// Forgets a job whose end is stored, and revokes its remaining attempts.
    pub(super) fn end_job(&mut self, id: JobId, ending: Ending) {
        let Some(mut job) = self.jobs.remove(id) else {
            return;
        };
        self.dismiss_migrated(job.migrated.take_all());
        for timer in [
            Timer::Retry(id),
            Timer::Reclaim(id),
            Timer::Lent(id),
            Timer::Backoff(id),
            Timer::CompileError(id),
            Timer::Review(id),
        ] {
            self.timers.cancel(timer);
        }
        self.speculating.remove(&id);
        for session in &job.members {
            self.withdraw_job(*session, id);
        }
        self.queues.remove_job(&job);
        self.model.remove_job(job.environment);
        let progress = job.progress(&self.queues.active, 0);
        self.outbox.job_ended(id, progress, ending);
    }

    fn withdraw_job(&mut self, id: WorkerSessionId, job: JobId) {
        let Some(session) = self.sessions.change(id) else {
            return;
        };
        let nonces: Vec<_> = session.batches.keys().copied().collect();
        let mut held = Vec::new();
        for nonce in nonces {
            let Some(mut batch) = session.take_batch(nonce) else {
                continue;
            };
            for index in batch.segments_of(job).into_iter().flatten() {
                match batch.slot(index).map(|slot| slot.state) {
                    Some(SlotState::Held { .. }) => held.push(attempt(nonce, index)),
                    Some(SlotState::Taken | SlotState::Late) => {}
                    Some(SlotState::Received | SlotState::Disposed | SlotState::Over) | None => {
                        continue;
                    }
                }
                batch.set(index, SlotState::Over);
            }
            session.put_batch(nonce, batch);
        }
        session.remove_job(job);
        for attempt in held {
            self.revoke(Holder {
                session: id,
                attempt,
            });
        }
    }
}
