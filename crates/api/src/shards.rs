//! Shard progress, workers and errors of a job.

use serde::{Deserialize, Serialize};
use shared::ids::WorkerId;

use super::{IsoTime, JsNumber, ShardCounts, ShardError};

/// Response to `GET /api/jobs/:id/shards`. Its size does not grow with the number of shards.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct JobShards {
    /// Time of this snapshot.
    pub now: IsoTime,
    /// Submission time.
    pub created_at: IsoTime,
    /// End time; null while the job is unfinished.
    pub ended_at: Option<IsoTime>,
    /// Shard counts.
    pub shards: ShardCounts,
    /// Shards from this index on have never been assigned.
    pub handed_out: u64,
    /// Shards assigned to workers.
    pub in_flight: u64,
    /// Some running shards, longest-running first.
    pub running: Vec<ShardRun>,
    /// Shard statistics, which are kept for running and recently finished jobs. Of other jobs they have only the
    /// errors, and are null if no shard has failed.
    pub tally: Option<ShardStatistics>,
    /// The exceptions that a script has reported for this job. Their counts are those of the whole script.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub exceptions: Vec<super::CallException>,
}

/// A shard that a worker runs.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ShardRun {
    /// Shard index, from 0.
    pub shard: u64,
    /// Attempt number, from 1.
    pub attempt: u32,
    /// The worker that runs it.
    pub worker_id: WorkerId,
    /// Lower bound of its run time so far, in milliseconds.
    pub run_ms: u64,
    /// Whether the shard is a straggler that was also assigned to a second worker.
    pub doubled: bool,
    /// The progress that it has reported, from 0 to 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub progress: Option<f64>,
}

/// Statistics of a job's shards. Only the errors are stored; the others begin when the server starts.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[cfg_attr(feature = "schema", schemars(rename = "ShardTally"))]
pub struct ShardStatistics {
    /// Progress by shard position.
    pub map: ShardMap,
    /// The first 1,000 workers, in the order of their first result.
    pub workers: Vec<ShardWorker>,
    /// Shard errors, in order of first occurrence.
    pub errors: Vec<ShardError>,
    /// Failed shards whose errors did not fit in `errors`.
    pub other_errors: u64,
    /// Histogram of completed shards by run time: below 1 ms, then below 2, 4, 8 and so on.
    pub run_times: Vec<u64>,
    /// Progress and partial results over time.
    pub history: ShardHistory,
}

/// A row of cells that covers the shards in order. Each list ends with its last non-empty cell.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ShardMap {
    /// Adjacent shards per cell: 1 up to 10,000 shards, otherwise enough for at most 4,096 cells.
    pub shards_per_cell: u64,
    /// Completed shards of each cell.
    pub done: Vec<u32>,
    /// Completed shards of each cell that failed.
    pub failed: Vec<u32>,
    /// Mean run time of each cell's completed shards, in milliseconds.
    pub run_ms: Vec<u32>,
    /// The worker that completed each shard, as a 1-based index into `workers`, or 0 if unknown; only with one shard
    /// per cell.
    pub worker: Vec<u16>,
}

/// A worker's contribution to a job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ShardWorker {
    /// The worker's id.
    pub worker_id: WorkerId,
    /// Shards completed.
    pub completed: u64,
    /// Attempts that ended in an error or a timeout, including those that were retried.
    pub failed: u64,
    /// Units of the completed shards.
    pub units: u64,
    /// Total run time of the completed shards, in milliseconds.
    pub run_ms: u64,
    /// Total slot time available to the job, in milliseconds: from the worker's first shard to its last result,
    /// excluding gaps over 30 seconds. The difference from `run_ms` was spent in transit, waiting, or on other jobs.
    #[serde(default)]
    pub slot_ms: u64,
}

/// Time series of a job's progress. Points are further apart the longer the job runs.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ShardHistory {
    /// Names of the values.
    pub names: Vec<String>,
    /// Oldest first.
    pub points: Vec<ShardPoint>,
}

/// One sample of a job's progress.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ShardPoint {
    /// Milliseconds since the job was accepted.
    pub at_ms: u64,
    /// Completed shards.
    pub completed: u64,
    /// The partial result, in the order of `names`.
    pub values: Vec<JsNumber>,
}
