//! Pending shards of a job: those left to assign, and the holders of the others.
//!
//! Shards are never enumerated. Most are assigned once from a fresh range and complete, leaving only their
//! bit in the job's completed set. Only a shard that was revoked, failed, or may have been assigned before a
//! restart gets an entry ([`Tracked`]), until it completes. So a granted shard that is not fresh, completed,
//! tracked or withheld is held by exactly one worker.

mod tracked;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;

use range_set_blaze::RangeSetBlaze;
use shared::ids::{AttemptId, WorkerId, WorkerSessionId};
use shared::time::Millis;

use crate::candidates::Candidates;
use crate::event::DeviceIdentity;
use crate::retries::Retries;

use tracked::{Failures, Tracked};

pub(crate) use tracked::Lost;

/// Once this many failed shards wait for retry, no new shards are assigned, so that one broken device cannot
/// fail its way through the whole job.
pub(crate) const MAX_WAITING: usize = 512;

/// Once this many shards wait for confirmation, no new ones are started.
const MAX_AWAITING_VOTES: usize = 1 << 16;

/// Timeout of an overdue shard's copy: this multiple of a typical run time, at least
/// `MIN_COPY_MS`, doubled for each further copy up to `MAX_COPY_DOUBLINGS` times.
const COPY_FACTOR: u64 = 8;
const MIN_COPY_MS: u64 = 5_000;
const MAX_COPY_DOUBLINGS: u32 = 6;

/// An attempt and the session that holds it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Holder {
    pub(crate) session: WorkerSessionId,
    pub(crate) attempt: AttemptId,
}

/// How an idle worker takes over a shard that another one holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Takeover {
    /// The shard has not started, and is revoked.
    Move,
    /// The shard runs on a worker that is known to be slower, or silent.
    Copy,
    /// The shard is overdue, and is copied in case its worker is the cause.
    Guess,
}

/// An assigned shard.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Issued {
    pub(crate) shard: u64,
    /// Number of the attempt, from 1.
    pub(crate) attempt: u32,
    pub(crate) is_tracked: bool,
}

/// The state of a shard when a worker returns with an attempt of it.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Claim {
    /// No worker holds the shard, so the returning worker gets it.
    Free,
    /// Other workers hold the shard.
    With(Vec<Holder>),
    /// The shard is completed, or this attempt cannot have been given it.
    Closed,
}

#[derive(Debug)]
pub(crate) struct PendingShards {
    /// Granted shards that this process has never assigned.
    fresh: VecDeque<Range<u64>>,
    /// Number of shards in `fresh`.
    fresh_count: u64,
    /// Shards not yet granted to this process.
    ungranted: u64,
    /// This process has assigned no shard at or above this index.
    cursor: u64,
    /// Incomplete shards below the pre-restart high-water mark that no worker has brought back.
    withheld: RangeSetBlaze<u64>,
    is_withholding: bool,
    /// Shards to try again.
    requeued: Retries,
    /// Shards to retry in isolation, because a worker was lost while running them.
    suspects: Retries,
    /// Shards with a result that other devices must confirm.
    awaiting_votes: Retries<DeviceIdentity>,
    /// Number of shards with an unchecked result waiting. Nothing else is kept for them here.
    unchecked: u64,
    /// Times at which the backoffs of suspect shards end.
    backoffs: BTreeSet<Millis>,
    tracked: BTreeMap<u64, Tracked>,
    /// Workers that were lost, and the shards that are blamed for it.
    blamed: BTreeSet<(WorkerId, u64)>,
    /// Tracked shards whose last holder is a speculative copy.
    copies: BTreeMap<u64, Takeover>,
    in_flight: u64,
}

impl PendingShards {
    /// State for a job with `ungranted` shards left, none of which may be assigned yet.
    pub(crate) fn new(ungranted: u64) -> Self {
        Self {
            fresh: VecDeque::new(),
            fresh_count: 0,
            ungranted,
            cursor: 0,
            withheld: RangeSetBlaze::new(),
            is_withholding: false,
            requeued: Retries::default(),
            suspects: Retries::default(),
            awaiting_votes: Retries::default(),
            unchecked: 0,
            backoffs: BTreeSet::new(),
            tracked: BTreeMap::new(),
            blamed: BTreeSet::new(),
            copies: BTreeMap::new(),
            in_flight: 0,
        }
    }

