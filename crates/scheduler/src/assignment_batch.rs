//! An assignment batch: the attempts sent in one signed leaf, and the state of each.
//!
//! Change a state only through [`AssignmentBatch::set`], which keeps the counters consistent.

use std::num::NonZeroU32;
use std::ops::Range;

use shared::ids::{AttemptId, JobId, Nonce};
use shared::time::Millis;
use shared::wire::{Disposition, Stage};

/// A timestamp in whole seconds, to halve its size: there are very many attempts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Second(NonZeroU32);

impl Second {
    /// Returns the first whole second after `now`, saturating at 136 years.
    pub(crate) fn after(now: Millis) -> Self {
        let seconds = u32::try_from(now.0 / 1_000).unwrap_or(u32::MAX);
        Self(NonZeroU32::MIN.saturating_add(seconds))
    }

    fn at(self) -> Millis {
        Millis(u64::from(self.0.get()) * 1_000)
    }
}

/// The state of an attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SlotState {
    /// Held by the worker, with the time at which it was first reported as running.
    Held { running_since: Option<Second> },
    /// The result has arrived, and its disposition waits for a commit.
    Received,
    /// The result has its disposition, and the shard is stored.
    Disposed,
    /// Revoked, but its result still counts if it arrives first.
    Taken,
    /// The attempt was revoked after a timeout, or its worker has been told to stop it. Unlike in the state `Taken`,
    /// the worker does not get the attempt back by listing it in a heartbeat.
    Late,
    /// No result is expected any more.
    Over,
}

impl SlotState {
    /// Returns the state of an attempt whose result got this disposition.
    pub(crate) const fn after_disposition(disposition: Disposition) -> Self {
        match disposition {
            Disposition::Durable | Disposition::Duplicate => Self::Disposed,
            Disposition::Stale | Disposition::Rejected => Self::Over,
        }
    }
}

/// One attempt.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Slot {
    pub(crate) shard: u64,
    /// The attempt is revoked unless renewed before this time.
    pub(crate) lease: Millis,
    pub(crate) state: SlotState,
    /// Whether the shard has its own entry in `pending_shards`.
    pub(crate) is_tracked: bool,
}

impl Slot {
    pub(crate) const fn is_held(&self) -> bool {
        matches!(self.state, SlotState::Held { .. })
    }

    /// Whether the attempt is held by the only worker that was ever given its shard.
    pub(crate) const fn is_plain(&self) -> bool {
        self.is_held() && !self.is_tracked
    }

    pub(crate) const fn is_taken(&self) -> bool {
        matches!(self.state, SlotState::Taken | SlotState::Late)
    }

    /// Returns the time at which the worker first reported the attempt as running.
    pub(crate) fn running_since(&self) -> Option<Millis> {
        match self.state {
            SlotState::Held { running_since } => running_since.map(Second::at),
            SlotState::Received
            | SlotState::Disposed
            | SlotState::Taken
            | SlotState::Late
            | SlotState::Over => None,
        }
    }
}

/// Consecutive attempts of one job.
#[derive(Debug, Clone, Copy)]
struct Segment {
    job: JobId,
    end: u32,
}

#[derive(Debug)]
pub(crate) struct AssignmentBatch {
    /// Orders batches by age.
    pub(crate) serial: u64,
    pub(crate) sent: Millis,
    /// Whether the next result measures latency: the worker held nothing when the batch was sent, and no result has
    /// arrived yet.
    pub(crate) measures_latency: bool,
    segments: Vec<Segment>,
    slots: Vec<Slot>,
    held: u32,
    received: u32,
    taken: u32,
    disposed: u32,
    over: u32,
}

impl AssignmentBatch {
    pub(crate) const fn new(serial: u64, sent: Millis, measures_latency: bool) -> Self {
        Self {
            serial,
            sent,
            measures_latency,
            segments: Vec::new(),
            slots: Vec::new(),
            held: 0,
            received: 0,
            taken: 0,
            disposed: 0,
            over: 0,
        }
    }

