//! Renews and expires the leases under which workers hold shard attempts, and revokes attempts. A revocation may or may
//! not count as a failure.
//!
//! If an attempt was taken from a disconnected worker, the worker gets it back when it reconnects and still has it.
//! That no longer applies once the worker has been told to stop the attempt: a heartbeat that still lists the attempt
//! was sent before the worker received that message.

use std::collections::BTreeSet;

use shared::ids::{AttemptId, JobId, WorkerId, WorkerSessionId};
use shared::limits::{LEASE_MS, MAX_ATTEMPTS_PER_LEAF};
use shared::wire::{AttemptRange, Held, Rejected, RejectionReason, Stage};

use super::Scheduler;
use crate::assignment_batch::{Second, Slot, SlotState, attempt, has_begun};
use crate::job::Job;
use crate::pending_shards::{Claim, Holder};
use crate::session::Run;
use crate::timers::Timer;

/// Maximum attempts processed per message, which bounds its cost; the rest are ignored. Far more than a worker can
/// hold.
const MAX_LISTED: usize = 1 << 16;

impl Scheduler {
    pub(super) fn on_beat(&mut self, id: WorkerSessionId, held: &[Held]) {
        let Some(session) = self.sessions.change(id) else {
            return;
        };
        session.unproved.note_beat();
        self.renew(id, held);
        self.revoke_unknown(id, held);
        self.take_late(id);
    }

    pub(super) fn on_sending(&mut self, id: WorkerSessionId) {
        let queued = |holder: Holder| Held {
            range: AttemptRange::one(holder.attempt),
            // This stage leaves an attempt's start as it is.
            stage: Stage::Queued,
        };
        let held = Vec::from_iter(self.held_by(id).into_iter().map(queued));
        self.renew(id, &held);
    }

    /// Revokes attempts that are far past their job's time limit. The worker sends heartbeats but no result;
    /// the shard is not blamed, and a late result may still count.
    fn take_late(&mut self, id: WorkerSessionId) {
        let Some(session) = self
            .sessions
            .get(&id)
            .filter(|_| !self.is_deferring_timeouts())
        else {
            return;
        };
        let late_ms = |job: &JobId| self.jobs.get(job).and_then(Job::late_ms);
        let mut held = session.jobs.iter().filter(|(_, state)| state.held > 0);
        if !held.any(|(job, _)| late_ms(job).is_some()) {
            return;
        }
        let is_late = |run: &Run| late_ms(&run.job).is_some_and(|late_ms| run.run_ms > late_ms);
        let mut runs = self.timed_runs(session);
        runs.retain(is_late);
        let device = session.device;
        for Run {
            attempt, job, slot, ..
        } in runs
        {
            if let Some(job) = self.jobs.change(job) {
                job.pending_shards.note_missed_opinion(slot.shard, device);
            }
            let session = id;
            self.take_from_late(Holder { session, attempt });
        }
    }

    /// Revokes an attempt that took too long. The retry prefers other workers.
    pub(super) fn take_from_late(&mut self, holder: Holder) {
        if let Some((job, shard)) = self.release(holder, SlotState::Late)
            && let Some(job) = self.jobs.change(job)
            && let Some(session) = self.sessions.get(&holder.session)
        {
            job.pending_shards
                .take_from_late(shard, holder, &session.worker);
        }
        self.revoke(holder);
    }

    /// Renews the leases of the listed attempts. Listed attempts that were revoked are restored or revoked again.
    pub(super) fn renew(&mut self, id: WorkerSessionId, held: &[Held]) {
        let lease = self.now.plus(LEASE_MS);
        let Some(session) = self.sessions.change(id) else {
            return;
        };
        let mut others = Vec::new();
        let mut budget = MAX_LISTED;
        for entry in held {
            let nonce = entry.range.nonce;
            let Some(batch) = session.batches.get_mut(&nonce) else {
                continue;
            };
            for index in entry.range.indices().take(budget.min(batch.len() as usize)) {
                budget -= 1;
                match batch.slot(index).map(|slot| slot.state) {
                    Some(SlotState::Held { running_since }) => {
                        let begun = has_begun(entry.stage).then(|| Second::after(self.now));
                        let running_since = running_since.or(begun);
                        batch.set(index, SlotState::Held { running_since });
                        batch.renew(index, lease);
                    }
                    Some(
                        SlotState::Taken | SlotState::Late | SlotState::Over | SlotState::Disposed,
                    ) => {
                        others.push((attempt(nonce, index), entry.stage));
                    }
                    Some(SlotState::Received) | None => {}
                }
            }
        }
        session.note_reported_starts(self.now);
        if others.iter().any(|(_, stage)| has_begun(*stage)) {
            let worker = session.worker.clone();
            self.forgive(&worker);
        }
        for (attempt, stage) in others {
            let holder = Holder {
                session: id,
                attempt,
            };
            self.return_attempt(holder, stage, 0);
        }
    }

