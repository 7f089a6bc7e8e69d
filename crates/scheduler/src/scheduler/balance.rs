//! Work stealing and speculative execution: an idle slot takes the shard that is forecast to finish last, if it would
//! finish it sooner (LATE: Zaharia et al., OSDI 2008).
//!
//! A shard that has not started moves. One that runs is copied, and the first result wins.

use std::collections::{BTreeMap, BTreeSet};

use shared::ids::WorkerSessionId;
use shared::limits::{BATCH_TARGET_MS, MAX_BATCHED_SHARD_MS};

use super::Scheduler;
use super::forecast::{FreeSlots, MARGIN, MARGIN_MS, Outlook, Phase, rested_at, review_ms};
use crate::job::Job;
use crate::pending_shards::{Holder, Takeover};
use crate::timers::Timer;

/// Workers, and attempts, that one scan examines for each of `config.looks`.
const WORKERS_PER_LOOK: usize = 16;
const ATTEMPTS_PER_LOOK: usize = 128;

/// A running shard is duplicated on another worker only if that is predicted to save this many milliseconds, in
/// addition to the relative margin `Workload::copy_margin`.
const COPY_MARGIN_MS: f64 = 50.0;

/// On a worker that has kept pace so far, an overdue shard is probably just long. One slot in this many may copy those.
const SLOTS_PER_GUESS: u64 = 32;

/// An idle worker, and the shards that it takes over in this scan. They are of one job.
struct Taker {
    id: WorkerSessionId,
    free: FreeSlots,
    shards: Vec<(Holder, Outlook, Takeover)>,
}

/// A taker's terms for the shards of one job, in milliseconds.
#[derive(Debug, Clone, Copy)]
struct Offer {
    taker: usize,
    /// The number of shards that it may take in all.
    most: u32,
    ready_ms: f64,
    run_ms: f64,
    /// When its next shard would finish, with a margin if it has no result of the job yet.
    rank_ms: f64,
}

/// The state of one job during a scan.
struct JobScan {
    /// The takers that may still get a shard, quickest last.
    offers: Vec<Offer>,
    /// The number of overdue shards that may still be copied from workers that have results of the job.
    guesses: u64,
}

impl Scheduler {
    /// Scans for shards to take over, and sets a timer while workers are idle beside work.
    pub(super) fn balance(&mut self) {
        let queues = &self.queues;
        let is_uneven = !queues.idle.is_empty() && !queues.busy.is_empty();
        let is_waiting = !queues.idle.is_empty() && queues.has_work();
        let is_suspecting = !queues.suspected.is_empty() && !queues.free.is_empty();
        let may_scan = is_uneven && !self.uncommitted.is_too_much(self.now);
        if may_scan && !self.is_balanced {
            let mut due = self.next_scan;
            if self.now >= due {
                due = self.now.plus(review_ms(self.scan())).max(self.next_scan);
                self.is_balanced = true;
            }
            self.timers.set_if_earlier(Timer::Balance, due);
        }
        if is_waiting || is_suspecting || (!may_scan && (is_uneven || !self.speculating.is_empty()))
        {
            self.timers
                .set_if_earlier(Timer::Balance, self.now.plus(BATCH_TARGET_MS));
        } else if !is_uneven {
            self.timers.cancel(Timer::Balance);
        }
    }

    /// Returns the total time of the shortest attempt, in milliseconds.
    fn scan(&mut self) -> u64 {
        let mut outlooks = self.latest_first();
        let most = WORKERS_PER_LOOK * self.config.looks.min(outlooks.len());
        let idle = self.idle_round.look(&self.queues.idle, most);
        let cost = (outlooks.len() + idle.len()) as u64;
        let takers = idle.into_iter().map(|(_, id)| Taker {
            id,
            free: self.forecast(&self.sessions[&id], drop),
            shards: Vec::new(),
        });
        let mut takers: Vec<Taker> = takers.collect();
        let waiting = outlooks.iter().filter(|(_, it)| it.phase == Phase::Waiting);
        let waiting: BTreeSet<_> = waiting.map(|(_, it)| it.run.job).collect();
        // A slot with a copy cannot be freed quickly, so shards that have not started go first.
        outlooks.retain(|(_, it)| {
            it.phase == Phase::Waiting
                || it.finish_ms.is_infinite()
                || !waiting.contains(&it.run.job)
        });
        // The revocation of an attempt of this step would be sent before its assignment.
        outlooks.retain(|(it, _)| {
            self.sessions[&it.session].batches[&it.attempt.nonce].serial < self.first_serial
        });
        // A move is a certain gain, and the copy of an overdue shard a guess.
        outlooks.sort_by_key(|(_, it)| it.phase == Phase::Overdue);
        let mut jobs = BTreeMap::new();
        let totals = outlooks
            .iter()
            .map(|(_, it)| it.run.run_ms as f64 + it.finish_ms);
        let shortest_ms = totals
            .filter(|it| it.is_finite())
            .reduce(f64::min)
            .unwrap_or(0.0) as u64;
        self.next_scan = rested_at(self.now, cost, shortest_ms);
        for (holder, outlook) in outlooks {
            let job = &self.jobs[&outlook.run.job];
            if job.is_open() && (jobs.len() < self.config.looks || jobs.contains_key(&job.id)) {
                let scan = jobs.entry(job.id);
                let scan = scan.or_insert_with(|| self.begin_scan(job, &takers));
                self.offer(job, (holder, outlook), scan, &mut takers);
            }
        }
        for taker in takers {
            self.take_over(taker);
        }
        shortest_ms
    }

