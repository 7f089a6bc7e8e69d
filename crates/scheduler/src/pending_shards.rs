//! Pending shards of a job: those left to assign, and the holders of the others.
//!
//! Shards are never enumerated. Most are assigned once from a fresh range and complete, leaving only their
//! bit in the job's completed set. Only a shard that was revoked, failed, or may have been assigned before a
//! restart gets an entry ([`Tracked`]), until it completes. So a granted shard that is not fresh, completed,
//! tracked or withheld is held by exactly one worker.

mod copies;
mod restarts;
mod retries;
mod searches;
mod second_opinions;
mod selection;
mod suspects;
mod time_slices;
mod tracked;
mod votes;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;

use range_set_blaze::RangeSetBlaze;
use shared::ids::{AttemptId, WorkerId, WorkerSessionId};
use shared::time::Millis;

use crate::event::DeviceIdentity;
use crate::retries::Retries;

use tracked::Tracked;

pub(crate) use copies::Takeover;
pub(crate) use restarts::Claim;
pub(crate) use selection::Selection;
pub(crate) use time_slices::TimeSlice;
pub(crate) use tracked::{KeptFailure, Lost, MemoryRecord};

/// Once this many failed shards wait for retry, no new shards are assigned, so that one broken device cannot
/// fail its way through the whole job.
pub(crate) const MAX_WAITING: usize = 512;

/// Once this many shards wait for confirmation, no new ones are started.
const MAX_AWAITING_VOTES: usize = 1 << 16;

/// An attempt and the session that holds it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Holder {
    pub(crate) session: WorkerSessionId,
    pub(crate) attempt: AttemptId,
}

/// An assigned shard.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Issued {
    pub(crate) shard: u64,
    /// Number of the attempt, from 1.
    pub(crate) attempt: u32,
    pub(crate) is_tracked: bool,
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
    /// Failed shards to try on another browser.
    awaiting_opinions: BTreeSet<u64>,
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
    /// The time slices of the tracked shards that were preempted.
    time_slices: BTreeMap<u64, TimeSlice>,
    in_flight: u64,
    /// The shard of a search's hit, or else `u64::MAX`.
    last_needed: u64,
    /// Number of granted shards after `last_needed` that will not run.
    dropped: u64,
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
            awaiting_opinions: BTreeSet::new(),
            suspects: Retries::default(),
            awaiting_votes: Retries::default(),
            unchecked: 0,
            backoffs: BTreeSet::new(),
            tracked: BTreeMap::new(),
            blamed: BTreeSet::new(),
            copies: BTreeMap::new(),
            time_slices: BTreeMap::new(),
            in_flight: 0,
            last_needed: u64::MAX,
            dropped: 0,
        }
    }

    /// Whether any shard other than a suspect one can be assigned, at least to some worker.
    pub(crate) fn has_work(&self) -> bool {
        (self.fresh_count > 0 && self.awaiting_votes.len() < MAX_AWAITING_VOTES)
            || !self.requeued.is_empty()
            || self.has_queued_opinions()
            || !self.awaiting_votes.is_empty()
            || (!self.is_withholding && !self.withheld.is_empty())
    }

    /// Unassigned shards, whether or not they can be assigned yet.
    pub(crate) fn remaining(&self) -> u64 {
        let withheld = u64::try_from(self.withheld.len()).unwrap_or(u64::MAX);
        let queued = self.queued_retries() + self.suspects.len() + self.awaiting_votes.len();
        self.fresh_count + self.ungranted + withheld + queued as u64
    }

    fn queued_retries(&self) -> usize {
        self.requeued.len() + self.awaiting_opinions.len()
    }

    /// Whether only confirmation attempts are left to assign.
    pub(crate) fn is_exhausted(&self) -> bool {
        self.fresh_count + self.ungranted == 0
            && self.withheld.is_empty()
            && self.queued_retries() == 0
            && self.suspects.is_empty()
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
        self.drop_later_fresh();
    }

    /// Sets the number of ungranted shards, after other nodes claimed or released some.
    pub(crate) const fn set_ungranted(&mut self, shards: u64) {
        self.ungranted = shards;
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

    /// Returns the held attempts of a shard, oldest first; empty unless it is tracked.
    pub(crate) fn holders(&self, shard: u64) -> &[Holder] {
        self.tracked.get(&shard).map_or(&[], |entry| &entry.holders)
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

    /// Whether a tracked shard still waits for a result.
    pub(crate) fn is_open(&self, shard: u64) -> bool {
        self.tracked.contains_key(&shard)
    }

    /// Number of the shard's last attempt.
    pub(crate) fn attempt_number(&self, shard: u64) -> u32 {
        self.tracked.get(&shard).map_or(1, |entry| entry.attempts)
    }

    /// Completes the shard. Returns its other attempts, which are now redundant.
    pub(crate) fn complete(&mut self, shard: u64, by: Holder) -> Vec<Holder> {
        let mut others = self.remove(shard);
        others.retain(|other| *other != by);
        others
    }

    /// Forgets a held or tracked shard, and returns the holders of a tracked one.
    fn remove(&mut self, shard: u64) -> Vec<Holder> {
        self.unqueue(shard);
        let Some(entry) = self.tracked.remove(&shard) else {
            self.in_flight -= 1;
            return Vec::new();
        };
        self.copies.remove(&shard);
        self.time_slices.remove(&shard);
        for worker in entry.lost_on() {
            self.blamed.remove(&(worker.clone(), shard));
        }
        if !entry.holders.is_empty() {
            self.in_flight -= 1;
        }
        entry.holders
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
        } else if entry.awaits_opinion {
            self.awaiting_opinions.insert(shard);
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
                | self.awaiting_opinions.remove(&shard)
                | self.suspects.remove(shard, &entry.tried)
                | self.awaiting_votes.remove(shard, entry.unverified())
        })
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
        assert!(self.time_slices.keys().all(|shard| self.is_open(*shard)));
        for (shard, entry) in &self.tracked {
            let is_queued = self.requeued.contains(*shard)
                || self.awaiting_opinions.contains(shard)
                || self.suspects.contains(*shard)
                || self.awaiting_votes.contains(*shard);
            assert_eq!(is_queued, entry.holders.is_empty(), "shard {shard}");
            assert!(!self.suspects.contains(*shard) || entry.is_suspect());
            assert_eq!(entry.awaits_opinion, entry.opinions().is_some());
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
            known + withheld + fresh + self.dropped,
            granted,
            "every shard is somewhere"
        );
    }
}
