//! The memory and features that a worker has or a job requires, and the index that matches them.

use std::collections::{BTreeMap, BTreeSet};

use shared::ids::SessionId;
use shared::job::FeatureSet;

/// Memory and features. Real devices have few distinct values, so workers are grouped by them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Resources {
    /// Memory for one shard.
    pub memory_mb: u32,
    pub features: FeatureSet,
}

impl Resources {
    pub(crate) const fn cover(self, required: Self) -> bool {
        self.memory_mb >= required.memory_mb && self.features.contains(required.features)
    }
}

/// Idle workers by their resources, and by their position in the queue of idle workers.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct IdleByResources(BTreeMap<Resources, BTreeSet<(u64, SessionId)>>);

impl IdleByResources {
    /// The suitable workers, those with the least memory first.
    pub(crate) fn covering(&self, required: Resources) -> impl Iterator<Item = SessionId> {
        let groups = self.0.range(required..);
        let suitable = groups.filter(move |(resources, _)| resources.cover(required));
        suitable.flat_map(|(_, workers)| workers.iter().map(|(_, id)| *id))
    }

    pub(crate) fn shift(
        &mut self,
        key: Resources,
        id: SessionId,
        old: Option<u64>,
        new: Option<u64>,
    ) {
        let workers = self.0.entry(key).or_default();
        if let Some(old) = old {
            workers.remove(&(old, id));
        }
        workers.extend(new.map(|new| (new, id)));
        if workers.is_empty() {
            self.0.remove(&key);
        }
    }
}
