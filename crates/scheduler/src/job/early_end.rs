//! Ends that come before the last shard: a search's hit, and the failure limit.

use http_api::ShardFailure;
use shared::reduce::{Reducer, ReducerState};
use shared::wire::ShardResult;

use super::{Job, below};
use crate::event::JobEnd;

impl Job {
    /// Returns the lowest hit on any node, committed or not.
    pub(super) fn hit(&self) -> Option<u64> {
        self.hit_with(&self.reducer_state)
    }

    /// Returns a committed hit whose later shards have not been dropped yet.
    pub(crate) fn new_hit(&self) -> Option<u64> {
        let hit = self.hit_with(&self.shown.reducer_state)?;
        (!self.is_ending && self.pending_shards.needs(hit + 1)).then_some(hit)
    }

    fn hit_with(&self, own: &ReducerState) -> Option<u64> {
        let reducer = self.reducer.as_ref()?;
        let others = self.shared.iter().map(|it| &it.elsewhere().reducer_state);
        others.chain([own]).filter_map(|it| reducer.hit(it)).min()
    }

    /// Returns the job's reducer if it is a search.
    pub(crate) fn search(&self) -> Option<Reducer> {
        let reducer = self.reducer.as_ref();
        reducer
            .filter(|it| matches!(it, Reducer::First(_)))
            .cloned()
    }

    /// Ends a search once all shards before its hit are completed. With several nodes, only the store knows that.
    pub(super) fn end_if_found(&mut self) {
        if let Some(hit) = self
            .hit()
            .filter(|_| !self.is_ending && !self.is_multi_node())
        {
            let in_batch = self.batch.completed.iter().filter(|it| **it < hit).count();
            if (below(hit) - &self.completed).len() == in_batch as u128 {
                self.end(JobEnd::Reduced);
            }
        }
    }

    /// Ends the job if enough shards have failed on all nodes together, of which `last` is the latest on this one.
    pub(super) fn check_failure_limit(&mut self, last: Option<(u64, &ShardResult)>) {
        let elsewhere = self.shared.as_ref().map_or(0, |it| it.elsewhere().failed);
        let detail = || {
            last.map_or_else(String::new, |(shard, result)| {
                let cause = result.error_message().unwrap_or("no message");
                format!("; shard {shard} failed with: {cause}")
            })
        };
        if !self.is_ending
            && let Some(end) =
                JobEnd::at_failure_limit(self.policy, self.failed_shards + elsewhere, detail)
        {
            self.end(end);
            self.batch.failure = last.map(|(shard, result)| {
                Box::new(ShardFailure {
                    failure_limit: self.policy.max_failures,
                    ..ShardFailure::of(shard, result)
                })
            });
        }
    }
}
