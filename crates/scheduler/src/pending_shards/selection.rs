//! The selection of a worker's next shards, which changes nothing, and the step that issues them.

use shared::ids::WorkerId;
use shared::time::Millis;

use super::{Holder, Issued, MAX_AWAITING_VOTES, MAX_WAITING, PendingShards};
use crate::candidates::Candidates;
use crate::event::DeviceIdentity;

/// The shards that a worker would get next. It is valid until the job's pending shards change.
#[derive(Debug, Default)]
pub(crate) struct Selection {
    /// Shards that were, or may have been, assigned before.
    repeated: Vec<u64>,
    /// The number of fresh shards that follow them.
    fresh: u64,
}

impl Selection {
    pub(crate) const fn is_empty(&self) -> bool {
        self.repeated.is_empty() && self.fresh == 0
    }
}

impl PendingShards {
    /// Selects up to `most` shards for `worker`: second opinions, retries, votes, and then new shards.
    pub(crate) fn select(
        &self,
        most: usize,
        (worker, device): (&WorkerId, DeviceIdentity),
        candidates: Candidates<'_>,
    ) -> Selection {
        let is_for = |shard: &u64| self.tracked[shard].is_for((worker, device), candidates);
        let may_run = |tried: &[WorkerId]| candidates.may_run(worker, tried);
        let may_vote = |others: &[DeviceIdentity]| candidates.may_vote(device, others);
        let opinions = self.awaiting_opinions.iter().copied().filter(is_for);
        let votes = self.awaiting_votes.shards(may_vote).filter(is_for);
        let queued = opinions.chain(self.requeued.shards(may_run)).chain(votes);
        let mut repeated: Vec<u64> = queued.take(most).collect();
        let mut fresh = 0;
        if self.queued_retries() < MAX_WAITING && self.awaiting_votes.len() < MAX_AWAITING_VOTES {
            if !self.is_withholding {
                repeated.extend(self.withheld.iter().take(most - repeated.len()));
            }
            fresh = self.fresh_count.min((most - repeated.len()) as u64);
        }
        Selection { repeated, fresh }
    }

    /// Selects a suspect shard for `worker` to run alone.
    pub(crate) fn select_suspect(
        &self,
        worker: (&WorkerId, DeviceIdentity),
        candidates: Candidates<'_>,
        now: Millis,
    ) -> Selection {
        let may_try = |shard: &u64| self.tracked[shard].may_be_tried_by(worker, candidates, now);
        let repeated = Vec::from_iter(self.suspects.shards(|_| true).find(may_try));
        Selection { repeated, fresh: 0 }
    }

    /// Assigns the selected shards to `worker`. `holders` are the attempts that they become, in order.
    pub(crate) fn issue(
        &mut self,
        selection: Selection,
        worker: &WorkerId,
        holders: impl Iterator<Item = Holder>,
    ) -> Vec<Issued> {
        let mut issued = Vec::new();
        for (shard, holder) in selection.repeated.into_iter().zip(holders) {
            if !self.unqueue(shard) {
                self.withheld.remove(shard);
            }
            self.tracked.entry(shard).or_default().note_given(worker);
            issued.push(self.issue_tracked(shard, holder));
        }
        self.issue_fresh(selection.fresh, &mut issued);
        self.in_flight += issued.len() as u64;
        issued
    }
}
