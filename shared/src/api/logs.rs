//! The output of a job's shards.

use serde::{Deserialize, Serialize};

/// One line of the response to `GET /api/jobs/:id/logs`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct LogLine {
    /// The line's number in the job's log, from 1. A gap means that lines were dropped.
    pub seq: u64,
    /// The shard that printed it.
    pub shard: u64,
    /// `[level] text`, as a device reported it.
    pub line: String,
}
