//! Jobs: the submitted spec, and the accumulated deltas from the scheduler.

use http_api::{Checked, ShardError, ShardFailure, TaskBrief};
use range_set_blaze::RangeSetBlaze;
use scheduler::{Delta, Ending, Granted, NodeShards};
use shared::browser::Incompatibility;
use shared::ids::{JobId, ShardIndex};
use shared::job::JobSpec;
use shared::plan::Plan;
use shared::reduce::ReducerState;
use shared::time::UnixMillis;
use shared::wire::ShardResult;

use super::idempotency::IdempotencyRecord;
use crate::error::{StoreError, StoreFuture};
use crate::verdicts::JobRecord;
use crate::viewer::Ownership;

/// A callback for a delta's commit outcome. It is called once, on any thread, and must not block.
pub(crate) type Done = Box<dyn FnOnce(Result<Sharing, StoreError>) + Send>;

/// The response to the scheduler after a delta's commit. Empty unless nodes share the job.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Sharing {
    /// The shards granted for the delta's claim, if it has one.
    pub granted: Option<Granted>,
    /// Set if the job has ended.
    pub over: Option<SharedJobEnd>,
}

pub trait JobStore {
    /// Stores a job that was just submitted.
    fn insert_job(&self, job: NewJob) -> StoreFuture<()>;

    /// Stores the changes of one scheduler step. A delta whose `seq` is already stored succeeds without effect; one
    /// whose predecessor is missing fails with [`StoreError::Gap`]. A job's deltas are applied in call order. There is
    /// no backpressure, so the caller must bound the deltas in flight.
    fn persist(&self, delta: Box<Delta>, done: Done);

    /// Returns a job, or `None` if it is unknown or deleted.
    fn job(&self, job: JobId) -> StoreFuture<Option<StoredJob>>;

    /// Returns a page of a job's results in shard order, starting at `from`: about 256 KiB, and empty only at the end.
    /// Fails with [`StoreError::UnknownJob`] if the job was deleted, or if some of its results were acknowledged.
    fn rows(&self, job: JobId, from: ShardIndex) -> StoreFuture<Vec<(ShardIndex, ShardResult)>>;

    /// Returns a page like [`Self::rows`], but in arrival order, starting after position `after`. Acknowledged results
    /// are skipped.
    fn arrivals(&self, job: JobId, after: u64) -> StoreFuture<Vec<Arrival>>;

    /// Records how many workers contributed to a job, for display only.
    fn note_workers(&self, job: JobId, workers: u64) -> StoreFuture<()>;

    /// Returns the [owner](crate::StoredKey::owner) of a job, which is empty for `CLIENT_API_KEY`, or `None` for an
    /// unknown job.
    fn owner(&self, job: JobId) -> StoreFuture<Option<String>>;

    /// Returns what decides who sees a job, or `None` for an unknown job.
    fn ownership(&self, job: JobId) -> StoreFuture<Option<Ownership>>;

    /// Returns every job without an outcome, oldest first.
    fn unfinished_jobs(&self) -> StoreFuture<Vec<UnfinishedJob>>;

    /// Counts the ended jobs, and lists the `newest` of them without reading the others.
    fn ended_jobs(&self, newest: usize) -> StoreFuture<EndedJobs>;
}

/// A result with its position in the job's arrival order, counted from 1.
#[derive(Debug, Clone, PartialEq)]
pub struct Arrival {
    pub position: u64,
    pub shard: ShardIndex,
    pub result: ShardResult,
}

/// A job as it is submitted.
#[derive(Debug, Clone)]
pub struct NewJob {
    pub job: JobId,
    /// See [`crate::StoredKey::owner`].
    pub owner: String,
    /// The response to replay for a repeated request.
    pub idempotency: Option<IdempotencyRecord>,
    pub created_at: UnixMillis,
    pub spec: JobSpec,
    /// Shards below this index may be assigned without waiting for another commit.
    pub high_water: u64,
    /// Whether its client acknowledges results, which are then deleted.
    pub is_acknowledged: bool,
}

/// A job as it is stored.
#[derive(Debug, Clone, PartialEq)]
pub struct StoredJob {
    pub job: JobId,
    /// See [`crate::StoredKey::owner`].
    pub owner: String,
    pub created_at: UnixMillis,
    /// The time of the job's last stored change.
    pub updated_at: UnixMillis,
    pub spec: JobSpec,
    pub progress: Progress,
    /// `None` while the job is unfinished.
    pub outcome: Option<Outcome>,
    /// The summary of result checks, once the job has ended.
    pub checked: Option<Checked>,
    /// The browsers that could not run the job, once it has ended.
    pub incompatible: Vec<Incompatibility>,
    /// The first errors of its failed shards.
    pub errors: Vec<ShardError>,
    pub record: JobRecord,
    /// The failure of a shard that has ended the job.
    pub failure: Option<Box<ShardFailure>>,
    /// The number of workers that contributed to a sharded job that has ended, if known.
    pub workers: Option<u64>,
}