    /// Forecasts the attempts of the next busy workers.
    fn latest_first(&mut self) -> Vec<(Holder, Outlook)> {
        let mut outlooks = Vec::new();
        for _ in 0..self.queues.busy.len() {
            for id in self.busy_round.look(&self.queues.busy, 1) {
                self.forecast(&self.sessions[&id], |outlook| {
                    let (session, attempt) = (id, outlook.run.attempt);
                    outlooks.push((Holder { session, attempt }, outlook));
                });
            }
            if outlooks.len() >= ATTEMPTS_PER_LOOK * self.config.looks {
                break;
            }
        }
        outlooks.sort_by(|(_, a), (_, b)| a.finish_ms.total_cmp(&b.finish_ms));
        outlooks.reverse();
        outlooks
    }

    fn begin_scan(&self, job: &Job, takers: &[Taker]) -> JobScan {
        let typical_ms = self.model.typical_ms(job.environment);
        let offers = takers.iter().enumerate().rev();
        let offers = offers.filter_map(|(index, taker)| {
            let session = &self.sessions[&taker.id];
            // Speed must not decide who checks a result.
            let (delay_ms, run_ms, is_proven) = match job.is_checked() {
                true => (0.0, typical_ms, true),
                false => (
                    session.latency.delay_ms(),
                    self.run_ms(session, job),
                    session.is_proven(job.id),
                ),
            };
            let ready_ms = delay_ms + job.start_ms_on(session);
            Some(Offer {
                taker: index,
                most: self.capacity_now(session, job)?.free,
                ready_ms,
                run_ms,
                rank_ms: ready_ms + run_ms * (1.0 + MARGIN * f64::from(!is_proven)),
            })
        });
        let mut offers: Vec<_> = offers.collect();
        offers.sort_by(|a, b| b.rank_ms.total_cmp(&a.rank_ms));
        JobScan {
            offers,
            guesses: (1 + self.queues.slots_for(job) / SLOTS_PER_GUESS)
                .saturating_sub(job.pending_shards.guesses()),
        }
    }

    /// Gives a shard to the quickest taker that may run it, if that is clearly sooner.
    fn offer(
        &self,
        job: &Job,
        (holder, outlook): (Holder, Outlook),
        scan: &mut JobScan,
        takers: &mut [Taker],
    ) {
        let is_lost = outlook.finish_ms.is_infinite();
        let (takeover, size) = match outlook.phase {
            Phase::Waiting => (Takeover::Move, 1.0),
            Phase::Running { size } => (Takeover::Copy, size),
            Phase::Overdue => (Takeover::Guess, 1.0),
        };
        let is_tail = job.may_copy() && job.pending_shards.remaining() == 0;
        let is_allowed = match takeover {
            Takeover::Move => self.is_revocable(job, holder, outlook),
            Takeover::Copy => is_lost || is_tail,
            Takeover::Guess => {
                let session = &self.sessions[&holder.session];
                let is_overheld = self.overheld_ms(session, job, outlook.run).is_some();
                is_tail && (scan.guesses > 0 || !session.is_proven(job.id) || is_overheld)
            }
        };
        if !is_allowed || !self.is_leading(job, holder, outlook) {
            return;
        }
        let (margin, margin_ms) = if takeover == Takeover::Move {
            (MARGIN, MARGIN_MS)
        } else {
            (
                self.model.workload(job.environment).copy_margin(),
                COPY_MARGIN_MS,
            )
        };
        let to_beat_ms = match takeover == Takeover::Move && job.is_checked() {
            true => outlook.finish_ms - self.excess_ms(holder.session, job),
            false => outlook.finish_ms,
        };
        for position in (0..scan.offers.len()).rev().take(self.config.looks) {
            let mut offer = scan.offers[position];
            let (taker, ready_ms, run_ms) = (
                &mut takers[offer.taker],
                offer.ready_ms,
                size * offer.run_ms,
            );
            let limit_ms = to_beat_ms - margin * run_ms - margin_ms;
            if ready_ms + run_ms >= limit_ms {
                break;
            }
            let finish_ms = taker.free.finish_ms(ready_ms, run_ms);
            let is_full = taker.shards.len() >= offer.most as usize;
            if finish_ms >= limit_ms || is_full || !self.has_slot(taker, job, takeover, finish_ms) {
                scan.offers.remove(position);
            } else if self.may_take(taker, job, (holder, outlook.run.slot.shard), takeover) {
                taker.free.occupy_until(finish_ms);
                taker.shards.push((holder, outlook, takeover));
                scan.guesses = scan
                    .guesses
                    .saturating_sub((takeover == Takeover::Guess).into());
                // Short shards may turn out long, so they queue only once the other takers' slots are full too.
                offer.rank_ms = offer
                    .rank_ms
                    .max(taker.free.finish_ms(ready_ms, offer.run_ms));
                scan.offers.remove(position);
                let rank = scan
                    .offers
                    .partition_point(|it| it.rank_ms >= offer.rank_ms);
                scan.offers.insert(rank, offer);
                break;
            }
        }
    }

