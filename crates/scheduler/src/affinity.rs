//! Index of the workers' executors by environment.

use std::collections::BTreeMap;

use crate::event::Environment;
use crate::status::Status;

#[derive(Debug, Default)]
pub(crate) struct Affinity {
    /// The number of workers that load each environment.
    loading: BTreeMap<Environment, usize>,
}

impl Affinity {
    pub(crate) fn add_report(&mut self, status: &Status) {
        for environment in status.loading() {
            *self.loading.entry(*environment).or_default() += 1;
        }
    }

    pub(crate) fn remove_report(&mut self, status: &Status) {
        for environment in status.loading() {
            crate::candidates::decrement(&mut self.loading, *environment);
        }
    }

    pub(crate) fn loading(&self, environment: Environment) -> usize {
        self.loading.get(&environment).copied().unwrap_or(0)
    }
}
