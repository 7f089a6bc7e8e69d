//! Uncommitted deltas of a job, which implement commit before effect.
//!
//! A delta and its consequences stay here until it and all earlier deltas are committed. After a failed
//! commit it is persisted again, with all later ones, until it succeeds; its sequence number makes that
//! idempotent. A permanently rejected delta is abandoned with all later ones and replaced by the end of the
//! job.

use std::collections::{BTreeSet, VecDeque};

use shared::ids::{JobId, WorkerSessionId};
use shared::limits::{MAX_UNCOMMITTED_BYTES, MAX_UNCOMMITTED_MS};
use shared::time::Millis;
use shared::wire::{AttemptRange, Disposition};

use crate::event::{Contribution, Delta, ShardResults};
use crate::pending_shards::Holder;

/// Initial and maximum backoff before deltas are persisted again, in milliseconds.
const RETRY_MS: (u64, u64) = (100, 5_000);

/// A disposition that waits for a commit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Verdict {
    pub(crate) session: WorkerSessionId,
    pub(crate) range: AttemptRange,
    pub(crate) disposition: Disposition,
}

impl Verdict {
    /// A `Stale` disposition: nothing of the result is stored, and the worker may drop it.
    pub(crate) const fn stale(holder: &Holder) -> Self {
        Self {
            session: holder.session,
            range: AttemptRange::one(holder.attempt),
            disposition: Disposition::Stale,
        }
    }
}

/// The effects that a delta's commit releases.
#[derive(Debug, Default)]
pub(crate) struct Consequences {
    /// Dispositions to send to workers.
    pub(crate) verdicts: Vec<Verdict>,
    /// Attempts of completed shards that are still with a worker.
    pub(crate) redundant: Vec<Holder>,
    /// Per-worker contributions.
    pub(crate) contributions: Vec<Contribution>,
    /// The results of those contributions.
    pub(crate) results: ShardResults,
}

/// A delta that may not be stored yet.
#[derive(Debug)]
pub(crate) struct Pending {
    pub(crate) delta: Delta,
    pub(crate) consequences: Consequences,
    since: Millis,
    bytes: usize,
    is_committed: bool,
    /// Number of commits of this delta that await a response.
    under_way: u32,
}

/// The meaning of a rejected commit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Rejection {
    /// An earlier delta may be missing.
    Early,
    /// The delta was resubmitted meanwhile, and that response will decide.
    Resubmitted,
    /// All earlier deltas are committed, so this one never will be.
    Final,
}

#[derive(Debug)]
pub(crate) struct Ledger {
    next_seq: u64,
    pending: VecDeque<Pending>,
    bytes: usize,
    /// Deltas from this seq on wait to be persisted again.
    retry_from: Option<u64>,
    failures: u32,
    /// The pending deltas cannot be stored until an operator intervenes. Other jobs do not wait for them.
    is_stuck: bool,
}

impl Pending {
    const fn note_response(&mut self) {
        self.under_way = self.under_way.saturating_sub(1);
    }
}

impl Ledger {
    /// Creates a ledger that continues after the stored `seq`.
    pub(crate) const fn new(seq: u64) -> Self {
        Self {
            next_seq: seq + 1,
            pending: VecDeque::new(),
            bytes: 0,
            retry_from: None,
            failures: 0,
            is_stuck: false,
        }
    }

    pub(crate) const fn next_seq(&self) -> u64 {
        self.next_seq
    }

    /// Appends a delta that carries `next_seq`, with its estimated size in memory. Returns the delta to persist now;
    /// `None` while earlier ones wait for a retry.
    pub(crate) fn append(
        &mut self,
        delta: Delta,
        consequences: Consequences,
        bytes: usize,
        now: Millis,
    ) -> Option<Delta> {
        let to_persist = self.retry_from.is_none().then(|| delta.clone());
        self.next_seq += 1;
        self.bytes += bytes;
        self.pending.push_back(Pending {
            delta,
            consequences,
            since: now,
            bytes,
            is_committed: false,
            under_way: u32::from(to_persist.is_some()),
        });
        to_persist
    }

    /// Holds back verdicts, which take `bytes` of memory, until all pending deltas are committed. Returns them at once
    /// if no delta is pending.
    pub(crate) fn defer(&mut self, verdicts: Vec<Verdict>, bytes: usize) -> Vec<Verdict> {
        match self.pending.back_mut() {
            Some(last) => {
                last.consequences.verdicts.extend(verdicts);
                last.bytes += bytes;
                self.bytes += bytes;
                Vec::new()
            }
            None => verdicts,
        }
    }

    /// Records a commit and returns the deltas that it settles, in seq order. Repeated and unknown seqs
    /// settle nothing.
    pub(crate) fn committed(&mut self, seq: u64) -> Vec<Pending> {
        let Some(pending) = self.find(seq) else {
            return Vec::new();
        };
        pending.is_committed = true;
        pending.note_response();
        self.failures = 0;
        self.is_stuck = false;
        let mut settled = Vec::new();
        while let Some(front) = self.pending.pop_front_if(|front| front.is_committed) {
            self.bytes -= front.bytes;
            settled.push(front);
        }
        settled
    }

