//! Shards of a cross-checked job whose results wait for confirmation by other devices.

use shared::ids::WorkerId;

use super::tracked::Tracked;
use super::{Holder, MAX_AWAITING_VOTES, PendingShards};
use crate::candidates::Candidates;
use crate::event::DeviceIdentity;

impl PendingShards {
    /// Shards with an unchecked result waiting, for which no check is scheduled.
    pub(crate) const fn unchecked(&self) -> u64 {
        self.unchecked
    }

    /// Whether no candidate may vote on any shard that still needs confirmation.
    pub(crate) fn lacks_devices(&self, candidates: Candidates<'_>) -> bool {
        let has_voter = |others: &[DeviceIdentity]| candidates.has_other_device(others);
        !self.awaiting_votes.is_empty()
            && (self.is_exhausted() || self.awaiting_votes.len() >= MAX_AWAITING_VOTES)
            && self.awaiting_votes.shards(has_voter).next().is_none()
    }

    /// Records that `worker` is slow to confirm a result, so a less independent device may vote instead.
    pub(crate) fn note_late_device(&mut self, shard: u64, worker: &WorkerId) {
        let entry = self.entry(shard);
        if !entry.devices.is_empty() {
            entry.note_late(worker);
        }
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

    /// Removes up to `most` shards that await confirmation, selected by `goes` from their voters.
    pub(crate) fn refer(
        &mut self,
        most: usize,
        goes: impl Fn(&[DeviceIdentity]) -> bool,
    ) -> Vec<u64> {
        let shards: Vec<u64> = self.awaiting_votes.shards(goes).take(most).collect();
        for shard in &shards {
            self.unqueue(*shard);
            self.tracked.remove(shard);
            self.time_slices.remove(shard);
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
}