    /// Like `new`, after an earlier process assigned the shards below `cursor`. Workers may still hold the
    /// `withheld` ones, so they are not assigned before [`PendingShards::stop_withholding`].
    pub(crate) fn resumed(ungranted: u64, cursor: u64, withheld: RangeSetBlaze<u64>) -> Self {
        Self {
            cursor,
            is_withholding: !withheld.is_empty(),
            withheld,
            ..Self::new(ungranted)
        }
    }

    /// Whether any shard other than a suspect one can be assigned, at least to some worker.
    pub(crate) fn has_work(&self) -> bool {
        (self.fresh_count > 0 && self.awaiting_votes.len() < MAX_AWAITING_VOTES)
            || !self.requeued.is_empty()
            || !self.awaiting_votes.is_empty()
            || (!self.is_withholding && !self.withheld.is_empty())
    }

    /// Whether any suspect shard waits to be run alone.
    pub(crate) fn has_suspects(&self) -> bool {
        !self.suspects.is_empty()
    }

    /// Unassigned shards, whether or not they can be assigned yet.
    pub(crate) fn remaining(&self) -> u64 {
        let withheld = u64::try_from(self.withheld.len()).unwrap_or(u64::MAX);
        let queued = self.requeued.len() + self.suspects.len() + self.awaiting_votes.len();
        self.fresh_count + self.ungranted + withheld + queued as u64
    }

    /// Shards with an unchecked result waiting, for which no check is scheduled.
    pub(crate) const fn unchecked(&self) -> u64 {
        self.unchecked
    }

    /// Whether only confirmation attempts are left to assign.
    pub(crate) fn is_exhausted(&self) -> bool {
        self.fresh_count + self.ungranted == 0
            && self.withheld.is_empty()
            && self.requeued.is_empty()
            && self.suspects.is_empty()
    }

    /// Whether no candidate may vote on any shard that still needs confirmation.
    pub(crate) fn lacks_devices(&self, candidates: Candidates<'_>) -> bool {
        !self.awaiting_votes.is_empty()
            && self.is_exhausted_but_for_limits()
            && !self
                .awaiting_votes
                .has_any(|others| candidates.has_other_device(others), |_| true)
    }

    fn is_exhausted_but_for_limits(&self) -> bool {
        self.is_exhausted() || self.awaiting_votes.len() >= MAX_AWAITING_VOTES
    }

    /// Returns the number of shards that workers hold.
    pub(crate) const fn in_flight(&self) -> u64 {
        self.in_flight
    }

    /// Returns the index at and above which this process has assigned no shard.
    pub(crate) const fn cursor(&self) -> u64 {
        self.cursor
    }

    /// Returns the number of granted shards that were never assigned.
    pub(crate) const fn fresh(&self) -> u64 {
        self.fresh_count
    }

    /// Returns those shards, last first.
    pub(crate) fn last_fresh(&self) -> impl Iterator<Item = u64> {
        self.fresh.iter().cloned().flatten().rev()
    }

    pub(crate) const fn is_withholding(&self) -> bool {
        self.is_withholding
    }

    /// Shards reserved for workers from before the restart.
    pub(crate) fn withheld(&self) -> u64 {
        if self.is_withholding {
            u64::try_from(self.withheld.len()).unwrap_or(u64::MAX)
        } else {
            0
        }
    }

    /// Makes these shards available for assignment.
    pub(crate) fn grant(&mut self, shards: Range<u64>) {
        let count = shards.end.saturating_sub(shards.start);
        if count == 0 {
            return;
        }
        self.ungranted = self.ungranted.saturating_sub(count);
        self.fresh_count += count;
        match self
            .fresh
            .back_mut()
            .filter(|last| last.end == shards.start)
        {
            Some(last) => last.end = shards.end,
            None => self.fresh.push_back(shards),
        }
    }

