//! Failed shards that wait for a [second opinion](crate::browsers) from another browser.

use shared::ids::WorkerId;

use super::PendingShards;
use super::tracked::KeptFailure;
use crate::browsers::relevance;
use crate::candidates::{Candidates, Opinions};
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

    /// Keeps a tracked shard's failure, unless it has a more relevant one.
    pub(crate) fn keep_failure(&mut self, shard: u64, failure: KeptFailure) {
        let kept = &mut self.entry(shard).kept_failure;
        if kept.as_ref().is_none_or(|it| {
            relevance(it.browser, &it.result) <= relevance(failure.browser, &failure.result)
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

    /// Unqueues up to `most` shards on which the worker's opinion is wanted.
    pub(super) fn take_for_opinion(
        &mut self,
        most: usize,
        worker: (&WorkerId, DeviceIdentity),
        candidates: Candidates<'_>,
    ) -> Vec<u64> {
        let queued = self.awaiting_opinions.iter().copied();
        let wanted = queued.filter(|shard| self.tracked[shard].is_for(worker, candidates));
        let taken: Vec<u64> = wanted.take(most).collect();
        for shard in &taken {
            self.awaiting_opinions.remove(shard);
        }
        taken
    }
}
