//! Migrated attempts, which workers bring from other nodes.
//!
//! Only the node that owns a shard may accept its result. The worker keeps running while this node claims the
//! shard from the store, and a result that arrives first waits here. None of this is stored: the worker keeps
//! the result until it gets a disposition. See `scheduler/handover` for adopting an attempt and for releasing
//! shards to other nodes.

use std::collections::BTreeMap;

use range_set_blaze::RangeSetBlaze;
use shared::ids::WorkerSessionId;
use shared::limits::LEASE_MS;
use shared::time::Millis;
use shared::wire::{ShardResult, Stage};

use crate::pending_shards::Holder;

/// Maximum waiting attempts per job, and total size of their results. Anything beyond is recomputed.
const MAX_MIGRATED: usize = 1 << 16;
const MAX_BYTES: u64 = 64 << 20;

/// An attempt that waits for its shard.
#[derive(Debug)]
pub(crate) struct MigratedAttempt {
    pub(crate) holder: Holder,
    pub(crate) stage: Stage,
    /// The attempt number from the ticket.
    pub(crate) number: u32,
    pub(crate) since: Millis,
    pub(crate) result: Option<ShardResult>,
}

/// The migrated attempts of one job, by shard.
#[derive(Debug, Default)]
pub(crate) struct MigratedAttempts {
    waiting: BTreeMap<u64, MigratedAttempt>,
    bytes: u64,
    /// The shards in the last claim.
    asked_for: RangeSetBlaze<u64>,
    /// Whether another claim is due.
    is_due: bool,
}

impl MigratedAttempts {
    /// Parks an attempt, and returns whether it is parked. Only the first attempt of a shard is.
    pub(crate) fn admit(&mut self, shard: u64, migrated_attempt: MigratedAttempt) -> bool {
        if let Some(known) = self.waiting.get(&shard) {
            return known.holder == migrated_attempt.holder;
        }
        let has_capacity = self.waiting.len() < MAX_MIGRATED;
        if has_capacity {
            self.waiting.insert(shard, migrated_attempt);
            self.is_due = true;
        }
        has_capacity
    }

    /// Whether a result belongs to a parked attempt and fits the size limit.
    pub(crate) fn would_keep(&self, shard: u64, holder: Holder, result: &ShardResult) -> bool {
        self.has(shard, holder) && self.bytes + result.row_bytes() <= MAX_BYTES
    }

    /// Buffers a result that [`MigratedAttempts::would_keep`] has approved.
    pub(crate) fn keep(&mut self, shard: u64, result: ShardResult) {
        if let Some(migrated_attempt) = self.waiting.get_mut(&shard) {
            self.bytes += result.row_bytes();
            migrated_attempt.stage = Stage::Finished;
            migrated_attempt.result = Some(result);
        }
    }

    /// Records that something may have changed on other nodes.
    pub(crate) const fn note_remote_change(&mut self) {
        self.is_due = true;
    }

    pub(crate) fn is_due(&self) -> bool {
        self.is_due && !self.waiting.is_empty()
    }

    /// Returns the shards to claim from the store, and marks the claim as sent.
    pub(crate) fn ask(&mut self) -> RangeSetBlaze<u64> {
        self.is_due = false;
        self.asked_for = self.waiting.keys().collect();
        self.asked_for.clone()
    }

    /// Applies the store's response: removes the attempts whose shards are `granted` or will never be.
    pub(crate) fn apply_response(
        &mut self,
        granted: &RangeSetBlaze<u64>,
        pending: &RangeSetBlaze<u64>,
    ) -> Vec<MigratedAttempt> {
        let settled = (std::mem::take(&mut self.asked_for) - pending) | granted;
        self.take(|shard, _| settled.contains(shard))
    }

    /// Removes the attempts that have waited for a full lease period.
    pub(crate) fn overdue(&mut self, now: Millis) -> Vec<MigratedAttempt> {
        self.take(|_, migrated_attempt| now.since(migrated_attempt.since) >= LEASE_MS)
    }

    pub(crate) fn take_all(&mut self) -> Vec<MigratedAttempt> {
        self.take(|_, _| true)
    }

    /// Drops an attempt that its worker gave back.
    pub(crate) fn forget(&mut self, shard: u64, holder: Holder) {
        if self.has(shard, holder) {
            self.waiting.remove(&shard);
        }
    }

    /// Drops a session's attempts. If the session `goes_on`, those with a buffered result are kept.
    pub(crate) fn forget_session(&mut self, session: WorkerSessionId, goes_on: bool) {
        self.take(|_, migrated_attempt| {
            migrated_attempt.holder.session == session
                && !(goes_on && migrated_attempt.result.is_some())
        });
    }

    /// Whether the attempt is parked and has no result yet.
    fn has(&self, shard: u64, holder: Holder) -> bool {
        let migrated_attempt = self.waiting.get(&shard);
        migrated_attempt.is_some_and(|migrated_attempt| {
            migrated_attempt.holder == holder && migrated_attempt.result.is_none()
        })
    }

    fn take(&mut self, is_meant: impl Fn(u64, &MigratedAttempt) -> bool) -> Vec<MigratedAttempt> {
        let taken = self.waiting.extract_if(.., |shard, migrated_attempt| {
            is_meant(*shard, migrated_attempt)
        });
        let taken: Vec<MigratedAttempt> = taken
            .map(|(_, migrated_attempt)| migrated_attempt)
            .collect();
        let results = taken
            .iter()
            .filter_map(|migrated_attempt| migrated_attempt.result.as_ref());
        self.bytes -= results.map(ShardResult::row_bytes).sum::<u64>();
        taken
    }
}
