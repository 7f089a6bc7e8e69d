//! A worker's session: the attempts that it holds, and its measured speed.
//!
//! Change an attempt's state through [`Session::set_state`], which keeps the counters consistent.

mod runs;
mod slot_use;

use std::collections::{BTreeMap, VecDeque};

use shared::ids::{AttemptId, JobId, Nonce, WorkerId};
use shared::limits::{MAX_SLOTS, MAX_UNDISPOSED_RESULTS};
use shared::time::Millis;
use shared::wire::{Disposition, Held};

use crate::assignment_batch::{AssignmentBatch, Slot, SlotState};
use crate::candidates::{Limits, Present};
use crate::event::{DeviceIdentity, Environment, Owner};
use crate::pace::Pace;
use crate::pending_shards::Lost;
use crate::rounds::JobsRound;
use crate::speed::{Latency, Speed};
use crate::status::Status;
use crate::usage::UsageKey;

pub(crate) use runs::Run;
use runs::Started;
pub use slot_use::SlotUse;

/// Maximum revoked attempts whose results may still count; the oldest are dropped first. A worker keeps no
/// more results than this.
const MAX_TAKEN: u32 = MAX_UNDISPOSED_RESULTS as u32;

/// Number of finished assignment batches that are still recognised.
pub(crate) const MAX_CLOSED: usize = 64;

/// Consecutive refusals, with no result between them, after which a worker is backed off.
const MAX_REJECTIONS: u32 = 8;

/// Initial and maximum backoff for such a worker, in milliseconds.
const PAUSE_MS: (u64, u64) = (1_000, 60_000);

/// A worker's full capacity, in millionths.
pub(crate) const FULL: u64 = 1_000_000;

/// A session's state for one job.
#[derive(Debug, Default)]
pub(crate) struct WorkerJobState {
    /// The job's owner.
    pub(crate) owner: Owner,
    /// The job's environment, if its start is costly.
    pub(crate) environment: Option<Environment>,
    pub(crate) needs_gpu: bool,
    /// Attempts that the worker holds.
    pub(crate) held: u32,
    /// Results that the worker has returned.
    pub(crate) results: u64,
    pub(crate) speed: Speed,
    /// Maximum attempts that the worker should hold if this were its only job; at least 1 once it holds any.
    pub(crate) capacity: u32,
    /// The last time at which the worker stopped loading or uploading for the job.
    pub(crate) excused_until: Millis,
    /// If the worker has given up or lost shards of the job since its last result, the time at which the first of them
    /// was assigned. `None` otherwise.
    pub(crate) unproductive_since: Option<Millis>,
}

impl WorkerJobState {
    /// Returns the part of the worker's capacity that the job takes, in millionths.
    fn fill(&self) -> u64 {
        u64::from(self.held) * FULL / u64::from(self.capacity.max(1))
    }
}

/// A worker's reports on a running attempt.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Reported {
    /// The highest progress, and when it was reached.
    pub(crate) progress: Option<(u16, Millis)>,
    /// When it last stored a checkpoint.
    pub(crate) checkpoint_at: Option<Millis>,
    /// Number of output lines already forwarded.
    pub(crate) printed: u32,
}

/// A finished assignment batch.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Closed {
    nonce: Nonce,
    attempts: u32,
    /// Whether all shards of the batch are stored.
    is_settled: bool,
}

impl Closed {
    /// The disposition of a further result for this batch.
    pub(crate) const fn disposition(self, index: u32) -> Disposition {
        if index >= self.attempts {
            Disposition::Rejected
        } else if self.is_settled {
            Disposition::Duplicate
        } else {
            Disposition::Stale
        }
    }
}

/// Attempts that a worker brought from before a restart and has not yet shown tickets for.
#[derive(Debug, Default)]
pub(crate) struct Unproved {
    pub(crate) batches: BTreeMap<Nonce, Vec<Held>>,
    /// Number of unfinished attempts, as reported by the worker.
    pub(crate) attempts: u32,
    /// Heartbeats since the worker was asked for its tickets.
    pub(crate) beats: u32,
}