    /// Sets the number of ungranted shards, after other nodes claimed or released some.
    pub(crate) const fn set_ungranted(&mut self, shards: u64) {
        self.ungranted = shards;
    }

    pub(crate) fn stop_withholding(&mut self) {
        self.is_withholding = false;
    }

    /// Assigns at most one shard to each of the `positions` of a batch for `worker`, retries first. `holder` gives the
    /// attempt at a position.
    pub(crate) fn issue(
        &mut self,
        positions: Range<u32>,
        (worker, device): (&WorkerId, DeviceIdentity),
        candidates: Candidates<'_>,
        holder: impl Fn(u32) -> Holder,
    ) -> Vec<Issued> {
        let mut issued = Vec::new();
        let mut positions = positions;
        let may_run = |tried: &[WorkerId]| candidates.may_run(worker, tried);
        let again = self.requeued.take(positions.len(), may_run, |_| true);
        for (shard, position) in again.into_iter().zip(&mut positions) {
            self.entry(shard).note_given(worker);
            issued.push(self.issue_tracked(shard, holder(position)));
        }
        let tracked = &self.tracked;
        let may_check = !candidates.needs_verifier(device);
        let asked = self.awaiting_votes.take(
            if may_check { positions.len() } else { 0 },
            |others| candidates.may_vote(device, others),
            |shard| tracked[&shard].is_for((worker, device), candidates),
        );
        for (shard, position) in asked.into_iter().zip(&mut positions) {
            self.entry(shard).note_given(worker);
            issued.push(self.issue_tracked(shard, holder(position)));
        }
        if self.requeued.len() < MAX_WAITING && self.awaiting_votes.len() < MAX_AWAITING_VOTES {
            while !positions.is_empty()
                && let Some(shard) = self.pop_withheld()
                && let Some(position) = positions.next()
            {
                issued.push(self.issue_tracked(shard, holder(position)));
            }
            self.issue_fresh(positions.len() as u64, &mut issued);
        }
        self.in_flight += issued.len() as u64;
        issued
    }

    /// Assigns up to `most` fresh shards.
    fn issue_fresh(&mut self, most: u64, issued: &mut Vec<Issued>) {
        let mut left = most;
        while left > 0
            && let Some(first) = self.fresh.front_mut()
        {
            let end = first.end.min(first.start + left);
            issued.extend((first.start..end).map(|shard| Issued {
                shard,
                attempt: 1,
                is_tracked: false,
            }));
            left -= end - first.start;
            self.fresh_count -= end - first.start;
            self.cursor = self.cursor.max(end);
            first.start = end;
            if first.is_empty() {
                self.fresh.pop_front();
            }
        }
    }

    /// Assigns a suspect shard to `worker`; `None` if it may run none of them.
    pub(crate) fn issue_suspect(
        &mut self,
        (worker, device): (&WorkerId, DeviceIdentity),
        candidates: Candidates<'_>,
        now: Millis,
        holder: Holder,
    ) -> Option<Issued> {
        let tracked = &self.tracked;
        let shard = self
            .suspects
            .take(
                1,
                |_| true,
                |shard| tracked[&shard].may_be_tried_by((worker, device), candidates, now),
            )
            .pop()?;
        self.in_flight += 1;
        self.entry(shard).note_given(worker);
        Some(self.issue_tracked(shard, holder))
    }

    /// Whether [`PendingShards::issue_suspect`] would give `worker` a shard.
    pub(crate) fn has_suspect_for(
        &self,
        worker: (&WorkerId, DeviceIdentity),
        candidates: Candidates<'_>,
        now: Millis,
    ) -> bool {
        self.suspects.has_any(
            |_| true,
            |shard| self.tracked[&shard].may_be_tried_by(worker, candidates, now),
        )
    }

    /// Whether every candidate was lost while running each remaining shard.
    pub(crate) fn is_lost_on_all(&self, candidates: Candidates<'_>) -> bool {
        let is_for_others = |tried: &[WorkerId]| candidates.for_checks().has_other(tried);
        !self.has_work()
            && !self.backoffs.is_empty()
            && !self.suspects.has_any(is_for_others, |_| true)
    }

