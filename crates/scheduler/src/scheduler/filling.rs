//! Sizing and filling of one worker's assignment batch.

use shared::ids::{JobId, ShardIndex};
use shared::limits::{LEASE_MS, MAX_ATTEMPTS_PER_LEAF, MAX_JOBS_PER_LEAF};
use shared::time::Millis;

use crate::assignment_batch::{AssignmentBatch, Slot, SlotState};
use crate::event::{JobAssignment, JobKind};
use crate::job::Job;
use crate::pending_shards::Issued;
use crate::session::{FULL, Session};
use crate::speed;
use crate::trust::Trust;

/// `add` jobs that a worker holds: they are instant, so two full batches.
const ADD_CAPACITY: u32 = 2 * MAX_JOBS_PER_LEAF as u32;

/// Even near the end of a job, each slot gets its next shard ahead if the round trip is more than this share of one.
const MIN_HIDDEN_SHARE: f64 = 0.02;

/// An assignment batch being filled, and its worker's resulting load.
pub(super) struct Filling {
    pub(super) batch: AssignmentBatch,
    pub(super) jobs: Vec<JobAssignment>,
    pub(super) capacities: Vec<u32>,
    pub(super) uses_gpu: bool,
    /// Unassigned shards of all jobs that are offered to the worker.
    pub(super) backlog: u64,
    /// The worker has no idle slot, so those that have one were served before it.
    pub(super) is_refill: bool,
    /// A job was passed over because its owner has reached its ceiling (see `preemption`).
    pub(super) has_met_ceiling: bool,
    /// Ceilings do not apply, because the slots would otherwise stay idle.
    pub(super) is_leftover: bool,
    /// Set if the worker was too slow for a job, to the time for another look.
    pub(super) too_slow_until: Option<Millis>,
    /// The worker's load including this batch, in millionths of its capacity.
    fill: u64,
}

impl Filling {
    pub(super) const fn new(batch: AssignmentBatch, fill: u64) -> Self {
        Self {
            batch,
            jobs: Vec::new(),
            capacities: Vec::new(),
            uses_gpu: false,
            backlog: 0,
            is_refill: false,
            has_met_ceiling: false,
            is_leftover: false,
            too_slow_until: None,
            fill,
        }
    }

    pub(super) fn add(&mut self, job: JobId, capacity: u32, issued: &[Issued], now: Millis) {
        let lease = now.plus(LEASE_MS);
        for shard in issued {
            let slot = Slot {
                shard: shard.shard,
                lease,
                state: SlotState::Held {
                    running_since: None,
                },
                is_tracked: shard.is_tracked,
            };
            self.batch.push(job, slot);
        }
        self.fill += issued.len() as u64 * FULL / u64::from(capacity);
        self.capacities.push(capacity);
        let shards = issued
            .iter()
            .map(|shard| (ShardIndex(shard.shard), shard.attempt))
            .collect();
        self.jobs.push(JobAssignment { job, shards });
    }
}

/// Attempts of the job that the worker should hold if it were its only job; at least 1. A device on probation
/// gets only one in a cross-checked job, and a device has one GPU slot.
pub(super) fn capacity(session: &Session, job: &Job, trust: &Trust) -> u32 {
    if job.needs_gpu() || (job.is_checked() && trust.is_on_probation(session.device.profile)) {
        return 1;
    }
    match job.kind {
        JobKind::Add => ADD_CAPACITY,
        JobKind::RunJs | JobKind::Program => {
            let state = session.jobs.get(&job.id);
            let own_us = state.and_then(|state| state.speed.shard_us());
            let target_us = session.latency.target_us();
            speed::capacity(session.slots, target_us, own_us, job.speed.shard_us())
                .min(job.max_held.max(session.slots))
        }
    }
}

/// See [`speed::guided`].
fn guided(session: &Session, job: &Job, remaining: u64, all_slots: u64) -> u32 {
    let own_us = session.jobs.get(&job.id).and_then(|it| it.speed.shard_us());
    speed::guided(
        (remaining, job.pending_shards.in_flight()),
        (session.slots, all_slots),
        own_us,
        session.latency,
    )
}

/// Returns how many attempts of the job to add to the batch that is being filled.
pub(super) fn wanted(
    session: &Session,
    job: &Job,
    capacity: u32,
    filling: &Filling,
    (all_slots, run_ms): (u64, f64),
) -> u32 {
    let state = session.jobs.get(&job.id);
    if job.excludes(session) || (job.needs_gpu() && (filling.uses_gpu || session.uses_gpu())) {
        return 0;
    }
    let added = filling.batch.len();
    let held = state.map_or(0, |state| state.held);
    let remaining = job.pending_shards.remaining();
    let has_two_rounds = remaining + job.pending_shards.in_flight() >= 2 * all_slots;
    // In a cross-checked job, each result that arrives after the last assignment costs a check of its own.
    let prefetches = !job.is_checked()
        && (filling.is_refill || has_two_rounds)
        && session.latency.delay_ms() > MIN_HIDDEN_SHARE * run_ms;
    let prefetched = if prefetches { 2 * session.slots } else { 0 };
    let most = capacity.min(guided(session, job, remaining, all_slots).max(prefetched));
    let is_idle = session.held() + added < session.slots;
    if !is_idle && 2 * held > most {
        return 0;
    }
    let unfilled = FULL.saturating_sub(filling.fill) * u64::from(capacity) / FULL;
    let unfilled = u32::try_from(unfilled).expect("no more than the capacity");
    let at_least = u32::from(is_idle);
    let space = MAX_ATTEMPTS_PER_LEAF as u32 - added;
    most.saturating_sub(held)
        .min(unfilled.max(at_least))
        .min(session.remaining_credit().saturating_sub(added))
        .min(space)
}

/// Like [`wanted`], for shards that are mostly transfer. A slot has one downloading, one running and one uploading, and
/// each result is replaced at once: in batches, the two directions of a link would take turns. Also returns the capacity
/// at which the worker is due for that refill.
pub(super) fn streamed(
    session: &Session,
    job: &Job,
    capacity: u32,
    filling: &Filling,
) -> (u32, u32) {
    let window = capacity
        .max(job.max_held.min(3 * session.slots))
        .min(MAX_ATTEMPTS_PER_LEAF as u32);
    let added = filling.batch.len();
    let space = window
        .saturating_sub(session.held())
        .min(session.remaining_credit());
    let count = if job.excludes(session) {
        0
    } else {
        space.saturating_sub(added)
    };
    (count, 2 * (window - 1))
}
