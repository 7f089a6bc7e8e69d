//! History of a shard that was, or may have been, assigned more than once: its holders and its failed
//! attempts.
//!
//! The parent module decides which shards are tracked and where they are queued.

use std::collections::BTreeSet;

use shared::ids::{AttemptId, WorkerId};
use shared::limits::MAX_SHARD_ATTEMPTS;
use shared::time::Millis;
use shared::wire::ShardResult;

use super::Holder;
use crate::browsers::BrowserKind;
use crate::candidates::{Candidates, Opinions};
use crate::event::{DeviceIdentity, Network};

/// Size of `ever_tried` from which late workers are no longer added to it.
const MAX_TRIED: usize = 32;

/// Initial and maximum backoff, in milliseconds, before a shard is retried on a device that was lost with it
/// twice, if there is no other. Each loss doubles it.
const BACKOFF_MS: (u64, u64) = (5_000, 600_000);

/// A shard is deadly once it has taken down workers on `DEADLY_NETWORKS` networks, or `DEADLY_WORKERS`
/// workers with no other network left to try. One person's devices can all fail at once, and an attacker can
/// have many names.
const DEADLY_NETWORKS: usize = MAX_SHARD_ATTEMPTS;
const DEADLY_WORKERS: usize = 10;

/// Number of unblamed losses after which a shard is suspect anyway.
const ODD_LOSSES: u32 = 3;

/// A worker that was lost while running a shard.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Lost<'a> {
    pub(crate) worker: &'a WorkerId,
    /// The worker's network; `None` if the worker was probably just suspended, so that the shard is not blamed.
    pub(crate) blamed_in: Option<Network>,
}

/// How often a shard has failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Failures {
    pub(crate) attempts: usize,
    /// Number of distinct workers on which the shard failed.
    pub(crate) workers: usize,
}

/// A failed attempt that may become the shard's outcome.
#[derive(Debug)]
pub(crate) struct KeptFailure {
    pub(crate) result: ShardResult,
    pub(crate) worker: WorkerId,
    pub(crate) browser: BrowserKind,
    pub(crate) by: Holder,
    /// See [`Opinions::needs_two`].
    pub(crate) needs_two: bool,
}

/// The part that memory has played in a shard's failures.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct MemoryRecord {
    /// The most memory that a worker offered on which the shard has failed, in MB.
    largest_mb: u32,
    has_run_out: bool,
}

impl MemoryRecord {
    /// Adds a failure on a worker that offers `memory_mb`.
    pub(crate) fn with(self, failure: &ShardResult, memory_mb: u32) -> Self {
        Self {
            largest_mb: self.largest_mb.max(memory_mb),
            has_run_out: self.has_run_out || failure.is_out_of_memory(),
        }
    }

    /// See [`Opinions::too_little_mb`].
    pub(crate) fn too_little_mb(self) -> Option<u32> {
        self.has_run_out.then_some(self.largest_mb)
    }
}

/// A shard that was, or may have been, assigned more than once.
#[derive(Debug, Default)]
pub(super) struct Tracked {
    /// Number of the last attempt.
    pub(super) attempts: u32,
    /// Attempts that failed, each once: their results may come again, even after their session
    /// was forgotten and a ticket brought them back.
    failed: Vec<AttemptId>,
    /// Length of `failed` when the latest checkpoint was stored.
    failed_before_checkpoint: usize,
    /// Workers on which the shard failed.
    pub(super) failed_on: Vec<WorkerId>,
    /// Devices on which the shard failed.
    pub(super) witnesses: Vec<DeviceIdentity>,
    /// Workers that were lost while running the shard, with their networks. The shard may be the cause, so it is
    /// suspect.
    lost_on: Vec<(WorkerId, Network)>,
    /// Total losses, and the end of the backoff for workers that have tried it.
    losses: u32,
    pub(super) backoff_until: Millis,
    /// Workers that have tried the shard without success, sorted.
    ever_tried: Vec<WorkerId>,
    /// The part of `ever_tried` that belongs to the current round of retries. Other workers go first.
    pub(super) tried: Vec<WorkerId>,
    /// The longest run time of an attempt that was stopped because its worker seemed unresponsive, in milliseconds.
    interrupted_ms: u64,
    /// Number of speculative copies made.
    pub(super) copies: u32,
    /// Devices that have voted on the shard, sorted.
    pub(super) devices: Vec<DeviceIdentity>,
    /// The shard has failed in a job with verifiers, and is now left to them.
    pub(super) awaits_verifier: bool,
    /// In a mixed fleet, the most [relevant](crate::browsers::prefers_later) failure so far.
    pub(super) kept_failure: Option<Box<KeptFailure>>,
    /// That failure is final, unless a second opinion differs.
    pub(super) awaits_opinion: bool,
    pub(super) memory: MemoryRecord,
    /// Attempts that workers hold. While there are any, the shard is in no queue.
    pub(super) holders: Vec<Holder>,
}