    /// Assigns a shard that `first` holds to `second` on `worker` too. Its only attempt keeps its number if it moves,
    /// since workers isolate repeated ones at a cost.
    pub(crate) fn add_attempt(
        &mut self,
        shard: u64,
        first: Holder,
        (second, worker): (Holder, &WorkerId),
        takeover: Takeover,
    ) -> Issued {
        self.track_plain(shard, first);
        let entry = self.entry(shard);
        entry.note_given(worker);
        if takeover == Takeover::Move {
            let is_only = entry.holders.len() == 1;
            entry.attempts = entry.attempts.saturating_sub(is_only.into());
        } else {
            entry.copies += 1;
            self.copies.insert(shard, takeover);
        }
        self.issue_tracked(shard, second)
    }

    /// Records that `worker` is slow to confirm a result, so a less independent device may vote instead.
    pub(crate) fn note_late_device(&mut self, shard: u64, worker: &WorkerId) {
        let entry = self.entry(shard);
        if !entry.devices.is_empty() {
            entry.note_late(worker);
        }
    }

    /// Returns each shard that has a speculative copy, with its first attempt and the copy.
    pub(crate) fn copies(&self) -> impl Iterator<Item = (u64, Holder, Holder)> {
        self.copies.keys().filter_map(|shard| {
            let holders = self.holders(*shard);
            Some((*shard, *holders.first()?, *holders.last()?))
        })
    }

    /// Returns the number of overdue shards that have a copy.
    pub(crate) fn guesses(&self) -> u64 {
        self.copies
            .values()
            .filter(|it| **it == Takeover::Guess)
            .count() as u64
    }

    /// Returns the timeout of the shard's copy. One on a worker that is known to be faster gets the longest.
    pub(crate) fn copy_timeout_ms(&self, shard: u64, typical_ms: u64) -> u64 {
        let doublings = match self.copies.get(&shard) == Some(&Takeover::Guess) {
            true => self
                .copies_of(shard)
                .saturating_sub(1)
                .min(MAX_COPY_DOUBLINGS),
            false => MAX_COPY_DOUBLINGS,
        };
        let first_ms = typical_ms.saturating_mul(COPY_FACTOR).max(MIN_COPY_MS);
        first_ms.saturating_mul(1 << doublings)
    }

    /// Returns the held attempts of a shard, oldest first; empty unless it is tracked.
    pub(crate) fn holders(&self, shard: u64) -> &[Holder] {
        self.tracked.get(&shard).map_or(&[], |entry| &entry.holders)
    }

    /// Whether any shard waits for a worker that has not tried it.
    pub(crate) fn has_failed_shards(&self) -> bool {
        self.requeued.len() > self.requeued.len_of(&[])
    }

    /// Returns the number of speculative copies ever made of the shard.
    pub(crate) fn copies_of(&self, shard: u64) -> u32 {
        self.tracked.get(&shard).map_or(0, |entry| entry.copies)
    }

    /// Whether the shard is to be run alone.
    pub(crate) fn is_suspect(&self, shard: u64) -> bool {
        self.tracked.get(&shard).is_some_and(Tracked::is_suspect)
    }

    /// Takes a shard that may have been assigned before the restart, once the reclaim period is over.
    fn pop_withheld(&mut self) -> Option<u64> {
        if self.is_withholding {
            return None;
        }
        let shard = self.withheld.pop_first()?;
        self.tracked.insert(shard, Tracked::default());
        Some(shard)
    }

    fn issue_tracked(&mut self, shard: u64, holder: Holder) -> Issued {
        let entry = self.entry(shard);
        entry.attempts += 1;
        entry.holders.push(holder);
        Issued {
            shard,
            attempt: entry.attempts,
            is_tracked: true,
        }
    }

    /// Workers that have tried the shard without success.
    pub(crate) fn tried(&self, shard: u64) -> &[WorkerId] {
        self.tracked.get(&shard).map_or(&[], |entry| &entry.tried)
    }

