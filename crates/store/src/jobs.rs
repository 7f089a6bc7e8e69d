//! Jobs: the submitted spec, and the accumulated deltas from the scheduler.

use range_set_blaze::RangeSetBlaze;
use scheduler::{Delta, Ending, Granted, Share};
use shared::api::{Checked, TaskBrief};
use shared::ids::{JobId, ShardIndex};
use shared::job::JobSpec;
use shared::plan::Plan;
use shared::reduce::ReducerState;
use shared::time::UnixMillis;
use shared::wire::ShardResult;

use super::idempotency::IdempotencyRecord;
use crate::error::{StoreError, StoreFuture};

/// Called once, on any thread, when the fate of a delta is known. It must not block.
pub(crate) type Done = Box<dyn FnOnce(Result<Sharing, StoreError>) + Send>;

/// What a store says with the commit of a delta, of a job that servers share; nothing of any other.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Sharing {
    /// What came of the delta's claim, if it has one.
    pub granted: Option<Granted>,
    /// The job has ended.
    pub over: Option<SharedJobEnd>,
}

/// What a store does for jobs.
pub trait JobStore {
    /// Stores a job that was just submitted.
    fn insert_job(&self, job: NewJob) -> StoreFuture<()>;

    /// Stores what one step of the scheduler changed. A delta whose seq is stored already changes
    /// nothing and counts as stored; one whose predecessor is missing is refused
    /// ([`StoreError::Gap`]). Deltas of one job are applied in the order of the calls. The caller
    /// bounds what it has under way; nothing is refused for being too much.
    fn persist(&self, delta: Box<Delta>, done: Done);

    /// Reads a job; `None` for one that was never stored.
    fn job(&self, job: JobId) -> StoreFuture<Option<StoredJob>>;

    /// What a job has collected, in order of the shards from `from` on: a page of about 256 KiB, at
    /// least one row. Empty where there is no more; [`StoreError::UnknownJob`] for a job that was
    /// removed, or of which results were acknowledged.
    fn rows(&self, job: JobId, from: ShardIndex) -> StoreFuture<Vec<(ShardIndex, ShardResult)>>;

    /// The same in the order in which it came, from the result after the first `after` on. Acknowledged
    /// results are skipped.
    fn arrivals(&self, job: JobId, after: u64) -> StoreFuture<Vec<Arrival>>;

    /// Remembers how many workers have contributed to a job. Nothing depends on it.
    fn note_workers(&self, job: JobId, workers: u64) -> StoreFuture<()>;

    /// The [owner](crate::StoredKey::owner) of a job, empty for `CLIENT_API_KEY`; `None` for no such job.
    fn owner(&self, job: JobId) -> StoreFuture<Option<String>>;

    /// Every job without an outcome, oldest first.
    fn unfinished_jobs(&self) -> StoreFuture<Vec<UnfinishedJob>>;

    /// How many jobs have ended, and the `newest` of them. Reads nothing of the others.
    fn ended_jobs(&self, newest: usize) -> StoreFuture<EndedJobs>;
}

/// A result, and its place among all that a job has collected, from 1.
#[derive(Debug, Clone, PartialEq)]
pub struct Arrival {
    pub place: u64,
    pub shard: ShardIndex,
    pub result: ShardResult,
}

/// A job as it is submitted.
#[derive(Debug, Clone)]
pub struct NewJob {
    /// Its id.
    pub job: JobId,
    /// As [`crate::StoredKey::owner`].
    pub owner: String,
    /// What is answered, where that may be asked for again.
    pub answer: Option<IdempotencyRecord>,
    /// When it was accepted.
    pub created_at: UnixMillis,
    /// What it is.
    pub spec: JobSpec,
    /// Shards below it may be handed out at once.
    pub high_water: u64,
    /// Whether its client acknowledges results, which are then deleted.
    pub is_acknowledged: bool,
}