impl Tracked {
    /// Creates the entry of a shard that so far only `holder` was given.
    pub(super) fn first(holder: Holder) -> Self {
        Self {
            attempts: 1,
            holders: vec![holder],
            ..Self::default()
        }
    }

    /// The entry for a shard whose single attempt has returned a result.
    pub(super) fn unchecked() -> Self {
        Self {
            attempts: 1,
            ..Self::default()
        }
    }

    pub(super) fn note_vote(&mut self, device: DeviceIdentity) {
        if let Err(position) = self.devices.binary_search(&device) {
            self.devices.insert(position, device);
        }
    }

    /// Returns the devices whose results or failures wait for a check; empty if there are none.
    pub(super) fn unverified(&self) -> &[DeviceIdentity] {
        match self.devices.is_empty() && self.awaits_verifier {
            true => &self.witnesses,
            false => &self.devices,
        }
    }

    /// Narrows the job's candidates to its verifiers, if it has any and something about the shard is to be decided.
    pub(super) fn candidates<'a>(&self, all: Candidates<'a>) -> Candidates<'a> {
        match self.unverified().is_empty() && !self.is_suspect() {
            true => all,
            false => all.for_checks(),
        }
    }

    /// Returns the opinions so far, if the shard waits for another.
    pub(super) fn opinions(&self) -> Option<Opinions<'_>> {
        let kept = self.kept_failure.as_ref().filter(|_| self.awaits_opinion)?;
        Some(Opinions {
            failed: &self.witnesses,
            voted: &self.devices,
            needs_two: kept.needs_two,
            too_little_mb: self.memory.too_little_mb(),
        })
    }

    pub(super) const fn is_suspect(&self) -> bool {
        !self.lost_on.is_empty() || self.losses >= ODD_LOSSES
    }

    /// Whether so many workers were lost while running the shard that it must be the cause.
    pub(super) fn is_deadly(&self, candidates: Candidates<'_>) -> bool {
        let networks: BTreeSet<Network> = self.lost_on.iter().map(|(_, it)| *it).collect();
        networks.len() >= DEADLY_NETWORKS
            || (self.lost_on.len() >= DEADLY_WORKERS && !self.is_kept_for_others(candidates))
    }

    /// Whether the shard is reserved for a device on a network without losses, and such a device is available.
    fn is_kept_for_others(&self, candidates: Candidates<'_>) -> bool {
        let may_try = |it: DeviceIdentity| self.is_last_resort(it);
        !self.awaits_opinion
            && self.lost_on.len() >= DEADLY_WORKERS
            && candidates.for_checks().untried(&self.tried).any(may_try)
    }

    /// Whether the shard has taken down `DEADLY_WORKERS` workers, none on this device's network, and the device has not
    /// voted on it.
    fn is_last_resort(&self, device: DeviceIdentity) -> bool {
        self.lost_on.len() >= DEADLY_WORKERS
            && self.lost_on.iter().all(|(_, it)| *it != device.network)
            && device.is_new_to(&self.devices)
    }

    /// Whether a device more independent of the earlier voters could vote instead.
    pub(super) fn is_too_near(&self, device: DeviceIdentity, candidates: Candidates<'_>) -> bool {
        let is_kept = self.is_kept_for_others(candidates);
        let is_wanted = |it| !is_kept || self.is_last_resort(it);
        candidates.is_too_near(device, (&self.tried, &self.devices), is_wanted)
    }

    /// Returns the workers whose loss is blamed on the shard.
    pub(super) fn lost_on(&self) -> impl Iterator<Item = &WorkerId> {
        self.lost_on.iter().map(|(worker, _)| worker)
    }

    /// Whether the worker may get this shard in an ordinary batch.
    pub(super) fn is_for(
        &self,
        worker: (&WorkerId, DeviceIdentity),
        candidates: Candidates<'_>,
    ) -> bool {
        match self.opinions() {
            Some(opinions) => candidates.may_give_opinion(worker, opinions),
            None => self
                .candidates(candidates)
                .may_get(worker, &self.tried, &self.devices),
        }
    }

    /// Whether the worker may get this suspect shard to run alone.
    pub(super) fn may_be_tried_by(
        &self,
        worker: (&WorkerId, DeviceIdentity),
        candidates: Candidates<'_>,
        now: Millis,
    ) -> bool {
        let is_backoff_over =
            self.backoff_until <= now || self.ever_tried.binary_search(worker.0).is_err();
        is_backoff_over
            && !candidates.needs_verifier(worker.1)
            && match self.is_kept_for_others(candidates) {
                true => {
                    self.is_last_resort(worker.1)
                        && !self.tried.contains(worker.0)
                        && !self.is_too_near(worker.1, candidates)
                }
                false => self.is_for(worker, candidates),
            }
    }

    /// Records an assignment to `worker`. If it has already tried the shard, so has everyone, and a new round
    /// starts.
    pub(super) fn note_given(&mut self, worker: &WorkerId) {
        if self.tried.binary_search(worker).is_ok() {
            self.tried.clear();
        }
    }

    /// Returns the failure counts and the workers that tried the shard, as if `attempt` had failed on `worker` too.
    pub(super) fn failures_with(
        &self,
        attempt: AttemptId,
        worker: &WorkerId,
    ) -> (Failures, Vec<WorkerId>) {
        let failures = Failures {
            attempts: self.failed.len() + usize::from(!self.failed.contains(&attempt)),
            workers: self.failed_on.len() + usize::from(!self.failed_on.contains(worker)),
        };
        let mut tried = self.ever_tried.clone();
        note(&mut tried, worker);
        (failures, tried)
    }

    /// Records a failure. Returns `false` if this attempt was already recorded.
    pub(super) fn note_failure(
        &mut self,
        attempt: AttemptId,
        (worker, device): (&WorkerId, DeviceIdentity),
    ) -> bool {
        let is_new = !self.failed.contains(&attempt);
        if is_new {
            self.failed.push(attempt);
        }
        note(&mut self.failed_on, worker);
        note(&mut self.witnesses, &device);
        self.note_tried(worker);
        is_new
    }

    /// See [`PendingShards::try_interrupt`](super::PendingShards::try_interrupt).
    pub(super) fn try_interrupt(&mut self, worker: &WorkerId, run_ms: u64) -> bool {
        let is_repeat = self.ever_tried.binary_search(worker).is_ok();
        if self.witnesses.is_empty() || (is_repeat && run_ms < 2 * self.interrupted_ms) {
            return false;
        }
        self.interrupted_ms = self.interrupted_ms.max(run_ms);
        true
    }

    pub(super) fn note_late(&mut self, worker: &WorkerId) {
        if self.ever_tried.len() < MAX_TRIED {
            self.note_tried(worker);
        }
    }

    pub(super) fn note_loss(&mut self, lost: Lost<'_>, now: Millis) {
        let Lost { worker, blamed_in } = lost;
        match blamed_in {
            Some(network) => {
                self.lost_on.retain(|(it, _)| it != worker);
                self.lost_on.push((worker.clone(), network));
                self.note_tried(worker);
            }
            None => self.note_late(worker),
        }
        if let Some(doublings) = self.losses.checked_sub(1) {
            let backoff_ms = BACKOFF_MS.0 << doublings.min(16);
            self.backoff_until = now.plus(backoff_ms.min(BACKOFF_MS.1));
        }
        self.losses = self.losses.saturating_add(1);
    }

    /// Undoes the loss of `worker`, which has come back.
    pub(super) fn forgive(&mut self, worker: &WorkerId) {
        self.lost_on.retain(|(it, _)| it != worker);
        self.losses = self.losses.saturating_sub(1);
    }

    pub(super) const fn note_checkpoint(&mut self) {
        self.failed_before_checkpoint = self.failed.len();
    }

    /// Returns the workers whose loss was blamed on the shard.
    pub(super) fn clear_losses(&mut self) -> impl Iterator<Item = WorkerId> {
        self.losses = 0;
        self.lost_on.drain(..).map(|(worker, _)| worker)
    }

    pub(super) const fn failures_since_checkpoint(&self) -> usize {
        self.failed.len() - self.failed_before_checkpoint
    }

    fn note_tried(&mut self, worker: &WorkerId) {
        for list in [&mut self.tried, &mut self.ever_tried] {
            if let Err(position) = list.binary_search(worker) {
                list.insert(position, worker.clone());
            }
        }
    }
}

fn note<T: Clone + PartialEq>(all: &mut Vec<T>, one: &T) {
    if !all.contains(one) {
        all.push(one.clone());
    }
}