    pub(crate) fn has_failed_on(&self, shard: u64, worker: &WorkerId) -> bool {
        let entry = self.tracked.get(&shard);
        entry.is_some_and(|it| it.failed_on.contains(worker))
    }

    /// Whether `device` should not vote, because a device more independent of the earlier voters is available.
    pub(crate) fn is_too_near(
        &self,
        shard: u64,
        device: DeviceIdentity,
        candidates: Candidates<'_>,
    ) -> bool {
        let entry = self.tracked.get(&shard);
        entry.is_some_and(|entry| entry.is_too_near(device, candidates))
    }

    /// Whether a worker may get a shard that another holds, and that the workers in `tried` should not get again.
    pub(crate) fn may_get(
        &self,
        shard: u64,
        worker: (&WorkerId, DeviceIdentity),
        tried: &[WorkerId],
        candidates: Candidates<'_>,
    ) -> bool {
        let entry = self.tracked.get(&shard);
        let candidates = entry.map_or(candidates, |it| it.candidates(candidates));
        candidates.may_get(worker, tried, self.devices(shard))
    }

    /// Returns the number of queued shards with a result or a failure from this device alone.
    pub(crate) fn unverified(&self, device: DeviceIdentity) -> usize {
        self.awaiting_votes.len_of(&[device])
    }

    /// Devices that have voted on the shard.
    pub(crate) fn devices(&self, shard: u64) -> &[DeviceIdentity] {
        self.tracked.get(&shard).map_or(&[], |entry| &entry.devices)
    }

    /// Records the vote of `device`, and queues the shard for confirmation.
    pub(crate) fn ask_others(&mut self, shard: u64, by: Holder, device: DeviceIdentity) {
        self.track_plain(shard, by);
        self.release_noting(shard, by, |entry| entry.note_vote(device));
    }

    /// Retracts the vote of `device`.
    pub(crate) fn retract(&mut self, shard: u64, device: DeviceIdentity) {
        let was_queued = self.unqueue(shard);
        self.entry(shard).devices.retain(|it| *it != device);
        if was_queued {
            self.enqueue(shard);
        }
    }

    /// Queues a shard for confirmation whose result from `device` was waiting unchecked.
    pub(crate) fn ask_after_all(&mut self, shard: u64, device: DeviceIdentity) {
        self.unchecked -= 1;
        let entry = self.tracked.entry(shard).or_insert_with(Tracked::unchecked);
        entry.note_vote(device);
        self.enqueue(shard);
    }

    /// Moves this many untracked shards from in flight to waiting unchecked.
    pub(crate) const fn wait(&mut self, shards: u64) {
        self.in_flight -= shards;
        self.unchecked += shards;
    }

    /// Accepts a result that was waiting unchecked.
    pub(crate) const fn accept(&mut self) {
        self.unchecked -= 1;
    }

    /// Rejects an unchecked result from `worker`, and requeues the shard for another worker.
    pub(crate) fn reject(&mut self, shard: u64, worker: &WorkerId) {
        self.unchecked -= 1;
        let entry = self.tracked.entry(shard).or_insert_with(Tracked::unchecked);
        entry.note_late(worker);
        self.enqueue(shard);
    }

    /// Whether a tracked shard still waits for a result.
    pub(crate) fn is_open(&self, shard: u64) -> bool {
        self.tracked.contains_key(&shard)
    }

    /// Number of the shard's last attempt.
    pub(crate) fn attempt_number(&self, shard: u64) -> u32 {
        self.tracked.get(&shard).map_or(1, |entry| entry.attempts)
    }

    /// Returns the shard's failure counts and the workers that tried it, as if `attempt` had failed on `worker` too.
    pub(crate) fn failures_with(
        &self,
        shard: u64,
        attempt: AttemptId,
        worker: &WorkerId,
    ) -> (Failures, Vec<WorkerId>) {
        let none = Tracked::default();
        let entry = self.tracked.get(&shard).unwrap_or(&none);
        entry.failures_with(attempt, worker)
    }

    /// The devices on which the shard has failed.
    pub(crate) fn witnesses(&self, shard: u64) -> &[DeviceIdentity] {
        self.tracked
            .get(&shard)
            .map_or(&[], |entry| &entry.witnesses)
    }

