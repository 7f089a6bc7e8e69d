//! The job archive: listing jobs, removing them, and retrying their failed shards.

use shared::ids::{Digest32, JobId};

use super::jobs::{StoredJob, UnfinishedJob};
use crate::error::StoreFuture;

/// What a store does for the archive of jobs.
pub trait ArchiveStore {
    /// At most `limit` jobs, the newest first, from the one after `after` on.
    fn jobs(&self, after: Option<JobId>, limit: usize) -> StoreFuture<Vec<StoredJob>>;

    /// Deletes a job that has ended, and frees its quota in the database.
    fn remove_job(&self, job: JobId) -> StoreFuture<JobRemoval>;

    /// Makes a job that has ended with a result go on with those shards that failed, as if they had never
    /// been tried.
    fn reopen_job(&self, job: JobId) -> StoreFuture<Reopening>;
}

/// What became of a wish to remove a job.
#[derive(Debug, Clone, PartialEq)]
pub enum JobRemoval {
    /// The job as it was, and the files of its results.
    Removed(Box<StoredJob>, Vec<Digest32>),
    Unfinished,
    Unknown,
}

/// What became of a wish to take a job up again.
#[derive(Debug, Clone, PartialEq)]
pub enum Reopening {
    /// Ready to run.
    Reopened(Box<UnfinishedJob>),
    /// It runs anyway.
    Unfinished,
    /// It has no result, or no shard of its own failed.
    NothingFailed,
    /// A file or data set that it needs is deleted.
    DataGone,
    Unknown,
}
