//! New jobs that start with some results of an earlier one.

use std::collections::BTreeSet;

use range_set_blaze::RangeSetBlaze;
use shared::ids::JobId;

use crate::error::StoreFuture;
use crate::jobs::{NewJob, UnfinishedJob};
use crate::ranges::between;

pub trait ReuseStore {
    /// Returns the shards of an ended job whose last result is a failure.
    fn failed_shards(&self, job: JobId) -> StoreFuture<RangeSetBlaze<u64>>;

    /// Stores a job that was just submitted, with copies of results as its completed shards.
    fn insert_reusing(&self, job: NewJob, results: ReusedResults) -> StoreFuture<Reusing>;
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReusedResults {
    /// Sorted by `to`, without overlaps there, and without failed shards.
    pub ranges: Vec<ReusedRange>,
}

/// `count` consecutive shards, from shard `from` of the earlier `job` to shard `to` of the new one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReusedRange {
    pub job: JobId,
    pub from: u64,
    pub to: u64,
    pub count: u64,
}

impl ReusedResults {
    pub fn jobs(&self) -> BTreeSet<JobId> {
        self.ranges.iter().map(|range| range.job).collect()
    }

    pub fn count(&self) -> u64 {
        self.ranges.iter().map(|range| range.count).sum()
    }

    /// Returns the shards of the new job that need not run.
    pub(crate) fn completed(&self) -> RangeSetBlaze<u64> {
        let sets = self
            .ranges
            .iter()
            .map(|it| between(it.to, it.to + it.count));
        sets.flat_map(RangeSetBlaze::into_ranges).collect()
    }
}

#[derive(Debug, Clone, PartialEq)]
pub enum Reusing {
    Unfinished(Box<UnfinishedJob>),
    /// Every result was copied, and the store has ended the job.
    Done,
    /// The earlier job was deleted or retried meanwhile, so nothing was stored.
    EarlierChanged,
}