    /// Completes the shard. Returns its other attempts, which are now redundant.
    pub(crate) fn complete(&mut self, shard: u64, by: Holder) -> Vec<Holder> {
        self.unqueue(shard);
        let Some(entry) = self.tracked.remove(&shard) else {
            self.in_flight -= 1;
            return Vec::new();
        };
        self.copies.remove(&shard);
        for worker in entry.lost_on() {
            self.blamed.remove(&(worker.clone(), shard));
        }
        if !entry.holders.is_empty() {
            self.in_flight -= 1;
        }
        let mut others = entry.holders;
        others.retain(|other| *other != by);
        others
    }

    /// Records that the shard failed on `worker` and requeues it, for the verifiers alone if the job `has_verifiers`.
    /// Returns `false` for a repeated result of the same attempt.
    pub(crate) fn fail(
        &mut self,
        shard: u64,
        by: Holder,
        worker: (&WorkerId, DeviceIdentity),
        has_verifiers: bool,
    ) -> bool {
        self.track_plain(shard, by);
        self.release_noting(shard, by, |entry| {
            entry.awaits_verifier = has_verifiers;
            entry.note_failure(by.attempt, worker)
        })
    }

    /// Records that a worker was lost while running the shard. Returns whether this has happened so often
    /// that the shard must be the cause.
    pub(crate) fn lose(
        &mut self,
        shard: u64,
        by: Holder,
        (lost, candidates): (Lost<'_>, Candidates<'_>),
        now: Millis,
    ) -> bool {
        if !self.is_open(shard) {
            return false;
        }
        if lost.blamed_in.is_some() {
            self.blamed.insert((lost.worker.clone(), shard));
        }
        let (is_deadly, backoff_until) = self.release_noting(shard, by, |entry| {
            entry.note_loss(lost, now);
            (entry.is_deadly(candidates), entry.backoff_until)
        });
        if backoff_until > now {
            self.backoffs.insert(backoff_until);
        }
        is_deadly
    }

    /// Whether a shard is blamed for the loss of `worker`.
    pub(crate) fn blames(&self, worker: &WorkerId) -> bool {
        !self.blamed.is_empty() && self.blamed_for(worker).next().is_some()
    }

    /// Removes the blame for losing `worker`, which turned out not to be lost.
    pub(crate) fn forgive(&mut self, worker: &WorkerId) {
        let shards: Vec<u64> = self.blamed_for(worker).collect();
        for shard in shards {
            self.blamed.remove(&(worker.clone(), shard));
            let was_queued = self.unqueue(shard);
            self.entry(shard).forgive(worker);
            if was_queued {
                self.enqueue(shard);
            }
        }
    }

    /// Clears the losses of a held shard that has since stored a checkpoint.
    pub(crate) fn note_checkpoint(&mut self, shard: u64) {
        if let Some(entry) = self.tracked.get_mut(&shard) {
            for worker in entry.note_checkpoint() {
                self.blamed.remove(&(worker, shard));
            }
        }
    }

    /// The number of the shard's attempts that have failed since its latest checkpoint, with the one that stored it.
    pub(crate) fn failures_since_checkpoint(&self, shard: u64) -> usize {
        self.tracked
            .get(&shard)
            .map_or(0, Tracked::failures_since_checkpoint)
    }

    fn blamed_for(&self, worker: &WorkerId) -> impl Iterator<Item = u64> {
        let all = (worker.clone(), 0)..=(worker.clone(), u64::MAX);
        self.blamed.range(all).map(|(_, shard)| *shard)
    }

    /// Creates the entry of a held shard that is about to be revoked, unless it `is_tracked` already.
    pub(crate) fn track(&mut self, shard: u64, is_tracked: bool, holder: Holder) {
        if !is_tracked {
            self.track_plain(shard, holder);
        }
    }

    /// Revokes an attempt.
    pub(crate) fn take_back(&mut self, shard: u64, by: Holder) {
        if self.is_open(shard) {
            self.release(shard, by);
        }
    }

