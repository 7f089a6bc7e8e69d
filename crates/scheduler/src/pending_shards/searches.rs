//! Drops the shards after a search's hit, which cannot change its answer.

use super::{Holder, PendingShards};

impl PendingShards {
    pub(crate) const fn needs(&self, shard: u64) -> bool {
        shard <= self.last_needed
    }

    /// Drops the shards after `hit`, of which all held ones must be tracked. Returns the attempts to revoke. A shard
    /// with votes stays, because it may be the sample that earlier results wait for.
    pub(crate) fn drop_after(&mut self, hit: u64) -> Vec<Holder> {
        self.last_needed = hit;
        self.ungranted = 0;
        self.drop_later_fresh();
        self.dropped += self.withheld.split_off(hit + 1).len() as u64;
        let later = self
            .tracked
            .range(hit + 1..)
            .filter(|(_, entry)| entry.devices.is_empty());
        let later: Vec<u64> = later.map(|(shard, _)| *shard).collect();
        self.dropped += later.len() as u64;
        later
            .into_iter()
            .flat_map(|shard| self.remove(shard))
            .collect()
    }

    pub(super) fn drop_later_fresh(&mut self) {
        let Some(end) = self.last_needed.checked_add(1) else {
            return;
        };
        self.fresh.retain_mut(|range| {
            let later = range.end - end.clamp(range.start, range.end);
            range.end -= later;
            self.fresh_count -= later;
            self.dropped += later;
            range.start < range.end
        });
    }
}
