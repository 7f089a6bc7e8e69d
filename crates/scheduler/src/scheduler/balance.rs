//! Work stealing: idle workers take over attempts that are queued at other workers.
//!
//! Near the end of a job, or when a worker joins late, some workers are idle while others hold attempts that
//! they will not start soon. Those are revoked and reassigned. If the first worker has started one meanwhile,
//! the first result wins.

use std::cmp::Reverse;

use shared::ids::{JobId, SessionId};
use shared::limits::BATCH_TARGET_MS;

use super::Scheduler;
use crate::assignment_batch::attempt;
use crate::job::Job;
use crate::pending_shards::Holder;
use crate::session::Session;
use crate::timers::Timer;

/// Attempts that would start within this time are not stolen, in milliseconds.
const MIN_STEAL_WAIT_MS: u64 = BATCH_TARGET_MS;

/// A worker's speed estimate is out of date once no result has come for this many batch durations. That happens when
/// slow shards follow fast ones.
const OVERDUE_BATCHES: u64 = 3;

/// Maximum backlogged workers examined per step, and idle workers for each of them.
const MAX_LOOKED_AT: usize = 8;

impl Scheduler {
    /// Moves queued work to workers that got nothing in this step, and sets a timer while both exist.
    pub(super) fn balance(&mut self) {
        let queues = &self.queues;
        let is_moving = !queues.idle.is_empty() && !queues.backlog.is_empty();
        if is_moving && !self.is_balanced && !self.uncommitted.is_too_much(self.now) {
            self.relieve_some();
        }
        let queues = &self.queues;
        let is_waiting = !queues.idle.is_empty() && (queues.has_work() || is_moving);
        let is_suspecting = !queues.suspected.is_empty() && !queues.free.is_empty();
        if !is_waiting && !is_suspecting {
            self.timers.cancel(Timer::Balance);
            self.is_balanced = false;
        } else if !self.timers.is_set(Timer::Balance) {
            self.timers
                .set(Timer::Balance, self.now.plus(MIN_STEAL_WAIT_MS));
        }
    }

    /// Steals from the workers with the longest backlog first.
    fn relieve_some(&mut self) {
        let loaded = self
            .loaded_round
            .look_back(&self.queues.backlog, MAX_LOOKED_AT);
        let mut has_moved = false;
        for (_, id) in loaded {
            has_moved |= self.relieve(id);
        }
        self.is_balanced = !has_moved;
        if has_moved {
            self.loaded_round.restart();
        }
    }

    /// Moves part of a worker's backlog to idle workers. Returns whether anything moved.
    fn relieve(&mut self, id: SessionId) -> bool {
        let Some(giver) = self.sessions.get_mut_unmarked(id) else {
            return false;
        };
        let idle = giver.takers_round.look(&self.queues.idle, MAX_LOOKED_AT);
        let Some(giver) = self.sessions.get(&id) else {
            return false;
        };
        let silent_ms = self.now.since(giver.busy_since);
        let is_overdue = silent_ms >= OVERDUE_BATCHES * giver.latency.target_us() / 1000;
        let waits_ms = match giver.queue_us() {
            Some(us) if !is_overdue => us / 1000,
            Some(_) | None => silent_ms,
        };
        if waits_ms < MIN_STEAL_WAIT_MS {
            return false;
        }
        // An estimate that has already been exceeded must not keep cold workers away for ever.
        let waits_ms = waits_ms.max(silent_ms);
        let takers: Vec<&Session> = idle
            .iter()
            .filter_map(|(_, idle)| self.sessions.get(idle))
            .collect();
        let free: u32 = takers.iter().map(|it| it.slots - it.busy_slots()).sum();
        let queued = giver.queued();
        let count = queued.min(free.max(queued.div_ceil(2)));
        let moved = self.last_queued(id, giver, &takers, count as usize, waits_ms);
        for holder in &moved {
            self.take_back(*holder);
            self.revoke(*holder);
        }
        self.reposition_changed();
        self.serve_idle();
        !moved.is_empty()
    }

    /// Returns up to `count` queued attempts of `giver`, newest first, that one of `takers` may run. Attempts that were
    /// only just sent are left out.
    fn last_queued(
        &self,
        id: SessionId,
        giver: &Session,
        takers: &[&Session],
        count: usize,
        waits_ms: u64,
    ) -> Vec<Holder> {
        let mut batches: Vec<_> = giver.batches.iter().collect();
        batches.sort_unstable_by_key(|(_, batch)| Reverse(batch.serial));
        batches
            .into_iter()
            .flat_map(|(nonce, batch)| batch.slots().rev().map(move |slot| (nonce, batch, slot)))
            .filter(|(_, _, (_, slot))| slot.is_held())
            .take(giver.queued() as usize)
            .filter(|(_, batch, (index, slot))| {
                slot.running_since().is_none()
                    && self.now.since(batch.sent) >= MIN_STEAL_WAIT_MS
                    && batch.segment(*index).is_some_and(|(job, _)| {
                        self.may_any_take(takers, job, slot.shard, waits_ms)
                    })
            })
            .take(count)
            .map(|(nonce, _, (index, _))| Holder {
                session: id,
                attempt: attempt(*nonce, index),
            })
            .collect()
    }

    /// Whether one of `takers` may run a shard that another worker holds, and could start it within `waits_ms`.
    fn may_any_take(&self, takers: &[&Session], job: JobId, shard: u64, waits_ms: u64) -> bool {
        self.jobs.get(&job).is_some_and(|job| {
            let is_sooner = |taker: &Session| {
                let is_deferred = self.queues.affinity.defers(&taker.status, job.environment);
                !job.needs_start_on(taker) || (job.start.ms() < waits_ms && !is_deferred)
            };
            takers
                .iter()
                .any(|it| is_sooner(it) && self.may_take(it, job, shard))
        })
    }

    /// Whether `taker` may run a shard that another worker holds.
    pub(super) fn may_take(&self, taker: &Session, job: &Job, shard: u64) -> bool {
        let candidates = job.candidates(&self.queues.active);
        !job.excludes(taker)
            && !job.pending_shards.was_tried_by(shard, &taker.worker)
            && job.allowance(taker, &self.trust) > 0
            && job
                .pending_shards
                .may_get(shard, taker.identity(), &[], candidates)
    }
}