    /// Revokes an attempt that took too long, and prefers other workers for the retry.
    pub(crate) fn take_from_late(&mut self, shard: u64, by: Holder, worker: &WorkerId) {
        if self.is_open(shard) {
            self.release_noting(shard, by, |entry| entry.note_late(worker));
        }
    }

    /// Creates the entry of a shard that so far only `holder` was given.
    fn track_plain(&mut self, shard: u64, holder: Holder) {
        self.tracked
            .entry(shard)
            .or_insert_with(|| Tracked::first(holder));
    }

    /// Releases an attempt and applies `note` to the shard's entry, requeueing the shard if it was queued.
    fn release_noting<T>(
        &mut self,
        shard: u64,
        by: Holder,
        note: impl FnOnce(&mut Tracked) -> T,
    ) -> T {
        let was_queued = self.unqueue(shard);
        let noted = note(self.entry(shard));
        self.release(shard, by);
        if was_queued {
            self.enqueue(shard);
        }
        noted
    }

    fn release(&mut self, shard: u64, by: Holder) {
        let holders = &mut self.entry(shard).holders;
        let before = holders.len();
        holders.retain(|holder| *holder != by);
        let left = holders.len();
        if left < 2 {
            self.copies.remove(&shard);
        }
        if before > 0 && left == 0 {
            self.in_flight -= 1;
            self.enqueue(shard);
        }
    }

    fn enqueue(&mut self, shard: u64) {
        let entry = &self.tracked[&shard];
        if entry.is_suspect() {
            self.suspects.insert(shard, &entry.tried);
        } else if entry.unverified().is_empty() {
            self.requeued.insert(shard, &entry.tried);
        } else {
            self.awaiting_votes.insert(shard, entry.unverified());
        }
    }

    /// Removes the shard from its queue and returns whether it was in one. The queues are keyed by who has
    /// tried or voted, so those lists may change only while it is unqueued.
    fn unqueue(&mut self, shard: u64) -> bool {
        self.tracked.get(&shard).is_some_and(|entry| {
            self.requeued.remove(shard, &entry.tried)
                | self.suspects.remove(shard, &entry.tried)
                | self.awaiting_votes.remove(shard, entry.unverified())
        })
    }

    /// Looks up the shard for a worker that returns with its attempt number `attempt`.
    pub(crate) fn claim(&mut self, shard: u64, attempt: u32) -> Claim {
        if self.withheld.remove(shard) {
            let entry = self.tracked.entry(shard).or_default();
            entry.attempts = entry.attempts.max(attempt);
            return Claim::Free;
        }
        match self.tracked.get(&shard) {
            None => Claim::Closed,
            Some(entry) if entry.holders.is_empty() => Claim::Free,
            Some(entry) => Claim::With(entry.holders.clone()),
        }
    }

    /// Withholds a fresh shard that another process has assigned to a worker.
    pub(crate) fn withhold(&mut self, shard: u64) {
        if self.take_fresh(shard) {
            self.withheld.insert(shard);
            self.cursor = self.cursor.max(shard + 1);
        }
    }

    /// Releases a shard that has no holder, vote or blame. Returns whether it was released.
    pub(crate) fn give_away(&mut self, shard: u64) -> bool {
        let Some(entry) = self.tracked.get(&shard) else {
            return self.withheld.remove(shard) || self.take_fresh(shard);
        };
        let is_plain = entry.holders.is_empty() && entry.devices.is_empty() && !entry.is_suspect();
        if is_plain {
            self.unqueue(shard);
            self.tracked.remove(&shard);
        }
        is_plain
    }

    /// Removes up to `most` shards that await confirmation, selected by `goes` from their voters.
    pub(crate) fn refer(
        &mut self,
        most: usize,
        goes: impl Fn(&[DeviceIdentity]) -> bool,
    ) -> Vec<u64> {
        let shards = self.awaiting_votes.take(most, goes, |_| true);
        for shard in &shards {
            self.tracked.remove(shard);
        }
        shards
    }