/// A job's progress: the sum of its deltas.
#[derive(Debug, Clone, PartialEq)]
pub struct Progress {
    /// The sequence number of the last delta; 0 if there is none.
    pub seq: u64,
    /// Number of completed shards.
    pub completed: u64,
    /// The number of completed shards that failed.
    pub failed_shards: u64,
    /// Failed shards that were left out of the result. Loaded only by [`JobStore::job`], not in listings.
    pub skipped: RangeSetBlaze<u64>,
    /// `None` until the first result is folded.
    pub reducer_state: Option<ReducerState>,
    /// Shards below this index may have been assigned.
    pub high_water: u64,
    pub is_paused: bool,
}

impl StoredJob {
    pub fn hit(&self) -> Option<u64> {
        self.spec
            .reducer()?
            .hit(self.progress.reducer_state.as_ref()?)
    }

    /// Returns whether a retry also runs the shards that a cancellation has cut off. Only a job's rows tell which those
    /// are, and nobody waits for cancelled function calls.
    pub fn can_continue(&self) -> bool {
        let keeps_rows = self.spec.reducer().is_some_and(|it| it.keeps_rows());
        self.outcome == Some(Outcome::Cancelled) && keeps_rows && !self.spec.is_calls()
    }

    /// Returns whether a search has a hit; `None` for any other job.
    pub fn has_hit(&self) -> Option<bool> {
        let is_search = self.spec.reducer()?.is_search();
        is_search.then(|| self.hit().is_some())
    }

    /// Returns the progress that clients see. For a finished search, it leaves out the shards after the hit, because
    /// chance decides which of them ran.
    pub fn shown_progress(&self) -> Progress {
        let mut progress = self.progress.clone();
        if let (Some(Outcome::Reduced), Some(hit)) = (&self.outcome, self.hit()) {
            progress.completed = hit + 1;
            progress.skipped = &progress.skipped & crate::ranges::between(0, hit);
            progress.failed_shards = progress.skipped.len() as u64;
        }
        progress
    }
}

/// How a job ended.
#[derive(Debug, Clone, PartialEq)]
pub enum Outcome {
    /// A single run or `add`, with its result.
    Single(ShardResult),
    /// A sharded job; its result is the reducer state.
    Reduced,
    /// A failure, with the message that clients see.
    Failed(String),
    Cancelled,
    /// Cancelled by the server, because no client waited for the job.
    Abandoned,
}

impl Outcome {
    /// Returns the kind of outcome, without its data.
    pub const fn ending(&self) -> Ending {
        match self {
            Self::Single(_) | Self::Reduced => Ending::Done,
            Self::Failed(_) => Ending::Failed,
            Self::Cancelled | Self::Abandoned => Ending::Cancelled,
        }
    }
}

/// A job with the state needed to resume it after a restart.
#[derive(Debug, Clone, PartialEq)]
pub struct UnfinishedJob {
    pub stored: StoredJob,
    pub completed: RangeSetBlaze<u64>,
    /// This node's part, if the database may be shared.
    pub own: Option<OwnPart>,
}

/// One node's progress on a job that other nodes may work on too.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct OwnPart {
    /// The sequence number of the node's last delta.
    pub seq: u64,
    /// Completed shards that failed.
    pub failed_shards: u64,
    pub reducer_state: Option<ReducerState>,
    pub share: NodeShards,
}

/// Counts of ended jobs, and the most recent ones.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EndedJobs {
    pub done: u64,
    /// Excludes cancelled jobs.
    pub failed: u64,
    pub cancelled: u64,
    /// The total of completed shards over all sharded jobs.
    pub shards: u64,
    /// The jobs that ended last, newest first.
    pub newest: Vec<EndedJob>,
}

/// A summary of an ended job.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EndedJob {
    pub job: JobId,
    pub created_at: UnixMillis,
    /// The job's end in wall time.
    pub ended_at: UnixMillis,
    /// The job's end in running time, from which its retention counts.
    pub kept_from: UnixMillis,
    pub name: Option<String>,
    pub owner: String,
    pub is_private: bool,
    pub task: TaskBrief,
    /// The division into shards.
    pub plan: Plan,
    /// The number of completed shards.
    pub completed: u64,
    /// The number of completed shards that failed.
    pub failed_shards: u64,
    /// Whether a search has a hit; `None` for any other job.
    pub has_hit: Option<bool>,
    pub ending: Ending,
}

/// The end of a job that several nodes worked on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SharedJobEnd {
    pub ending: Ending,
    /// The number of completed shards.
    pub completed: u64,
    /// The number of completed shards that failed.
    pub failed: u64,
}