    /// Revokes listed attempts of batches that are finished or were never given to this worker.
    pub(super) fn revoke_unknown(&mut self, id: WorkerSessionId, held: &[Held]) {
        let Some(session) = self.sessions.get(&id).filter(|it| it.is_connected) else {
            return;
        };
        for Held { range, stage } in held {
            let nonce = range.nonce;
            let is_known = session.batches.contains_key(&nonce)
                || session.unproved.batches.contains_key(&nonce);
            if !is_known && *stage != Stage::Finished {
                let count = range.count.min(MAX_ATTEMPTS_PER_LEAF as u32);
                self.outbox.revoke(id, AttemptRange { count, ..*range });
            }
        }
    }

    /// Backs a worker off after too many consecutive refusals.
    pub(super) fn count_rejection(&mut self, id: WorkerSessionId, is_behind_slow: bool) {
        if let Some(session) = self.sessions.change(id)
            && let Some(pause_ms) = session.note_rejection(is_behind_slow)
        {
            session.is_paused = true;
            self.timers.set(Timer::Pause(id), self.now.plus(pause_ms));
        }
    }

    pub(super) fn on_refused(&mut self, id: WorkerSessionId, rejections: &[Rejected]) {
        // A job that is refused for its data is not offered again, so no backoff is needed.
        if rejections
            .iter()
            .any(|it| it.reason != RejectionReason::DataLimit)
        {
            let has_waited = |it: &Rejected| it.reason == RejectionReason::ExpiredInQueue;
            self.count_rejection(id, rejections.iter().all(has_waited));
        }
        let mut budget = MAX_LISTED;
        for rejection in rejections {
            let Some(range) = rejection.range else {
                continue;
            };
            let most = budget.min(MAX_ATTEMPTS_PER_LEAF);
            for attempt in range.attempts().take(most) {
                budget -= 1;
                self.give_back(id, attempt, rejection.reason);
            }
        }
    }

    fn give_back(&mut self, id: WorkerSessionId, attempt: AttemptId, reason: RejectionReason) {
        let holder = Holder {
            session: id,
            attempt,
        };
        if !self.is_held(holder) {
            if let Some((job, slot)) = self.find(holder)
                && let Some(job) = self.jobs.get_mut_unmarked(job)
            {
                job.migrated.forget(slot.shard, holder);
            }
            return;
        }
        if matches!(
            reason,
            RejectionReason::JobRefused | RejectionReason::DataLimit
        ) && let Some(session) = self.sessions.get(&id)
            && let Some(batch) = session.batches.get(&attempt.nonce)
            && let Some((job, _)) = batch.segment(attempt.index)
            && let Some(job) = self.jobs.change(job)
        {
            if reason == RejectionReason::DataLimit {
                job.exclusions.set_lacks_data(&session.worker, true);
            } else {
                job.refused_by(&session.worker);
            }
        }
        self.take_back(holder);
    }

    /// Revokes attempts whose leases have expired.
    pub(super) fn expire_leases(&mut self, id: WorkerSessionId) {
        let Some(session) = self.sessions.get(&id) else {
            return;
        };
        let mut expired = Vec::new();
        let mut next = None;
        for (nonce, batch) in &session.batches {
            for (index, slot) in batch.slots().filter(|(_, slot)| slot.is_held()) {
                if slot.lease <= self.now {
                    expired.push(attempt(*nonce, index));
                } else {
                    next = Some(next.map_or(slot.lease, |at| slot.lease.min(at)));
                }
            }
        }
        if let Some(at) = next {
            self.timers.set(Timer::Lease(id), at);
        }
        if expired.is_empty() {
            return;
        }
        let running = session.running();
        for attempt in expired {
            let holder = Holder {
                session: id,
                attempt,
            };
            self.take_from_lost(holder, running.contains(&attempt));
            self.revoke(holder);
        }
    }