    /// Records a commit with an unknown outcome. Returns the retry backoff in milliseconds; `None` if a retry
    /// is already scheduled or the delta is committed after all.
    pub(crate) fn failed(&mut self, seq: u64) -> Option<u64> {
        let pending = self.find(seq)?;
        pending.note_response();
        if pending.is_committed {
            return None;
        }
        let is_arranged = self.retry_from.is_some();
        self.retry_from = Some(self.retry_from.map_or(seq, |from| from.min(seq)));
        if is_arranged {
            return None;
        }
        let wait = RETRY_MS.0.saturating_mul(1 << self.failures.min(16));
        self.failures += 1;
        Some(wait.min(RETRY_MS.1))
    }

    /// The deltas to persist again, in order of seq.
    pub(crate) fn retry(&mut self) -> Vec<Delta> {
        let Some(from) = self.retry_from.take() else {
            return Vec::new();
        };
        let pending = self.pending.iter_mut();
        pending
            .filter(|pending| pending.delta.seq >= from && !pending.is_committed)
            .map(|pending| {
                pending.under_way += 1;
                pending.delta.clone()
            })
            .collect()
    }

    /// Records a rejected commit.
    pub(crate) fn refused(&mut self, seq: u64) -> Rejection {
        let front = self.pending.front_mut();
        let Some(front) = front.filter(|front| front.delta.seq == seq) else {
            return Rejection::Early;
        };
        if front.under_way > 1 {
            front.note_response();
            return Rejection::Resubmitted;
        }
        Rejection::Final
    }

    /// Removes all pending deltas. The next delta reuses the seq of the first of them.
    pub(crate) fn abandon(&mut self) -> VecDeque<Pending> {
        let abandoned = std::mem::take(&mut self.pending);
        let first = abandoned.front().map(|front| front.delta.seq);
        *self = Self {
            next_seq: first.unwrap_or(self.next_seq),
            ..Self::new(0)
        };
        abandoned
    }

    /// Marks the pending deltas as rejected until an operator repairs the store.
    pub(crate) const fn get_stuck(&mut self) {
        self.is_stuck = true;
    }

    pub(crate) const fn is_stuck(&self) -> bool {
        self.is_stuck
    }

    fn find(&mut self, seq: u64) -> Option<&mut Pending> {
        let first = self.pending.front()?.delta.seq;
        let position = usize::try_from(seq.checked_sub(first)?).ok()?;
        self.pending.get_mut(position)
    }

    /// Creation time of the oldest pending delta, unless the ledger is stuck.
    fn oldest(&self) -> Option<Millis> {
        let front = self.pending.front().filter(|_| !self.is_stuck);
        front.map(|front| front.since)
    }
}

/// Uncommitted totals across all jobs.
#[derive(Debug, Default)]
pub(crate) struct Uncommitted {
    bytes: usize,
    oldest: BTreeSet<(Millis, JobId)>,
    stuck: BTreeSet<JobId>,
}

impl Uncommitted {
    /// Runs `change` on the ledger of `job` and updates the totals.
    pub(crate) fn follow<T>(
        &mut self,
        job: JobId,
        ledger: &mut Ledger,
        change: impl FnOnce(&mut Ledger) -> T,
    ) -> T {
        let (bytes, oldest) = (ledger.bytes, ledger.oldest());
        let result = change(ledger);
        self.bytes = self.bytes - bytes + ledger.bytes;
        if ledger.is_stuck {
            self.stuck.insert(job);
        } else {
            self.stuck.remove(&job);
        }
        if oldest != ledger.oldest() {
            if let Some(since) = oldest {
                self.oldest.remove(&(since, job));
            }
            self.oldest
                .extend(ledger.oldest().map(|since| (since, job)));
        }
        result
    }

    /// Returns the estimated memory of all uncommitted deltas, in bytes.
    pub(crate) const fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns a job whose last delta, its end, the store rejects.
    pub(crate) fn stuck_job(&self) -> Option<JobId> {
        self.stuck.first().copied()
    }

    /// Backpressure on assignment: the uncommitted deltas are too large or too old.
    pub(crate) fn is_too_much(&self, now: Millis) -> bool {
        let is_old = self
            .oldest
            .first()
            .is_some_and(|(since, _)| now.since(*since) > MAX_UNCOMMITTED_MS);
        is_old || self.is_too_large()
    }

    /// Backpressure on results: the uncommitted deltas are too large.
    pub(crate) const fn is_too_large(&self) -> bool {
        self.bytes > MAX_UNCOMMITTED_BYTES
    }
}

#[cfg(test)]
impl Ledger {
    pub(crate) const fn bytes(&self) -> usize {
        self.bytes
    }
}
