//! Dispatch: matching queued sessions with the shards of queued jobs.
//!
//! Sessions with an idle slot are served first (warm ones, then the oldest), then those that could hold more.
//! Each kind has its own queue, so ten thousand idle workers cost nothing while there is no work, and neither
//! do jobs without work.

use std::collections::BTreeSet;
use std::ops::Bound;

use shared::ids::{JobId, WorkerSessionId};
use shared::limits::MAX_JOBS_PER_LEAF;

use super::Scheduler;
use super::filling::{Filling, capacity, streamed, wanted};
use super::forecast::{rested_at, review_ms};
use super::queues::Queues;
use crate::assignment_batch::{AssignmentBatch, attempt};
use crate::job::Horizon;
use crate::pending_shards::Holder;
use crate::resources::Resources;
use crate::rounds::JobsRound;
use crate::timers::Timer;

/// Divisor of `config.looks` for the cheaper scans: refilling busy workers, and jobs with requirements.
const WANTING_PART: usize = 8;

/// Maximum assignment batches that one worker gets at once.
const MAX_BATCHES: usize = 3;

impl Scheduler {
    /// Assigns available work to the workers that can take it.
    pub(super) fn dispatch(&mut self, new_job: Option<JobId>) {
        if new_job.is_some() {
            self.wake_resting();
            self.next_scan = self
                .next_scan
                .min(rested_at(self.now, self.queues.slots, 0));
        }
        self.reposition_changed();
        if !self.uncommitted.is_too_much(self.now) {
            self.serve_suspects();
            self.serve_idle();
            if let Some(job) = new_job {
                self.preempt_copies(job);
            }
            self.serve_wanting();
        }
        if !self.queues.has_work() && !self.queues.resting.is_empty() {
            self.wake_resting();
            self.reposition_changed();
        }
        self.balance();
    }

    /// Ends all rests, as any change to a session does.
    pub(super) fn wake_resting(&mut self) {
        self.timers.cancel(Timer::Wake);
        for id in &self.queues.resting {
            self.sessions.change(*id);
        }
    }

    pub(super) fn serve_idle(&mut self) {
        self.serve_warm();
        self.serve_suitable();
        self.serve(|queues| &queues.idle, self.config.looks);
    }

    /// Offers jobs with requirements to the idle workers that meet them, however far back in the queue those are.
    fn serve_suitable(&mut self) {
        if self.queues.demanding.is_empty() {
            return;
        }
        let jobs = self.config.looks.div_ceil(WANTING_PART);
        for id in self.demanding_round.look(&self.queues.demanding, jobs) {
            let exclusions = &self.jobs[&id].exclusions;
            let (required, for_checks) = (exclusions.required, exclusions.required_for_checks());
            self.serve_covering(id, for_checks);
            if required != for_checks && required.is_demanding() {
                self.serve_covering(id, required);
            }
        }
    }

    fn serve_covering(&mut self, id: JobId, required: Resources) {
        loop {
            let suitable = self.queues.affinity.idle_by_resources.covering(required);
            let mut is_taken = false;
            for worker in suitable.take(self.config.looks).collect::<Vec<_>>() {
                is_taken |= self.jobs[&id].has_work() && self.serve_session(worker);
            }
            if !is_taken {
                break;
            }
        }
    }

    fn serve_wanting(&mut self) {
        let max_misses = self.config.looks.div_ceil(WANTING_PART);
        self.serve(|queues| &queues.wanting, max_misses);
    }

    /// Serves a queue from the front, each session at most once.
    fn serve(
        &mut self,
        queue: impl Fn(&Queues) -> &BTreeSet<(u64, WorkerSessionId)>,
        max_misses: usize,
    ) {
        let (mut last, mut misses) = (Bound::Unbounded, 0);
        let end = self.queues.stamps;
        while self.queues.has_work() && misses < max_misses {
            let next = queue(&self.queues).range((last, Bound::Unbounded)).next();
            let Some(position) = next.copied().filter(|(stamp, _)| *stamp <= end) else {
                return;
            };
            last = Bound::Excluded(position);
            if self.serve_session(position.1) {
                misses = 0;
            } else if !self.queues.resting.contains(&position.1) {
                misses += 1;
            }
        }
    }

    /// Gives a worker as many batches as it should get. Returns whether it got any.
    pub(super) fn serve_session(&mut self, id: WorkerSessionId) -> bool {
        let mut batches = 0;
        let is_refill = self.sessions.get(&id).is_some_and(|it| !it.is_idle());
        while batches < MAX_BATCHES && self.assign_batch(id, is_refill) {
            batches += 1;
        }
        if let Some(session) = self.sessions.settle(id) {
            self.queues.reposition_session(id, session, true);
        }
        batches > 0
    }

