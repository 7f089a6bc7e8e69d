//! Recovery of attempts from before a restart, proved by the tickets that workers present.

use std::collections::BTreeMap;

use shared::ids::{Nonce, WorkerSessionId};
use shared::limits::{MAX_ATTEMPTS_PER_LEAF, MAX_RANGES_PER_MESSAGE};
use shared::wire::{Held, Stage};

use super::Scheduler;
use crate::assignment_batch::{AssignmentBatch, Slot, SlotState, attempt};
use crate::event::JobAssignment;
use crate::pending_shards::Holder;
use crate::session::Unproved;

/// Heartbeats after which tickets are no longer awaited. They follow the welcome directly, so they precede
/// the second heartbeat.
const BEATS_FOR_TICKETS: u32 = 2;

impl Unproved {
    pub(crate) fn note_beat(&mut self) {
        self.beats += 1;
        if self.beats >= BEATS_FOR_TICKETS {
            *self = Self::default();
        }
    }
}

impl Scheduler {
    /// Records the listed attempts of unknown batches, and returns those batches' nonces.
    pub(super) fn expect_tickets(&mut self, id: WorkerSessionId, held: &[Held]) -> Vec<Nonce> {
        let Some(session) = self.sessions.change(id) else {
            return Vec::new();
        };
        let mut batches: BTreeMap<Nonce, Vec<Held>> = BTreeMap::new();
        let mut attempts = 0_u32;
        for entry in held.iter().take(MAX_RANGES_PER_MESSAGE) {
            let nonce = entry.range.nonce;
            if session.batches.contains_key(&nonce) || session.closed(nonce).is_some() {
                continue;
            }
            if entry.stage != Stage::Finished {
                let count = entry.range.count.min(MAX_ATTEMPTS_PER_LEAF as u32);
                attempts = attempts.saturating_add(count);
            }
            batches.entry(nonce).or_default().push(*entry);
        }
        let unknown = batches.keys().copied().collect();
        session.unproved = Unproved {
            batches,
            attempts,
            beats: 0,
        };
        unknown
    }

    /// Restores a ticket's attempts that the worker holds and that are still needed, and revokes the others.
    pub(super) fn on_ticket(&mut self, id: WorkerSessionId, nonce: Nonce, jobs: &[JobAssignment]) {
        let Some(session) = self.sessions.change(id) else {
            return;
        };
        let Some(held) = session.unproved.batches.remove(&nonce) else {
            return;
        };
        // Restoring an attempt would let the session fetch the job's files and checkpoints.
        let mut known = jobs.iter().filter_map(|it| self.jobs.get(&it.job));
        if !known.all(|it| it.exclusions.required.admits(session.device.group)) {
            return self.revoke_unknown(id, &held);
        }
        let (_, serial) = self.nonces.peek();
        self.nonces.advance();
        let (batch, numbers) = read_ticket(AssignmentBatch::new(serial, self.now, false), jobs);
        let stages = stages(&held, batch.len());
        let claimed: u32 = held
            .iter()
            .filter(|entry| entry.stage != Stage::Finished)
            .map(|entry| entry.range.count.min(MAX_ATTEMPTS_PER_LEAF as u32))
            .fold(0, u32::saturating_add);
        session.unproved.attempts = session.unproved.attempts.saturating_sub(claimed);
        session.add_batch(nonce, batch, self.now);
        for JobAssignment { job, .. } in jobs {
            if let Some(it) = self.jobs.change(*job) {
                session.jobs.entry(*job).or_default().owner = it.owner;
                it.members.insert(id);
            }
        }
        for (index, number) in (0..).zip(numbers) {
            let holder = Holder {
                session: id,
                attempt: attempt(nonce, index),
            };
            match stages.get(&index) {
                Some(stage) => self.return_attempt(holder, *stage, number),
                None => self.forget_attempt(holder),
            }
        }
    }

    pub(super) fn forget_attempt(&mut self, holder: Holder) {
        if let Some(session) = self.sessions.change(holder.session) {
            session.give_up(holder.attempt);
        }
    }
}

/// Rebuilds a batch from its ticket, with every attempt `Taken`. Also returns the attempt numbers.
fn read_ticket(mut batch: AssignmentBatch, jobs: &[JobAssignment]) -> (AssignmentBatch, Vec<u32>) {
    let mut numbers = Vec::new();
    let shards = jobs
        .iter()
        .flat_map(|job| job.shards.iter().map(|shard| (job.job, *shard)));
    for (job, (shard, number)) in shards.take(MAX_ATTEMPTS_PER_LEAF) {
        let slot = Slot {
            shard: shard.0,
            lease: shared::time::Millis::default(),
            state: SlotState::Taken,
            is_tracked: true,
        };
        batch.push(job, slot);
        numbers.push(number);
    }
    (batch, numbers)
}

/// Returns the reported stage of each listed attempt of a batch of length `len`.
fn stages(held: &[Held], len: u32) -> BTreeMap<u32, Stage> {
    held.iter()
        .flat_map(|entry| {
            let end = entry.range.indices().end.min(len);
            (entry.range.first..end).map(|index| (index, entry.stage))
        })
        .collect()
}
