//! A job's record of misses, and its submitter's verdict on that record.

use http_api::JobVerdict;
use serde::{Deserialize, Serialize};
use shared::ids::{Digest32, JobId};
use shared::wire::Misses;

use crate::error::StoreFuture;

const MAX_EXAMPLES: usize = 100;
const MAX_EXAMPLE_CHARS: usize = 200;

pub trait VerdictStore {
    /// Stores the verdict on a job that has ended, and returns whether it did. A rejection is final, and a verdict on
    /// another record than the job's is not stored.
    fn judge(&self, job: JobId, verdict: JobVerdict) -> StoreFuture<bool>;

    /// Returns those of one or more jobs that have a record or a verdict.
    fn jobs_with_records(&self, jobs: Vec<JobId>) -> StoreFuture<Vec<JobId>>;
}

/// What a job's shards have lacked, including those whose results it has reused.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct JobRecord {
    pub misses: Misses,
    /// The first shards that lacked a new path, each with that path.
    pub examples: Vec<(u64, String)>,
    /// A retry of the job removes it.
    pub verdict: Option<JobVerdict>,
}

impl JobRecord {
    /// Returns the name under which a verdict refers to this record.
    pub fn id(&self) -> String {
        let json = serde_json::to_vec(&self.misses).expect("the value is serialisable");
        Digest32::of(&json).to_string()
    }

    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    pub(crate) fn add(&mut self, shard: u64, misses: &Misses) {
        if self.examples.len() < MAX_EXAMPLES
            && let Some(path) = misses.paths.difference(&self.misses.paths).next()
        {
            let path = path.chars().take(MAX_EXAMPLE_CHARS).collect();
            self.examples.push((shard, path));
        }
        self.misses.add(misses);
    }
}