    /// Returns how much longer than a typical worker this one needs for a shard. Takers of a cross-checked job count as
    /// typical, so its holders must too: otherwise two slow workers would pass a waiting shard back and forth.
    fn excess_ms(&self, id: WorkerSessionId, job: &Job) -> f64 {
        let session = &self.sessions[&id];
        let own_ms = session.latency.delay_ms() + self.run_ms(session, job);
        (own_ms - self.model.typical_ms(job.environment)).max(0.0)
    }

    /// Whether a revocation would arrive before the attempt starts. Workers pass short shards to their executors early.
    pub(super) fn is_revocable(&self, job: &Job, holder: Holder, outlook: Outlook) -> bool {
        let session = &self.sessions[&holder.session];
        let run_ms = self.run_ms(session, job);
        let is_long = self.model.workload(job.environment).is_measured()
            && run_ms >= MAX_BATCHED_SHARD_MS as f64;
        let lead_ms = if self.model.workload(job.environment).is_transfer_bound() {
            // Two waiting shards for each slot may be on the link already.
            2.0 * self.model.typical_ms(job.environment) + BATCH_TARGET_MS as f64
        } else if is_long {
            MARGIN_MS
        } else {
            BATCH_TARGET_MS as f64
        };
        job.needs_start_on(session)
            || outlook.finish_ms - run_ms >= session.latency.delay_ms() + lead_ms
    }

    /// Whether a taker has an idle slot left. Short shards may also queue, up to one batch.
    fn has_slot(&self, taker: &Taker, job: &Job, takeover: Takeover, finish_ms: f64) -> bool {
        let session = &self.sessions[&taker.id];
        let taken = taker.shards.len() as u32;
        let may_queue = takeover == Takeover::Move && finish_ms <= BATCH_TARGET_MS as f64;
        let is_compatible = |(_, first, _): &(Holder, Outlook, Takeover)| {
            first.run.job == job.id && !job.pending_shards.is_suspect(first.run.slot.shard)
        };
        taker.shards.first().is_none_or(is_compatible)
            && (may_queue || session.held() + taken < session.slots)
    }

    /// Whether a taker may run a shard that another worker holds. Workers that have not tried it go first.
    fn may_take(
        &self,
        taker: &Taker,
        job: &Job,
        (holder, shard): (Holder, u64),
        takeover: Takeover,
    ) -> bool {
        let session = &self.sessions[&taker.id];
        let shards = &job.pending_shards;
        let mut tried = shards.tried(shard).to_vec();
        let has_tried = takeover == Takeover::Move && tried.contains(&session.worker);
        if has_tried || shards.has_failed_on(shard, &session.worker) {
            return false;
        }
        for other in shards.holders(shard).iter().chain([&holder]) {
            if other.session == taker.id {
                return false;
            }
            let worker = &self.sessions[&other.session].worker;
            if !tried.contains(worker) {
                tried.push(worker.clone());
            }
        }
        // A moved check would be rejected if its giver is the more independent voter.
        if takeover == Takeover::Move {
            tried.clear();
        }
        let is_alone = session.is_free() && taker.shards.is_empty() && self.may_reserve();
        let candidates = job.candidates(&self.queues.active);
        (is_alone || !shards.is_suspect(shard))
            && shards.may_get(shard, session.identity(), &tried, candidates)
    }

    fn take_over(&mut self, taker: Taker) {
        let Some(id) = taker.shards.first().map(|(_, it, _)| it.run.job) else {
            return;
        };
        let (mut draft, mut shards) = (self.draft(taker.id), taker.shards);
        shards.sort_by_key(|(_, it, _)| it.run.slot.shard);
        let mut issued = Vec::new();
        for ((from, outlook, takeover), to) in shards.into_iter().zip(draft.holders()) {
            issued.push(self.add_attempt(from, to, outlook, takeover));
        }
        let depth = self.queue_depth(&self.sessions[&taker.id], &self.jobs[&id]);
        self.add_issued(&mut draft, id, &issued, depth);
        self.send(draft);
        self.mark_served(taker.id);
        self.reposition_changed();
    }
}