    fn assign_batch(&mut self, id: WorkerSessionId, is_refill: bool) -> bool {
        let (_, serial) = self.nonces.peek();
        let Some(session) = self.sessions.get_mut_unmarked(id) else {
            return false;
        };
        if !session.is_idle() && !session.is_wanting() {
            return false;
        }
        let batch = AssignmentBatch::new(serial, self.now, session.held() == 0);
        let mut filling = Filling::new(batch, session.fill());
        let Queues { jobs, slots, .. } = &self.queues;
        let jobs = jobs.look(&mut session.jobs_round, self.config.looks, *slots);
        let remaining = jobs.iter().map(|it| self.jobs[it].backlog(*slots));
        filling.backlog = remaining.fold(0, u64::saturating_add);
        filling.is_refill = is_refill;
        self.fill_followed_first(id, &jobs, &mut filling);
        if filling.jobs.is_empty() && filling.has_met_ceiling && self.sessions[&id].is_idle() {
            filling.is_leftover = true;
            self.fill_followed_first(id, &jobs, &mut filling);
        }
        if filling.jobs.is_empty() {
            if let Some((until, session)) = filling
                .too_slow_until
                .zip(self.sessions.get_mut_unmarked(id))
            {
                session.is_resting = true;
                self.timers.set_if_earlier(Timer::Wake, until);
            }
            return false;
        }
        self.send(id, filling);
        true
    }

    /// Sends a filled batch as an assignment.
    pub(super) fn send(&mut self, id: WorkerSessionId, filling: Filling) {
        let (nonce, _) = self.nonces.peek();
        self.nonces.advance();
        if let Some(session) = self.sessions.change(id) {
            session.add_batch(nonce, filling.batch, self.now);
            session.is_alone = false;
            session.jobs_round = JobsRound::default();
            for (assignment, capacity) in filling.jobs.iter().zip(filling.capacities) {
                let state = session.jobs.entry(assignment.job).or_default();
                state.capacity = capacity;
                let job = &self.jobs[&assignment.job];
                state.owner = job.owner;
                state.needs_gpu = job.needs_gpu();
                state.environment = job.costly_environment();
            }
        }
        self.watch_leases(id);
        self.outbox.assign(id, nonce, filling.jobs);
    }

    /// Records that a session was given shards of a job.
    pub(super) fn note_assigned(&mut self, id: WorkerSessionId, job_id: JobId) {
        if let Some(job) = self.jobs.change(job_id) {
            job.mark_started();
            job.members.insert(id);
            if job.start.is_costly()
                && let Some(session) = self.sessions.change(id)
            {
                session.primary = Some(job.usage_key());
            }
            self.outbox.job_changed(job_id);
        }
    }

    /// Adds shards of a job to a batch. Returns whether there were any.
    pub(super) fn fill_from(
        &mut self,
        id: WorkerSessionId,
        job_id: JobId,
        filling: &mut Filling,
    ) -> bool {
        let (nonce, _) = self.nonces.peek();
        let (Some(session), Some(job)) = (self.sessions.get(&id), self.jobs.get(&job_id)) else {
            return false;
        };
        let capacity = capacity(session, job, &self.trust);
        let sizing = (self.queues.slots_for(job), self.run_ms(session, job));
        let is_streamed =
            self.model.workload(job.environment).is_transfer_bound() && job.sends_items();
        let (count, capacity) = match is_streamed
            && capacity > session.slots
            && !session.is_idle()
            && filling.is_refill
        {
            true => streamed(session, job, capacity, filling),
            false => (wanted(session, job, capacity, filling, sizing), capacity),
        };
        let mut count = count.min(job.allowance(session, &self.trust));
        if let Some(room) = self.room_below_ceiling(job) {
            let idle = session
                .slots
                .saturating_sub(session.held() + filling.batch.len());
            filling.has_met_ceiling |= room == 0;
            count = count.min(if filling.is_leftover { idle } else { room });
        }
        if count == 0 || filling.jobs.len() == MAX_JOBS_PER_LEAF {
            return false;
        }
        let useful = self.useful_shards(id, job_id, filling.backlog);
        let count = count.min(useful.saturating_sub(filling.batch.len()));
        if count == 0 {
            let horizon = self.jobs[&job_id].horizon;
            let review = |it: Horizon| {
                self.now
                    .plus(review_ms(it.at.since(self.now)))
                    .max(it.valid_until)
            };
            filling.too_slow_until = filling
                .too_slow_until
                .into_iter()
                .chain(horizon.map(review))
                .min();
            return false;
        }
        let (Some(session), Some(job)) = (self.sessions.get(&id), self.jobs.change(job_id)) else {
            return false;
        };
        let holder = |index: u32| Holder {
            session: id,
            attempt: attempt(nonce, index),
        };
        let first = filling.batch.len();
        let positions = first..first + count;
        let issued = job.issue(positions, session.identity(), &self.queues.active, holder);
        if issued.is_empty() {
            return false;
        }
        self.queues.reposition_job(job, true);
        filling.add(job_id, capacity, &issued, self.now);
        filling.uses_gpu |= job.needs_gpu();
        self.note_assigned(id, job_id);
        true
    }
}
