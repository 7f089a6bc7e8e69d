//! The group, memory and features that a worker has or a job requires, and the index that matches them.

use std::collections::{BTreeMap, BTreeSet};

use shared::features::FeatureSet;
use shared::ids::WorkerSessionId;
use shared::language::Language;

use crate::group::Group;
use crate::refusal::Refusal;

/// Group, memory and features. Real devices have few distinct values, so workers are indexed by them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Resources {
    /// The first field, so that a group's entries are adjacent in an index.
    pub group: Option<Group>,
    /// Memory for one shard.
    pub memory_mb: u32,
    pub features: FeatureSet,
    /// The language that a job needs. A worker has the default here, and its languages in `features`.
    pub language: Language,
}

impl Resources {
    /// Whether a worker with these resources may run a job that has these requirements.
    pub fn cover(self, required: Self) -> bool {
        self.shortfall(required).is_none()
    }

    /// Returns the first of the requirements that these resources do not meet.
    pub(crate) fn shortfall(self, required: Self) -> Option<Refusal> {
        if !required.admits(self.group) {
            Some(Refusal::Group)
        } else if !self.features.runs(required.language) {
            Some(Refusal::Language)
        } else if required.features.has_gpu() && !self.features.has_gpu() {
            Some(Refusal::NoGpu)
        } else if !self.features.contains(required.features) {
            Some(Refusal::Features)
        } else {
            (self.memory_mb < required.memory_mb).then_some(Refusal::Memory)
        }
    }

    /// Whether a worker that has reported nothing might miss these requirements.
    pub(crate) fn is_demanding(self) -> bool {
        self.in_any_language() != Self::default()
    }

    fn in_any_language(self) -> Self {
        Self {
            language: Language::default(),
            ..self
        }
    }

    /// Whether these requirements allow a worker of `group`.
    pub(crate) fn admits(self, group: Option<Group>) -> bool {
        self.group.is_none() || self.group == group
    }

    /// Returns the entries of an index that cover these requirements, without visiting those of other groups.
    pub(crate) fn find_in<T>(self, index: &BTreeMap<Self, T>) -> impl Iterator<Item = &T> {
        let entries = index
            .range(self.in_any_language()..)
            .take_while(move |(it, _)| self.admits(it.group));
        entries.filter_map(move |(it, value)| it.cover(self).then_some(value))
    }
}

/// Idle workers by their resources, and by their position in the queue of idle workers.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct IdleByResources(BTreeMap<Resources, BTreeSet<(u64, WorkerSessionId)>>);

impl IdleByResources {
    /// The suitable workers, those with the least memory first.
    pub(crate) fn covering(&self, required: Resources) -> impl Iterator<Item = WorkerSessionId> {
        let suitable = required.find_in(&self.0);
        suitable.flat_map(|workers| workers.iter().map(|(_, id)| *id))
    }

    pub(crate) fn shift(
        &mut self,
        key: Resources,
        id: WorkerSessionId,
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
