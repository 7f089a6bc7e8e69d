//! Acknowledgements of the results of call jobs. A result that the client has is deleted, and the job stays.

use shared::ids::{Digest32, JobId};
use shared::time::UnixMillis;

use crate::error::StoreFuture;

/// Storage of acknowledgements, for jobs with [`NewJob::is_acknowledged`](crate::NewJob::is_acknowledged).
pub trait ReceiptStore {
    /// Deletes results. Does nothing for a job of another owner, or one that is not acknowledged.
    fn acknowledge(&self, job: JobId, owner: String, receipt: Receipt) -> StoreFuture<Freed>;

    /// Returns which results have been deleted, or `None` for a job that keeps them all.
    fn receipt(&self, job: JobId) -> StoreFuture<Option<Receipt>>;

    /// Returns a batch of jobs, with their owners, whose stored results no client is expected to fetch.
    ///
    /// These are failed jobs, and jobs whose end and last acknowledgement by a client were both earlier than `before`,
    /// which is a reading of `Clock::running`.
    fn abandoned_results(&self, before: UnixMillis) -> StoreFuture<Vec<(JobId, String)>>;

    /// Returns whether an active client has yet to acknowledge a file, or any result of `job`.
    fn awaits_receipt(&self, job: JobId) -> StoreFuture<bool>;
}

/// A set of a job's results.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Receipt {
    /// The client has the results up to this position in their order of arrival.
    Through(u64),
    /// All results, which the client has not fetched in time.
    Expired,
}

/// The space that an acknowledgement has freed.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Freed {
    pub row_bytes: u64,
    /// Whether the job has ended and has no results left.
    pub is_complete: bool,
    /// The files of the deleted results. Other results may have the same ones.
    pub files: Vec<Digest32>,
}