    /// Starts the lease timer of a session that holds attempts.
    pub(super) fn watch_leases(&mut self, id: WorkerSessionId) {
        if !self.timers.is_set(Timer::Lease(id)) {
            self.timers.set(Timer::Lease(id), self.now.plus(LEASE_MS));
        }
    }

    /// Requeues a held attempt's shard without blame. The attempt's result still counts if it arrives first.
    pub(super) fn take_back(&mut self, holder: Holder) {
        if let Some((job, shard)) = self.release(holder, SlotState::Taken)
            && let Some(job) = self.jobs.change(job)
        {
            job.pending_shards.take_back(shard, holder);
        }
    }

    /// Like `take_back` for a lost worker. The shard is blamed if it `was_running` and the attempt stored no
    /// checkpoint.
    pub(super) fn take_from_lost(&mut self, holder: Holder, was_running: bool) {
        if !was_running || self.has_checkpoint(holder) {
            return self.take_back(holder);
        }
        if let Some((job, shard)) = self.release(holder, SlotState::Taken)
            && let Some(job) = self.jobs.change(job)
            && let Some(session) = self.sessions.get(&holder.session)
        {
            job.lose(shard, holder, (session, &self.queues.active), self.now);
        }
    }

    /// Clears the blame on all shards for the loss of `worker`, which has come back.
    pub(super) fn forgive(&mut self, worker: &WorkerId) {
        let blame = |(id, job): (&JobId, &Job)| job.pending_shards.blames(worker).then_some(*id);
        let blaming: Vec<JobId> = self.jobs.iter().filter_map(blame).collect();
        for id in blaming {
            if let Some(job) = self.jobs.change(id) {
                job.pending_shards.forgive(worker);
            }
        }
    }

    /// Moves a held attempt to `state` and tracks its shard. Returns the job and shard, for the caller to requeue.
    fn release(&mut self, holder: Holder, state: SlotState) -> Option<(JobId, u64)> {
        let Holder {
            session: id,
            attempt,
        } = holder;
        let session = self.sessions.change(id)?;
        let batch = session.batches.get_mut(&attempt.nonce)?;
        let slot = batch.slot(attempt.index).filter(Slot::is_held)?;
        let (job, _) = batch.segment(attempt.index)?;
        batch.track(attempt.index);
        if let Some(state) = session.jobs.get_mut(&job) {
            state.unproductive_since.get_or_insert(batch.sent);
        }
        session.set_state(attempt, state);
        if let Some(job) = self.jobs.change(job) {
            job.pending_shards
                .track(slot.shard, slot.is_tracked, holder);
            self.outbox.job_changed(job.id);
        }
        Some((job, slot.shard))
    }

    /// Decides whether a returning worker may keep an attempt that the scheduler has revoked or has no record of.
    /// `number` says which try of the shard it is, according to the worker's signed assignment.
    ///
    /// The worker keeps the attempt if it has already started it, or if no other worker has the shard. Other workers
    /// then lose the shard unless they are already running it. A worker that is draining (about to leave) keeps only
    /// attempts that it has started. If the attempt has finished, the scheduler waits for its result, and tells the
    /// worker whether it counted.
    pub(super) fn return_attempt(&mut self, holder: Holder, stage: Stage, number: u32) {
        let is_draining = self
            .sessions
            .get(&holder.session)
            .is_some_and(|session| session.is_draining);
        if is_draining && !has_begun(stage) {
            return self.refuse_return(holder);
        }
        if !self.take_again(holder, stage, number) && !self.await_shard(holder, stage, number) {
            self.discard_unneeded(holder, stage);
        }
    }

    /// Restores the attempt if its shard is available on this node. Returns whether it is.
    pub(super) fn take_again(&mut self, holder: Holder, stage: Stage, number: u32) -> bool {
        match self.claim(holder, number) {
            Claim::Closed => return false,
            Claim::Free => self.hold(holder, stage),
            Claim::With(_) if !has_begun(stage) => self.revoke(holder),
            Claim::With(others) => {
                self.hold(holder, stage);
                for other in others {
                    if other.session == holder.session || !self.is_running(other) {
                        self.take_back(other);
                        self.revoke(other);
                    }
                }
            }
        }
        true
    }