    /// Appends an attempt of `job`. Consecutive attempts of one job share a segment.
    pub(crate) fn push(&mut self, job: JobId, slot: Slot) {
        *self.count(slot.state) += 1;
        self.slots.push(slot);
        let end = self.len();
        match self.segments.last_mut().filter(|last| last.job == job) {
            Some(last) => last.end = end,
            None => self.segments.push(Segment { job, end }),
        }
    }

    pub(crate) fn len(&self) -> u32 {
        u32::try_from(self.slots.len()).expect("a leaf holds at most MAX_ATTEMPTS_PER_LEAF")
    }

    pub(crate) fn slot(&self, index: u32) -> Option<Slot> {
        self.slots.get(index as usize).copied()
    }

    pub(crate) fn slots(&self) -> impl DoubleEndedIterator<Item = (u32, Slot)> + '_ {
        (0..self.len()).zip(self.slots.iter().copied())
    }

    /// Returns the job of the attempt at `index`, and the index range of its segment.
    pub(crate) fn segment(&self, index: u32) -> Option<(JobId, Range<u32>)> {
        let position = self
            .segments
            .partition_point(|segment| segment.end <= index);
        let segment = self.segments.get(position)?;
        let start = position
            .checked_sub(1)
            .map_or(0, |before| self.segments[before].end);
        Some((segment.job, start..segment.end))
    }

    /// Returns the index ranges of the attempts of `job`: several if another job's attempts lie between them.
    pub(crate) fn segments_of(&self, job: JobId) -> Vec<Range<u32>> {
        let mut start = 0;
        let mut ranges = Vec::new();
        for segment in &self.segments {
            if segment.job == job {
                ranges.push(start..segment.end);
            }
            start = segment.end;
        }
        ranges
    }

    pub(crate) fn set(&mut self, index: u32, state: SlotState) {
        let slot = &mut self.slots[index as usize];
        let old = std::mem::replace(&mut slot.state, state);
        *self.count(old) -= 1;
        *self.count(state) += 1;
    }

    /// Sets `state` on the `Received` attempts among `indices`, and returns their ranges.
    pub(crate) fn settle(&mut self, indices: Range<u32>, state: SlotState) -> Vec<Range<u32>> {
        let mut runs: Vec<Range<u32>> = Vec::new();
        for index in indices {
            if self.slots[index as usize].state != SlotState::Received {
                continue;
            }
            self.set(index, state);
            match runs.last_mut().filter(|run| run.end == index) {
                Some(run) => run.end += 1,
                None => runs.push(index..index + 1),
            }
        }
        runs
    }

    pub(crate) fn track(&mut self, index: u32) {
        self.slots[index as usize].is_tracked = true;
    }

    pub(crate) fn renew(&mut self, index: u32, lease: Millis) {
        self.slots[index as usize].lease = lease;
    }

    pub(crate) const fn held(&self) -> u32 {
        self.held
    }

    /// Returns the number of results that wait for their disposition.
    pub(crate) const fn received(&self) -> u32 {
        self.received
    }

    pub(crate) const fn taken(&self) -> u32 {
        self.taken
    }

    /// Whether every shard of the batch is stored.
    pub(crate) fn is_settled(&self) -> bool {
        self.disposed == self.len()
    }

    /// Whether no attempt is held, awaits a disposition, or may still return a result that counts.
    pub(crate) const fn is_over(&self) -> bool {
        self.held == 0 && self.received == 0 && self.taken == 0
    }

    fn count(&mut self, state: SlotState) -> &mut u32 {
        match state {
            SlotState::Held { .. } => &mut self.held,
            SlotState::Received => &mut self.received,
            SlotState::Taken | SlotState::Late => &mut self.taken,
            SlotState::Disposed => &mut self.disposed,
            SlotState::Over => &mut self.over,
        }
    }
}

pub(crate) const fn attempt(nonce: Nonce, index: u32) -> AttemptId {
    AttemptId { nonce, index }
}

pub(crate) const fn has_begun(stage: Stage) -> bool {
    match stage {
        Stage::Queued => false,
        Stage::Running | Stage::Finished => true,
    }
}
