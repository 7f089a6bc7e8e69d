//! Dispatch: matching queued sessions with the shards of queued jobs.
//!
//! Sessions with an idle slot are served first (warm ones, then the oldest), then those that could hold more.
//! Each kind has its own queue, so ten thousand idle workers cost nothing while there is no work, and neither
//! do jobs without work.

use std::collections::BTreeSet;
use std::ops::Bound;

use shared::ids::{JobId, WorkerSessionId};

use super::Scheduler;
use super::filling::{Ceilings, Filling};
use super::forecast::rested_at;
use super::queues::Queues;
use crate::resources::Resources;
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
        self.mark_served(id);
        batches > 0
    }

    fn assign_batch(&mut self, id: WorkerSessionId, is_refill: bool) -> bool {
        let session = self.sessions.get_mut_unmarked(id);
        let Some(session) = session.filter(|it| it.is_idle() || it.is_wanting()) else {
            return false;
        };
        let Queues { jobs, slots, .. } = &self.queues;
        let jobs = jobs.look(&mut session.jobs_round, self.config.looks, *slots);
        let remaining = jobs.iter().map(|it| self.jobs[it].backlog(*slots));
        let mut filling = Filling {
            draft: self.draft(id),
            backlog: remaining.fold(0, u64::saturating_add),
            is_refill,
            ceilings: self.ceilings_on(&self.sessions[&id], &jobs),
            too_slow_until: None,
        };
        #[cfg(test)]
        let selected = self.selected_jobs(&jobs, &filling);
        self.fill_followed_first(&jobs, &mut filling);
        let stays_idle = filling.draft.jobs.is_empty() && self.sessions[&id].is_idle();
        if stays_idle && filling.ceilings == Ceilings::Enforced {
            filling.ceilings = Ceilings::IdleSlots;
            self.fill_followed_first(&jobs, &mut filling);
        }
        #[cfg(test)]
        self.check_offer(&selected, &filling);
        if !filling.draft.jobs.is_empty() {
            self.send(filling.draft);
            return true;
        }
        if let Some(until) = filling.too_slow_until
            && let Some(session) = self.sessions.get_mut_unmarked(id)
        {
            session.is_resting = true;
            self.timers.set_if_earlier(Timer::Wake, until);
        }
        false
    }
}