    /// Handles an attempt that is no longer needed: a finished one awaits its disposition, others are revoked.
    pub(super) fn discard_unneeded(&mut self, holder: Holder, stage: Stage) {
        match stage {
            Stage::Finished => self.expect_result(holder),
            Stage::Queued | Stage::Running => self.refuse_return(holder),
        }
    }

    /// Keeps a finished attempt so that its result gets a disposition. If the job has ended, the attempt is dropped,
    /// because the result may never arrive.
    fn expect_result(&mut self, holder: Holder) {
        let is_over = self
            .find(holder)
            .is_none_or(|(job, _)| !self.jobs.contains_key(&job));
        if is_over {
            self.forget_attempt(holder);
        }
    }

    pub(super) fn refuse_return(&mut self, holder: Holder) {
        if let Some(session) = self.sessions.change(holder.session) {
            session.give_up(holder.attempt);
        }
        self.revoke(holder);
    }

    fn claim(&mut self, holder: Holder, number: u32) -> Claim {
        let found = self.find(holder).and_then(|(job, slot)| {
            let job = self.jobs.change(job)?;
            (slot.state == SlotState::Taken && !job.is_ending()).then(|| {
                if job.is_multi_node() {
                    job.pending_shards.withhold(slot.shard);
                }
                job.pending_shards.claim(slot.shard, number)
            })
        });
        found.unwrap_or(Claim::Closed)
    }

    fn hold(&mut self, holder: Holder, stage: Stage) {
        let Holder {
            session: id,
            attempt,
        } = holder;
        let Some((job_id, slot)) = self.find(holder) else {
            return;
        };
        if let (Some(session), Some(job)) = (self.sessions.change(id), self.jobs.change(job_id)) {
            job.pending_shards.hold(slot.shard, holder);
            job.mark_started();
            job.members.insert(id);
            let running_since = has_begun(stage).then(|| Second::after(self.now));
            session.set_state(attempt, SlotState::Held { running_since });
            if let Some(batch) = session.batches.get_mut(&attempt.nonce) {
                batch.renew(attempt.index, self.now.plus(LEASE_MS));
            }
            self.outbox.job_changed(job_id);
            self.watch_leases(id);
        }
    }

    /// Tells the worker to stop an attempt.
    pub(super) fn revoke(&mut self, holder: Holder) {
        let state = self.find(holder).map(|(_, slot)| slot.state);
        let session = self.sessions.get_mut_unmarked(holder.session);
        if let Some(session) = session.filter(|session| session.is_connected) {
            if state == Some(SlotState::Taken) {
                session.set_state(holder.attempt, SlotState::Late);
            }
            let range = AttemptRange::one(holder.attempt);
            self.outbox.revoke(holder.session, range);
        }
    }

    pub(super) fn is_held(&self, holder: Holder) -> bool {
        self.find(holder).is_some_and(|(_, slot)| slot.is_held())
    }

    fn is_running(&self, holder: Holder) -> bool {
        let session = self.sessions.get(&holder.session);
        session.is_some_and(|session| session.running().contains(&holder.attempt))
    }

    pub(super) fn find(&self, holder: Holder) -> Option<(JobId, Slot)> {
        let batch = self
            .sessions
            .get(&holder.session)?
            .batches
            .get(&holder.attempt.nonce)?;
        let (job, _) = batch.segment(holder.attempt.index)?;
        Some((job, batch.slot(holder.attempt.index)?))
    }

    /// Requeues attempts that a worker does not list: it returned them, and the message was lost with the
    /// connection.
    pub(super) fn take_back_unlisted(&mut self, id: WorkerSessionId, held: &[Held]) {
        let Some(session) = self.sessions.get(&id) else {
            return;
        };
        let mut missing: BTreeSet<AttemptId> = session
            .batches
            .iter()
            .flat_map(|(nonce, batch)| {
                batch
                    .slots()
                    .filter(|(_, slot)| slot.is_held())
                    .map(|(index, _)| attempt(*nonce, index))
            })
            .collect();
        for entry in held {
            let range = entry.range;
            let first = attempt(range.nonce, range.indices().start);
            let end = attempt(range.nonce, range.indices().end);
            let listed: Vec<AttemptId> = missing.range(first..end).copied().collect();
            for attempt in listed {
                missing.remove(&attempt);
            }
        }
        for attempt in missing {
            let holder = Holder {
                session: id,
                attempt,
            };
            self.take_back(holder);
        }
    }
}