/// Positions in the scheduler's worker queues.
#[derive(Debug, Default)]
pub(crate) struct QueuePositions {
    pub(crate) idle: Option<u64>,
    pub(crate) wanting: Option<u64>,
    pub(crate) is_busy: bool,
    pub(crate) is_resting: bool,
    pub(crate) free: Option<u64>,
    pub(crate) away: Option<u64>,
    pub(crate) is_reserved: bool,
    /// Slots counted in the cluster's total; 0 while the worker is inactive.
    pub(crate) counted_slots: u32,
    /// The limits listed in `Active`; `None` while the worker is inactive.
    pub(crate) limits: Option<Limits>,
    /// The entry among the present workers of `Active`.
    pub(crate) present: Option<Present>,
    pub(crate) is_out_of_data: bool,
    /// The usage key that the worker's busy slots are charged to, and their number.
    pub(crate) charged: Option<(UsageKey, u32)>,
    /// The load charged to each owner.
    pub(crate) loads: Vec<(Owner, u64)>,
}

#[derive(Debug)]
pub(crate) struct Session {
    pub(crate) worker: WorkerId,
    pub(crate) device: DeviceIdentity,
    pub(crate) slots: u32,
    /// Attempts that the worker is willing to hold.
    pub(crate) limit: u32,
    pub(crate) is_connected: bool,
    /// The worker may vanish through no fault of its shards.
    pub(crate) is_suspended: bool,
    /// Backed off after too many refusals.
    pub(crate) is_paused: bool,
    /// The worker gets no new work until it is free for a suspect shard.
    pub(crate) is_clearing: bool,
    /// The worker gets no new work, and its session ends once it holds nothing.
    pub(crate) is_draining: bool,
    /// Other workers would finish the unassigned shards sooner, so this one is not offered any for a while.
    pub(crate) is_resting: bool,
    /// Several owners have jobs, and all its attempts have run for `preempt_after_ms`. Nothing is queued behind them.
    pub(crate) runs_only_long_attempts: bool,
    /// The latest assignment is a suspect shard, which must run alone.
    pub(crate) is_alone: bool,
    pub(crate) batches: BTreeMap<Nonce, AssignmentBatch>,
    pub(crate) jobs: BTreeMap<JobId, WorkerJobState>,
    pub(crate) unproved: Unproved,
    pub(crate) latency: Latency,
    pub(crate) pace: Pace,
    /// Set while the worker does not respond, to the attempts that were taken from it.
    pub(crate) silence: Option<Box<[Held]>>,
    pub(crate) status: Status,
    /// The last reports on long attempts. Attempts that are no longer held are dropped with the next update.
    pub(crate) updates: BTreeMap<AttemptId, Reported>,
    /// The costly environment that the worker keeps to (see `scheduler/switching`), and its average start time in
    /// milliseconds.
    pub(crate) primary: Option<UsageKey>,
    pub(crate) primary_start_ms: u64,
    /// The environment that the worker last switched to, and the time until which it does not switch again while that
    /// environment has work.
    pub(crate) pinned: Option<(Environment, Millis)>,
    /// Start of its current work: the last result, or the first assignment after being idle.
    pub(crate) busy_since: Millis,
    pub(crate) positions: QueuePositions,
    /// Scan cursors for jobs that it may run.
    pub(crate) jobs_round: JobsRound,
    /// The attempts that have a slot, with their start times (see `runs`).
    started: Vec<Started>,
    /// Attempts that have just lost their slot without a result.
    stopped: Vec<Started>,
    /// The times until which revoked attempts keep slots from starting others, latest first.
    pub(crate) blocked: Vec<Millis>,
    held: u32,
    taken: u32,
    rejections: u32,
    closed: VecDeque<Closed>,
}

