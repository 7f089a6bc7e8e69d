//! Failed shards that wait for a [second opinion](crate::browsers) from another browser.

use super::PendingShards;
use super::tracked::{KeptFailure, MemoryRecord};
use crate::browsers::prefers_later;
use crate::candidates::Opinions;
use crate::event::DeviceIdentity;

impl PendingShards {
    /// Whether a shard waits for a second opinion that no worker is computing.
    pub(crate) fn has_queued_opinions(&self) -> bool {
        !self.awaiting_opinions.is_empty()
    }

    /// Returns all shards that wait for a second opinion, queued or not.
    pub(crate) fn open_opinions(&self) -> impl Iterator<Item = (u64, Opinions<'_>)> {
        let tracked = self.tracked.iter();
        tracked.filter_map(|(shard, entry)| Some((*shard, entry.opinions()?)))
    }

    pub(crate) fn kept_failure(&self, shard: u64) -> Option<&KeptFailure> {
        self.tracked.get(&shard)?.kept_failure.as_deref()
    }

    /// Whether a shard that has failed is still open.
    pub(crate) fn has_open_failures(&self) -> bool {
        self.tracked.values().any(|it| !it.witnesses.is_empty())
    }

    /// Returns a failure that stands unless one more attempt succeeds.
    pub(crate) fn likely_failure(&self) -> Option<&KeptFailure> {
        let open = self.tracked.values().filter(|it| it.devices.is_empty());
        let mut likely = open.filter(|it| it.awaits_opinion || it.witnesses.len() > 1);
        likely.find_map(|it| it.kept_failure.as_deref())
    }

    pub(crate) fn memory_record(&self, shard: u64) -> MemoryRecord {
        self.tracked.get(&shard).map_or_default(|it| it.memory)
    }

    pub(crate) fn set_memory_record(&mut self, shard: u64, memory: MemoryRecord) {
        self.entry(shard).memory = memory;
    }

    /// Keeps a tracked shard's failure, unless it has a more relevant one.
    pub(crate) fn keep_failure(&mut self, shard: u64, mut failure: KeptFailure) {
        let kept = &mut self.entry(shard).kept_failure;
        if kept.as_mut().is_none_or(|it| {
            prefers_later(
                (it.browser, &mut it.result),
                (failure.browser, &mut failure.result),
            )
        }) {
            *kept = Some(Box::new(failure));
        }
    }

    /// Starts or ends the wait for a second opinion. It needs a kept failure to fall back on.
    pub(crate) fn set_awaits_opinion(&mut self, shard: u64, awaits_opinion: bool) {
        let was_queued = self.unqueue(shard);
        self.entry(shard).awaits_opinion = awaits_opinion;
        if was_queued {
            self.enqueue(shard);
        }
    }

    /// Counts a held attempt that is far past its time limit as the opinion of `device`, which is not asked again.
    pub(crate) fn note_missed_opinion(&mut self, shard: u64, device: DeviceIdentity) {
        if let Some(entry) = self.tracked.get_mut(&shard)
            && entry.awaits_opinion
            && device.is_new_to(&entry.witnesses)
        {
            entry.witnesses.push(device);
        }
    }
}
