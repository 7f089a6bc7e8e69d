//! The store's interface for listing jobs. It reads only a few short columns of each job, so that filtering out a job
//! is cheap.

use scheduler::Ending;
use shared::ids::{ClientSessionId, JobId};

use crate::error::StoreFuture;
use crate::viewer::Viewer;

pub trait JobListStore {
    /// Returns up to `limit` jobs that `viewer` may see, newest first, starting after the job `after`.
    fn job_headers(
        &self,
        viewer: Viewer,
        scope: ListScope,
        after: Option<JobId>,
        limit: usize,
    ) -> StoreFuture<Vec<JobHeader>>;
}

/// Selects whether a query that lists jobs or client sessions returns all of them, or only the unfinished ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ListScope {
    All,
    /// Lists only the entries that may still be running. They are found even if many newer entries have ended.
    Unfinished,
}

/// The short fields of a job that the job list filters by, without loading the whole job.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JobHeader {
    pub job: JobId,
    /// Empty if the job has no name.
    pub name: String,
    pub owner: String,
    /// The client session that submitted the job, if the job runs function calls.
    pub session: Option<ClientSessionId>,
    /// Whether the client session that submitted the job has sent a progress report that the requesting API key may
    /// see. The dashboard then lists that session as a script.
    pub is_in_listed_script: bool,
    /// `None` while the job is unfinished.
    pub ending: Option<Ending>,
    /// The number of failed shards, which is complete only once the job has ended.
    pub failed_shards: u64,
}
