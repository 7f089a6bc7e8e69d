//! The server's view of which attempts have a slot, and since when.
//!
//! Heartbeats are too rare to tell, but workers start attempts in order: each result starts the next. Times are those at
//! which the server would hear of a start, so that the time until a result arrives is its run time.

use std::collections::BTreeSet;

use shared::ids::{AttemptId, JobId, Nonce};
use shared::time::Millis;

use super::Session;
use crate::assignment_batch::{AssignmentBatch, Slot, attempt};

/// An attempt that has got a slot.
#[derive(Debug, Clone, Copy)]
pub(super) struct Started {
    pub(super) attempt: AttemptId,
    pub(super) job: JobId,
    pub(super) shard: u64,
    pub(super) since: Millis,
    pub(super) has_result: bool,
    pub(super) is_preempted: bool,
    /// The end of its own loading, once the worker has begun to load for a later attempt.
    pub(super) loaded_at: Option<Millis>,
}

impl Started {
    pub(super) const fn new(attempt: AttemptId, job: JobId, shard: u64, since: Millis) -> Self {
        Self {
            attempt,
            job,
            shard,
            since,
            has_result: false,
            is_preempted: false,
            loaded_at: None,
        }
    }
}

/// A held attempt.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Run {
    pub(crate) attempt: AttemptId,
    pub(crate) job: JobId,
    pub(crate) slot: Slot,
    /// The time at which the server assigned the attempt to the worker. The worker's messages never change it.
    pub(crate) sent: Millis,
    /// Run time so far, in milliseconds.
    pub(crate) run_ms: u64,
    /// The rest of the round trip of an attempt that was just sent.
    pub(crate) starts_in_ms: u64,
}

impl Run {
    fn of(batch: &AssignmentBatch, attempt: AttemptId, start: Millis, now: Millis) -> Option<Self> {
        Some(Self {
            attempt,
            slot: batch.slot(attempt.index).filter(Slot::is_held)?,
            job: batch.segment(attempt.index)?.0,
            sent: batch.sent,
            run_ms: now.since(start),
            starts_in_ms: start.since(now),
        })
    }
}

impl Session {
    /// Gives the slots that have become free to the oldest waiting attempts.
    pub(crate) fn start_next(&mut self, now: Millis) {
        let mut started = std::mem::take(&mut self.started);
        let ended = started.extract_if(.., |it| self.held_shard(it.attempt).is_none());
        let stopped: Vec<_> = ended
            .filter(|it| !it.has_result && it.since < now)
            .collect();
        self.stopped.extend(stopped);
        self.started = started;
        let free = (self.busy_slots() as usize).saturating_sub(self.started.len());
        self.blocked.retain(|until| *until > now);
        if free > 0 {
            for run in Vec::from_iter(self.waiting().take(free)) {
                let is_full = self.started.len() + self.blocked.len() >= self.slots as usize;
                let since = self.blocked.pop_if(|_| is_full).unwrap_or(now);
                self.started
                    .push(Started::new(run.attempt, run.job, run.slot.shard, since));
            }
        }
    }

    /// Marks a running attempt that is about to be stopped for another owner.
    pub(crate) fn note_preempted(&mut self, attempt: AttemptId) {
        if let Some(started) = self.started.iter_mut().find(|it| it.attempt == attempt) {
            started.is_preempted = true;
        }
    }

    /// Records that a slot stays busy with a revoked attempt.
    pub(crate) fn block_slot(&mut self, until: Millis) {
        self.blocked
            .insert(self.blocked.partition_point(|it| *it > until), until);
        self.blocked.truncate(self.slots as usize);
    }

    /// Lets the attempts that the worker has reported as running displace those that were only assumed to.
    pub(crate) fn note_reported_starts(&mut self, now: Millis) {
        let reported = self
            .waiting()
            .filter(|it| it.slot.running_since().is_some());
        let reported = reported.take(self.slots as usize);
        let reported: Vec<_> = reported
            .map(|it| Started::new(it.attempt, it.job, it.slot.shard, now))
            .collect();
        if !reported.is_empty() {
            let mut started = std::mem::take(&mut self.started);
            started.extend(reported);
            started.sort_by_key(|Started { attempt: it, .. }| {
                let slot = self.batches.get(&it.nonce).and_then(|of| of.slot(it.index));
                slot.and_then(|it| it.running_since()).is_none()
            });
            started.truncate(self.slots as usize);
            self.started = started;
        }
    }

    /// Discards the time that has passed for all attempts, after the worker was away.
    pub(crate) fn restart_clocks(&mut self, now: Millis) {
        self.busy_since = now;
        self.blocked.clear();
        for started in &mut self.started {
            started.since = now;
        }
        for batch in self.batches.values_mut() {
            batch.measures_latency = false;
        }
    }

    /// The attempts that have no slot yet, oldest first.
    pub(crate) fn waiting(&self) -> impl Iterator<Item = Run> {
        let mut batches: Vec<_> = self
            .batches
            .iter()
            .filter(|(_, it)| it.held() > 0)
            .collect();
        batches.sort_unstable_by_key(|(_, batch)| batch.serial);
        let held = batches.into_iter().flat_map(|(nonce, batch)| {
            let held = batch.slots().filter(|(_, slot)| slot.is_held());
            held.filter_map(|(index, _)| {
                Run::of(batch, attempt(*nonce, index), batch.sent, batch.sent)
            })
        });
        held.filter(|run| self.started.iter().all(|it| it.attempt != run.attempt))
    }

    pub(crate) fn running(&self) -> BTreeSet<AttemptId> {
        self.started.iter().map(|it| it.attempt).collect()
    }

    /// The attempts that have a slot.
    pub(crate) fn runs(&self, now: Millis) -> Vec<Run> {
        let started = self.started.iter();
        let runs =
            started.filter_map(|it| self.run(self.batches.get(&it.attempt.nonce)?, *it, now));
        runs.collect()
    }

    /// Like [`Session::runs`], for a batch that was taken out of the session.
    pub(crate) fn runs_in(&self, nonce: Nonce, batch: &AssignmentBatch, now: Millis) -> Vec<Run> {
        let started = self.started.iter().filter(|it| it.attempt.nonce == nonce);
        started.filter_map(|it| self.run(batch, *it, now)).collect()
    }

    fn run(
        &self,
        batch: &AssignmentBatch,
        Started { attempt, since, .. }: Started,
        now: Millis,
    ) -> Option<Run> {
        let arrival = batch.sent.plus(self.latency.delay_ms() as u64);
        Run::of(batch, attempt, since.max(arrival), now)
    }

    /// Returns the time since an attempt got a slot, less a round trip; 0 if it has none.
    pub(crate) fn elapsed_ms(&self, attempt: AttemptId, now: Millis) -> u64 {
        let found = self.started.iter().find(|it| it.attempt == attempt);
        found.map_or(0, |it| {
            now.since(it.since.plus(self.latency.delay_ms() as u64))
        })
    }

    /// Returns the time since a run started or its progress last rose.
    pub(crate) fn unchanged_ms(&self, run: Run, now: Millis) -> u64 {
        let progress = self.progress(run.attempt);
        progress.map_or(run.run_ms, |(_, at)| now.since(at))
    }
}