impl Session {
    pub(crate) fn new(
        worker: WorkerId,
        device: DeviceIdentity,
        slots: u16,
        limit: u32,
        now: Millis,
    ) -> Self {
        Self {
            worker,
            device,
            slots: counted(slots),
            limit,
            is_connected: true,
            is_suspended: false,
            is_paused: false,
            is_clearing: false,
            is_draining: false,
            is_resting: false,
            runs_only_long_attempts: false,
            is_alone: false,
            batches: BTreeMap::new(),
            jobs: BTreeMap::new(),
            unproved: Unproved::default(),
            latency: Latency::default(),
            pace: Pace::default(),
            silence: None,
            status: Status::new(device.group),
            updates: BTreeMap::new(),
            primary: None,
            primary_start_ms: 0,
            pinned: None,
            busy_since: now,
            positions: QueuePositions::default(),
            jobs_round: JobsRound::default(),
            started: Vec::new(),
            stopped: Vec::new(),
            blocked: Vec::new(),
            held: 0,
            taken: 0,
            rejections: 0,
            closed: VecDeque::new(),
        }
    }

    pub(crate) fn set_slots(&mut self, slots: u16) {
        self.slots = counted(slots);
    }

    /// Describes this worker for blaming a shard for its loss.
    pub(crate) fn as_lost(&self) -> Lost<'_> {
        Lost {
            worker: &self.worker,
            blamed_in: (!self.is_suspended).then_some(self.device.network),
        }
    }

    pub(crate) const fn identity(&self) -> (&WorkerId, DeviceIdentity) {
        (&self.worker, self.device)
    }

    /// Attempts assigned and without result.
    pub(crate) const fn held(&self) -> u32 {
        self.held
    }

    /// Whether the worker may be given work at all.
    pub(crate) const fn is_active(&self) -> bool {
        self.is_connected
            && self.silence.is_none()
            && !self.is_paused
            && !self.is_draining
            && self.limit > 0
    }

    /// Whether results can be expected of the worker, even if it is silent, reconnecting or backed off at the moment.
    pub(crate) const fn is_present(&self) -> bool {
        self.held > 0 || (self.limit > 0 && !self.is_draining)
    }

    /// Whether it takes no work because it has reached its data limit.
    pub(crate) fn is_out_of_data(&self) -> bool {
        self.limit == 0
            && self.is_connected
            && !self.is_draining
            && self.status.limits().data_left == Some(0)
    }

    /// Returns the number of the job's attempts that it holds.
    pub(crate) fn held_of(&self, job: JobId) -> u32 {
        self.jobs.get(&job).map_or(0, |state| state.held)
    }

    /// Returns the mean slot time of the job's shards on this worker; `None` before its first result.
    pub(crate) fn shard_us(&self, job: JobId) -> Option<u64> {
        self.jobs.get(&job)?.speed.shard_us()
    }

    /// Whether it holds an attempt of the job.
    pub(crate) fn holds(&self, job: JobId) -> bool {
        self.held_of(job) > 0
    }

    pub(crate) fn uses_gpu(&self) -> bool {
        self.jobs.values().any(|it| it.needs_gpu && it.held > 0)
    }

    /// The job and shard of an attempt that it holds.
    pub(crate) fn held_shard(&self, attempt: AttemptId) -> Option<(JobId, u64)> {
        let (job, slot) = self.unfinished(attempt)?;
        slot.is_held().then_some((job, slot.shard))
    }

    /// An attempt whose result may still come, even if it was revoked.
    pub(crate) fn unfinished(&self, attempt: AttemptId) -> Option<(JobId, Slot)> {
        let batch = self.batches.get(&attempt.nonce)?;
        let (job, slot) = (batch.segment(attempt.index)?.0, batch.slot(attempt.index)?);
        let is_revoked = matches!(slot.state, SlotState::Taken | SlotState::Late);
        (slot.is_held() || is_revoked).then_some((job, slot))
    }

    /// The progress of an attempt, and when it last rose.
    pub(crate) fn progress(&self, attempt: AttemptId) -> Option<(u16, Millis)> {
        self.updates.get(&attempt)?.progress
    }

    /// For each job whose attempts wait for a costly start: its environment, and their number.
    pub(crate) fn starting(&self) -> impl Iterator<Item = (Environment, u32)> {
        let held = self.jobs.values().filter(|state| state.held > 0);
        held.filter_map(|state| Some((state.environment?, state.held)))
            .filter(|(environment, _)| self.status.lacks(*environment))
    }

    /// Forgets a job that has ended, and the primary environment if no other job of the session uses it.
    pub(crate) fn remove_job(&mut self, job: JobId) {
        self.jobs.remove(&job);
        let mut jobs = self.jobs.values();
        self.primary
            .take_if(|primary| jobs.all(|it| it.environment != Some(primary.environment)));
    }

    /// Returns the job of which the worker holds the most attempts.
    pub(crate) fn main_job(&self) -> Option<JobId> {
        let held = self.jobs.iter().filter(|(_, state)| state.held > 0);
        held.max_by_key(|(_, state)| state.held)
            .map(|(job, _)| *job)
    }

    /// Remaining credit: the number of further attempts that it may be given.
    pub(crate) const fn remaining_credit(&self) -> u32 {
        let has = self.held.saturating_add(self.unproved.attempts);
        self.limit.saturating_sub(has)
    }

    /// Whether it is draining and has nothing outstanding.
    pub(crate) fn is_drained(&self) -> bool {
        self.is_draining
            && self.held == 0
            && self.unproved.batches.is_empty()
            && self.batches.values().all(|batch| batch.received() == 0)
    }

    /// Whether the worker runs a suspect shard alone, or is being cleared for one.
    pub(crate) const fn is_reserved(&self) -> bool {
        self.is_active() && (self.is_clearing || (self.is_alone && self.held > 0))
    }

    /// Whether the worker currently accepts new shards on all of its slots (a slot runs one shard at a time).
    pub(crate) const fn offers_all_slots(&self) -> bool {
        self.is_active()
            && !self.is_reserved()
            && self.limit >= self.slots
            && self.unproved.attempts == 0
    }

    /// Whether it is active and holds nothing.
    pub(crate) const fn is_free(&self) -> bool {
        self.is_active() && self.held == 0 && self.unproved.attempts == 0
    }

    /// Whether the worker has an idle slot and may be given an attempt for it.
    pub(crate) const fn is_idle(&self) -> bool {
        self.is_active()
            && !self.is_resting
            && !self.is_reserved()
            && self.remaining_credit() > 0
            && self.held.saturating_add(self.unproved.attempts) < self.slots
    }

    /// Whether it is busy but down to half its target queue, and so due for a refill.
    pub(crate) fn is_wanting(&self) -> bool {
        self.is_active()
            && !self.is_resting
            && !self.is_reserved()
            && self.remaining_credit() > 0
            && !self.is_idle()
            && !self.runs_only_long_attempts
            && 2 * self.fill() <= FULL
    }

    /// Returns the number of slots that have not returned a result of the job yet, at least.
    pub(crate) fn cold_slots(&self, job: JobId) -> u64 {
        let results = self.jobs.get(&job).map_or(0, |it| it.results);
        u64::from(self.slots).saturating_sub(results)
    }

    /// Whether the worker has returned a result of the job, and is still there.
    pub(crate) fn is_proven(&self, job: JobId) -> bool {
        let has_results = self.jobs.get(&job).is_some_and(|it| it.results > 0);
        has_results && self.is_connected && self.silence.is_none()
    }

    pub(crate) const fn busy_slots(&self) -> u32 {
        if self.held < self.slots {
            self.held
        } else {
            self.slots
        }
    }

    /// Returns the part of the worker's capacity that all its jobs take, in millionths.
    pub(crate) fn fill(&self) -> u64 {
        self.jobs.values().map(WorkerJobState::fill).sum()
    }

    /// The slots that each of its jobs occupies, in millionths, with the job's owner.
    pub(crate) fn loads(&self) -> impl Iterator<Item = (Owner, u64)> {
        let held = self.jobs.values().filter(|state| state.held > 0);
        let slots = u64::from(self.slots);
        held.map(move |state| {
            let all = FULL * slots.min(state.held.into());
            // Before the first result each attempt may be a long one.
            let known = state.speed.shard_us().map(|_| state.fill() * slots);
            (state.owner, known.map_or(all, |it| it.min(all)))
        })
    }

    /// Adds an assignment batch that the worker holds.
    pub(crate) fn add_batch(&mut self, nonce: Nonce, batch: AssignmentBatch, now: Millis) {
        if self.held == 0 {
            self.busy_since = now;
        }
        for (index, slot) in batch.slots() {
            if matches!(slot.state, SlotState::Held { .. })
                && let Some((job, _)) = batch.segment(index)
            {
                self.jobs.entry(job).or_default().held += 1;
            }
        }
        self.held += batch.held();
        self.taken += batch.taken();
        self.batches.insert(nonce, batch);
        self.start_next(now);
    }

    /// Removes a batch to change several of its attempts. Follow with [`Session::put_batch`].
    pub(crate) fn take_batch(&mut self, nonce: Nonce) -> Option<AssignmentBatch> {
        let batch = self.batches.remove(&nonce)?;
        self.held -= batch.held();
        self.taken -= batch.taken();
        Some(batch)
    }

    /// Puts a batch back, or closes it if it is finished. The caller must have updated `WorkerJobState::held`.
    pub(crate) fn put_batch(&mut self, nonce: Nonce, batch: AssignmentBatch) {
        if batch.is_over() {
            self.close(nonce, &batch);
            return;
        }
        self.held += batch.held();
        self.taken += batch.taken();
        self.batches.insert(nonce, batch);
        self.forget_oldest_taken();
    }

    pub(crate) fn set_state(&mut self, attempt: AttemptId, state: SlotState) {
        let Some(mut batch) = self.take_batch(attempt.nonce) else {
            return;
        };
        if let Some((job, _)) = batch.segment(attempt.index) {
            let before = batch.held();
            batch.set(attempt.index, state);
            if batch.held() != before {
                let state = self.jobs.entry(job).or_default();
                state.held = state.held + batch.held() - before;
            }
        }
        self.put_batch(attempt.nonce, batch);
    }

    /// Stops accepting a result for a revoked attempt.
    pub(crate) fn give_up(&mut self, attempt: AttemptId) {
        let slot = self
            .batches
            .get(&attempt.nonce)
            .and_then(|batch| batch.slot(attempt.index));
        if slot.is_some_and(|slot| slot.state == SlotState::Taken) {
            self.set_state(attempt, SlotState::Over);
        }
    }

    /// Looks up a finished batch.
    pub(crate) fn closed(&self, nonce: Nonce) -> Option<Closed> {
        self.closed.iter().find(|it| it.nonce == nonce).copied()
    }

    fn close(&mut self, nonce: Nonce, batch: &AssignmentBatch) {
        if self.closed.len() == MAX_CLOSED {
            self.closed.pop_front();
        }
        self.closed.push_back(Closed {
            nonce,
            attempts: batch.len(),
            is_settled: batch.is_settled(),
        });
    }

    fn forget_oldest_taken(&mut self) {
        while self.taken > MAX_TAKEN {
            let oldest = self
                .batches
                .iter()
                .filter(|(_, batch)| batch.taken() > 0)
                .min_by_key(|(_, batch)| batch.serial);
            let Some(nonce) = oldest.map(|(nonce, _)| *nonce) else {
                return;
            };
            let Some(mut batch) = self.take_batch(nonce) else {
                return;
            };
            let taken: Vec<u32> = batch
                .slots()
                .filter(|(_, slot)| slot.is_taken())
                .map(|(index, _)| index)
                .collect();
            for index in taken {
                batch.set(index, SlotState::Over);
            }
            self.put_batch(nonce, batch);
        }
    }

    /// Counts a rejection. Returns the backoff in milliseconds after too many consecutive ones. Each slot may also
    /// return the shards that wait behind a slow one, which `is_behind_slow` says.
    pub(crate) fn note_rejection(&mut self, is_behind_slow: bool) -> Option<u64> {
        let excused = if is_behind_slow { 2 * self.slots } else { 0 };
        self.rejections = self.rejections.saturating_add(1);
        let beyond = self.rejections.checked_sub(MAX_REJECTIONS + excused)?;
        Some(
            PAUSE_MS
                .0
                .saturating_mul(1 << beyond.min(16))
                .min(PAUSE_MS.1),
        )
    }

    pub(crate) const fn note_results(&mut self) {
        self.rejections = 0;
    }
}

fn counted(slots: u16) -> u32 {
    u32::from(slots.clamp(1, MAX_SLOTS))
}

#[cfg(test)]
impl Session {
    pub(crate) const fn taken(&self) -> u32 {
        self.taken
    }
}
