//! Speculative execution: a straggling shard gets one extra attempt.
//!
//! This happens only when the job has no shard left to start, only on otherwise idle workers, and on a small
//! share of all slots. The first result wins (Dean and Ghemawat, "MapReduce", 2004, section 3.6: backup
//! tasks).

use std::cmp::Reverse;

use shared::ids::{JobId, SessionId};
use shared::limits::BATCH_TARGET_MS;
use shared::time::Millis;

use super::Scheduler;
use super::filling::{Filling, capacity};
use crate::assignment_batch::{AssignmentBatch, attempt};
use crate::job::Job;
use crate::pending_shards::Holder;
use crate::session::Session;
use crate::timers::{Timer, Timers};

/// Interval between checks for stragglers, in milliseconds.
const CHECK_MS: u64 = BATCH_TARGET_MS;

/// At most one slot in this many runs a speculative attempt.
const SPECULATIVE_PART: u64 = 10;

/// A running shard, with a lower bound on its run time.
#[derive(Debug, Clone, Copy)]
struct Straggler {
    shard: u64,
    is_tracked: bool,
    holder: Holder,
    run_ms: u64,
}

/// Sets the straggler timer if the job has reached its tail.
pub(super) fn expect_stragglers(job: &Job, timers: &mut Timers, now: Millis) {
    let timer = Timer::Speculate(job.id);
    if job.straggler_ms().is_some() && !timers.is_set(timer) {
        timers.set(timer, now.plus(CHECK_MS));
    }
}

impl Scheduler {
    /// Copies a job's stragglers to idle workers, and sets the next check. Timed-out copies are revoked
    /// first, which frees slots for other jobs too; their shards get a new copy next time.
    pub(super) fn speculate(&mut self, id: JobId) {
        self.reposition_changed();
        if let Some(job) = self.jobs.get(&id) {
            expect_stragglers(job, &mut self.timers, self.now);
        }
        if self.uncommitted.is_too_much(self.now) || self.queues.idle.is_empty() {
            return;
        }
        let stragglers = self.stragglers(id);
        self.take_overdue_copies(id);
        let Some(job) = self.jobs.get_mut_unmarked(id) else {
            return;
        };
        let idle = job.idle_round.look(&self.queues.idle, self.config.looks);
        for straggler in stragglers {
            if self.has_speculated_enough() {
                return;
            }
            if let Some(taker) = self.taker_for(id, straggler, &idle) {
                self.double(id, straggler, taker);
            }
        }
    }

    fn take_overdue_copies(&mut self, id: JobId) {
        let Some(job) = self.jobs.get(&id) else {
            return;
        };
        let overdue = job.straggler_ms().map(|ms| {
            let mut copies = job.pending_shards.overdue_copies(ms, self.now);
            copies.retain(|it| !self.is_advancing(*it, ms));
            copies
        });
        for holder in overdue.unwrap_or_default() {
            self.take_from_late(holder);
        }
        self.reposition_changed();
    }

    fn has_speculated_enough(&self) -> bool {
        let jobs = self.speculating.iter().filter_map(|id| self.jobs.get(id));
        let extra: u64 = jobs.map(|job| job.pending_shards.doubled()).sum();
        // There is always one slot, because small clusters need speculation most.
        extra >= (self.queues.slots / SPECULATIVE_PART).max(1)
    }

    /// Returns the stragglers that may get a copy: those with the fewest copies first, then the slowest.
    fn stragglers(&self, id: JobId) -> Vec<Straggler> {
        let Some(job) = self.jobs.get(&id) else {
            return Vec::new();
        };
        let Some(limit_ms) = job.straggler_ms() else {
            return Vec::new();
        };
        let members = job.members.iter().filter_map(|member| {
            let session = self.sessions.get(member)?;
            (session.shares.get(&id)?.held > 0).then_some((*member, session))
        });
        let mut found: Vec<Straggler> = members
            .flat_map(|(member, session)| self.running_of(id, member, session))
            .filter(|it| {
                it.run_ms > limit_ms
                    && !self.is_advancing(it.holder, limit_ms)
                    && job.pending_shards.may_double(it.shard, it.is_tracked)
            })
            .collect();
        found.sort_by_key(|it| (job.pending_shards.copies_of(it.shard), Reverse(it.run_ms)));
        found
    }

    /// Returns the shards of a job that a worker is running.
    fn running_of(&self, job: JobId, id: SessionId, session: &Session) -> Vec<Straggler> {
        let runs = self.timed_runs(session).into_iter();
        let of_job = runs.filter(|run| run.job == job).map(|run| Straggler {
            shard: run.slot.shard,
            is_tracked: run.slot.is_tracked,
            holder: Holder {
                session: id,
                attempt: run.attempt,
            },
            run_ms: run.run_ms,
        });
        of_job.collect()
    }

    /// Picks a worker from `idle` to run a copy of the straggler, preferably one that has not tried it. A suspect shard
    /// needs a free worker. Warm workers come first, and a cold one only once the shard has run for longer than a start
    /// takes.
    fn taker_for(
        &self,
        id: JobId,
        straggler: Straggler,
        idle: &[(u64, SessionId)],
    ) -> Option<SessionId> {
        let Straggler { shard, holder, .. } = straggler;
        let job = self.jobs.get(&id)?;
        let mut tried = job.pending_shards.tried(shard).to_vec();
        tried.push(self.sessions.get(&holder.session)?.worker.clone());
        let candidates = job.candidates(&self.queues.active);
        let is_suspect = job.pending_shards.is_suspect(shard);
        let is_fit = |session: &Session| {
            session.is_idle()
                && (!is_suspect || (session.is_free() && self.may_reserve()))
                && !job.excludes(session)
                && job
                    .pending_shards
                    .may_get(shard, session.identity(), &tried, candidates)
        };
        let others = idle
            .iter()
            .map(|(_, id)| *id)
            .filter(|id| *id != holder.session);
        others
            .filter_map(|id| Some((id, self.sessions.get(&id)?)))
            .filter(|(_, session)| is_fit(session))
            .filter(|(_, it)| !job.needs_start_on(it) || job.start.ms() < straggler.run_ms)
            .min_by_key(|(_, session)| job.needs_start_on(session))
            .map(|(id, _)| id)
    }

    fn double(&mut self, id: JobId, straggler: Straggler, taker: SessionId) {
        let Straggler { shard, holder, .. } = straggler;
        let (nonce, serial) = self.nonces.peek();
        let (Some(job), Some(first)) = (self.jobs.change(id), self.sessions.change(holder.session))
        else {
            return;
        };
        if let Some(batch) = first.batches.get_mut(&holder.attempt.nonce) {
            batch.track(holder.attempt.index);
        }
        let late = first.worker.clone();
        let second = Holder {
            session: taker,
            attempt: attempt(nonce, 0),
        };
        let Some(session) = self.sessions.get(&taker) else {
            return;
        };
        let is_suspect = job.pending_shards.is_suspect(shard);
        let issued = job
            .pending_shards
            .double(shard, holder, second, &session.worker, self.now);
        job.pending_shards.note_late_device(shard, &late);
        self.speculating.insert(id);
        let capacity = capacity(session, job, &self.trust);
        let mut filling = Filling::new(
            AssignmentBatch::new(serial, self.now, false),
            session.fill(),
        );
        filling.add(id, capacity, &[issued], self.now);
        self.note_assigned(taker, id);
        self.send(taker, filling);
        if let Some(session) = self.sessions.settle(taker) {
            session.is_alone = is_suspect;
            self.queues.reposition_session(taker, session, true);
        }
    }
}