/// A job as it is stored.
#[derive(Debug, Clone, PartialEq)]
pub struct StoredJob {
    /// Its id.
    pub job: JobId,
    /// As [`crate::StoredKey::owner`].
    pub owner: String,
    /// When it was accepted.
    pub created_at: UnixMillis,
    /// When something of it was stored last.
    pub updated_at: UnixMillis,
    /// What it is.
    pub spec: JobSpec,
    /// How far it is.
    pub progress: Progress,
    /// How it ended; `None` while it has not.
    pub outcome: Option<Outcome>,
    /// What came of comparing answers, once it has ended.
    pub checked: Option<Checked>,
    /// How many workers have contributed to a sharded job that has ended, where that is known.
    pub workers: Option<u64>,
}

/// How far a job is: the sum of its deltas.
#[derive(Debug, Clone, PartialEq)]
pub struct Progress {
    /// Of the last delta; 0 for none.
    pub seq: u64,
    /// Number of completed shards.
    pub completed: u64,
    /// Those of them that failed.
    pub failed_shards: u64,
    /// Those of them that failed and were left out; read only for a single job.
    pub skipped: RangeSetBlaze<u64>,
    /// What was folded; `None` for nothing yet.
    pub reducer_state: Option<ReducerState>,
    /// Shards below it may have been handed out.
    pub high_water: u64,
    /// No shard is handed out until the owner wants it.
    pub is_paused: bool,
}

/// How a job ended.
#[derive(Debug, Clone, PartialEq)]
pub enum Outcome {
    /// A single run or `add`, with its result.
    Single(ShardResult),
    /// A sharded job; its result is the reducer state.
    Reduced,
    /// With the text that clients see.
    Failed(String),
    /// Its owner ended it.
    Cancelled,
}

impl Outcome {
    /// The same in a word.
    pub const fn ending(&self) -> Ending {
        match self {
            Self::Single(_) | Self::Reduced => Ending::Done,
            Self::Failed(_) => Ending::Failed,
            Self::Cancelled => Ending::Cancelled,
        }
    }
}

/// A job that goes on after a restart.
#[derive(Debug, Clone, PartialEq)]
pub struct UnfinishedJob {
    /// The job.
    pub stored: StoredJob,
    /// Its completed shards.
    pub completed: RangeSetBlaze<u64>,
    /// What this server has done of it, where others work on it as well.
    pub own: Option<OwnPart>,
}

/// What a server has done of a job that others work on as well.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct OwnPart {
    /// Of its last delta.
    pub seq: u64,
    /// Completed shards that failed.
    pub failed_shards: u64,
    pub reducer_state: Option<ReducerState>,
    pub share: Share,
}

/// Jobs with an outcome.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EndedJobs {
    /// Those with a result.
    pub done: u64,
    /// Those without, but for the cancelled ones.
    pub failed: u64,
    /// Those that their owners ended.
    pub cancelled: u64,
    /// Completed shards of all sharded ones.
    pub shards: u64,
    /// Those that ended last, these in front.
    pub newest: Vec<EndedJob>,
}

/// A job with an outcome, in a line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EndedJob {
    /// Its id.
    pub job: JobId,
    /// When it was accepted.
    pub created_at: UnixMillis,
    /// When it ended, by the wall clock.
    pub ended_at: UnixMillis,
    /// When it ended, by the running time, which says how long it is kept.
    pub kept_from: UnixMillis,
    /// What people call it.
    pub name: Option<String>,
    /// What it is.
    pub task: TaskBrief,
    /// How it was cut.
    pub plan: Plan,
    /// Shards completed.
    pub completed: u64,
    /// Those of them that failed.
    pub failed_shards: u64,
    /// How it ended.
    pub ending: Ending,
}

/// How a job ended that servers share.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SharedJobEnd {
    pub ending: Ending,
    /// Shards completed.
    pub completed: u64,
    /// Those of them that failed.
    pub failed: u64,
}
