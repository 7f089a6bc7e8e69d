//! The job archive: removing jobs, and retrying their failed shards.

use shared::ids::{Digest32, JobId};

use super::jobs::{StoredJob, UnfinishedJob};
use crate::error::StoreFuture;

pub trait ArchiveStore {
    /// Deletes a job that has ended, and frees its quota in the database.
    fn remove_job(&self, job: JobId) -> StoreFuture<JobRemoval>;

    /// Reopens a finished job so that its failed shards run again, as if they had never been tried. If the job
    /// [can continue](StoredJob::can_continue), its unfinished shards run too.
    fn reopen_job(&self, job: JobId) -> StoreFuture<Reopening>;
}

/// The result of a request to delete a job.
#[derive(Debug, Clone, PartialEq)]
pub enum JobRemoval {
    /// The job as it was, and the files of its results.
    Removed(Box<StoredJob>, Vec<Digest32>),
    Unfinished,
    Unknown,
}

/// The result of a request to retry a job's failed shards.
#[derive(Debug, Clone, PartialEq)]
pub enum Reopening {
    Reopened(Box<UnfinishedJob>),
    /// The job is still running.
    Unfinished,
    /// No shard has failed, or the job did not end with a sharded result.
    NothingFailed,
    /// A file or dataset that the job needs has been deleted.
    DataGone,
    Unknown,
}