    /// Adopts a newly granted shard that has votes from another node.
    pub(crate) fn take_over(&mut self, shard: u64, devices: &[DeviceIdentity]) {
        if devices.is_empty() || !self.take_fresh(shard) {
            return;
        }
        self.cursor = self.cursor.max(shard + 1);
        let entry = self.tracked.entry(shard).or_insert_with(Tracked::unchecked);
        for device in devices {
            entry.note_vote(*device);
        }
        self.enqueue(shard);
    }

    /// Removes the shard from the fresh ones, and returns whether it was there.
    fn take_fresh(&mut self, shard: u64) -> bool {
        let Some(position) = self.fresh.iter().position(|it| it.contains(&shard)) else {
            return false;
        };
        let Range { start, end } = self.fresh.remove(position).unwrap_or_default();
        for rest in [shard + 1..end, start..shard] {
            if !rest.is_empty() {
                self.fresh.insert(position, rest);
            }
        }
        self.fresh_count -= 1;
        true
    }

    /// Adds a returning worker to the shard's holders.
    pub(crate) fn hold(&mut self, shard: u64, by: Holder) {
        self.unqueue(shard);
        let holders = &mut self.entry(shard).holders;
        holders.push(by);
        if holders.len() == 1 {
            self.in_flight += 1;
        }
    }

    /// The earliest end of a suspect shard's backoff.
    pub(crate) fn next_backoff_end(&self) -> Option<Millis> {
        self.backoffs.first().copied()
    }

    /// Drops expired backoffs.
    pub(crate) fn expire_backoffs(&mut self, now: Millis) {
        self.backoffs = self.backoffs.split_off(&now.plus(1));
    }

    fn entry(&mut self, shard: u64) -> &mut Tracked {
        self.tracked
            .get_mut(&shard)
            .expect("only called for tracked shards")
    }
}

#[cfg(test)]
impl PendingShards {
    /// Panics unless the `granted` shards are all accounted for. `open` are those that workers hold.
    pub(crate) fn check<'a>(
        &self,
        (granted, completed): (u64, u64),
        open: impl Iterator<Item = (u64, &'a [(Holder, crate::assignment_batch::Slot)])>,
    ) {
        let mut plain = 0;
        let mut with_workers = 0;
        for (shard, holders) in open {
            with_workers += 1;
            assert!(shard < self.cursor);
            let Some(entry) = self.tracked.get(&shard) else {
                assert_eq!(holders.len(), 1, "shard {shard} has one holder");
                plain += 1;
                continue;
            };
            let mut expected: Vec<_> = entry.holders.iter().map(|it| it.attempt).collect();
            let mut found: Vec<_> = holders.iter().map(|(it, _)| it.attempt).collect();
            expected.sort_unstable();
            found.sort_unstable();
            assert_eq!(expected, found, "holders of shard {shard}");
            assert!(holders.iter().all(|(_, slot)| slot.is_tracked));
        }
        assert_eq!(self.in_flight, with_workers);
        for (shard, entry) in &self.tracked {
            let is_queued = self.requeued.contains(*shard)
                || self.suspects.contains(*shard)
                || self.awaiting_votes.contains(*shard);
            assert_eq!(is_queued, entry.holders.is_empty(), "shard {shard}");
            assert!(!self.suspects.contains(*shard) || entry.is_suspect());
            let is_blamed = |worker: &WorkerId| self.blamed.contains(&(worker.clone(), *shard));
            assert!(entry.lost_on().all(is_blamed));
        }
        let tracked = self.tracked.values();
        let losses: usize = tracked.map(|entry| entry.lost_on().count()).sum();
        assert_eq!(self.blamed.len(), losses, "blame");
        assert!(self.copies.keys().all(|it| self.holders(*it).len() > 1));
        let known = completed + self.tracked.len() as u64 + plain + self.unchecked();
        let withheld = u64::try_from(self.withheld.len()).unwrap();
        let fresh: u64 = self.fresh.iter().map(|it| it.end - it.start).sum();
        assert_eq!(self.fresh_count, fresh);
        assert_eq!(
            known + withheld + fresh,
            granted,
            "every shard is somewhere"
        );
    }
}
