//! Indexes of workers by their executors, cached files and resources.

use std::collections::{BTreeMap, BTreeSet};

use shared::ids::WorkerSessionId;

use crate::candidates::decrement;
use crate::event::Environment;
use crate::resources::IdleByResources;
use crate::status::Status;

const FIRST: WorkerSessionId = WorkerSessionId::from_bytes([0; 16]);
const LAST: WorkerSessionId = WorkerSessionId::from_bytes([u8::MAX; 16]);

/// Idle workers by environment or file list, and by their position in the queue of idle workers.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct IdleIndex(BTreeSet<(Environment, u64, WorkerSessionId)>);

impl IdleIndex {
    /// Returns the workers for `key`, most recently idle first, so that consecutive calls stay on one device.
    pub(crate) fn get(&self, key: Environment) -> impl Iterator<Item = WorkerSessionId> {
        let found = self.0.range((key, 0, FIRST)..=(key, u64::MAX, LAST));
        found.rev().map(|(_, _, id)| *id)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    fn shift(&mut self, key: Environment, id: WorkerSessionId, old: Option<u64>, new: Option<u64>) {
        if let Some(old) = old {
            self.0.remove(&(key, old, id));
        }
        self.0.extend(new.map(|new| (key, new, id)));
    }
}

#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Affinity {
    pub(crate) idle_warm: IdleIndex,
    pub(crate) idle_with_files: IdleIndex,
    pub(crate) idle_by_resources: IdleByResources,
    /// The number of workers that load each environment, and that are warm for it.
    loading: BTreeMap<Environment, usize>,
    warm: BTreeMap<Environment, usize>,
}

impl Affinity {
    /// Indexes a worker's report. `idle` is its position in the queue of idle workers.
    pub(crate) fn add_report(&mut self, id: WorkerSessionId, status: &Status, idle: Option<u64>) {
        for environment in status.loading() {
            *self.loading.entry(*environment).or_default() += 1;
        }
        for (environment, _) in status.warm() {
            *self.warm.entry(*environment).or_default() += 1;
        }
        self.move_idle(id, status, None, idle);
    }

    pub(crate) fn remove_report(
        &mut self,
        id: WorkerSessionId,
        status: &Status,
        idle: Option<u64>,
    ) {
        for environment in status.loading() {
            decrement(&mut self.loading, *environment);
        }
        for (environment, _) in status.warm() {
            decrement(&mut self.warm, *environment);
        }
        self.move_idle(id, status, idle, None);
    }

    /// Updates the indexes after a worker moved in the queue of idle workers.
    pub(crate) fn move_idle(
        &mut self,
        id: WorkerSessionId,
        status: &Status,
        old: Option<u64>,
        new: Option<u64>,
    ) {
        if old == new {
            return;
        }
        let resources = status.limits().resources;
        if status.is_reported() || resources.group.is_some() {
            self.idle_by_resources.shift(resources, id, old, new);
        }
        for (environment, _) in status.warm() {
            self.idle_warm.shift(*environment, id, old, new);
        }
        for files in status.files() {
            self.idle_with_files.shift(*files, id, old, new);
        }
    }

    pub(crate) fn loading(&self, environment: Environment) -> usize {
        self.loading.get(&environment).copied().unwrap_or(0)
    }

    /// Whether a worker gets none of an environment's shards until it has loaded, because others can run
    /// them sooner.
    pub(crate) fn defers(&self, status: &Status, environment: Environment) -> bool {
        status.is_only_loading(environment) && self.warm.contains_key(&environment)
    }
}
