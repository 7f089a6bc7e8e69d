//! The job list. It reads only short columns, so that a job which a filter rejects costs little.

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

/// Selects whether a list reads all jobs or scripts, or only the unfinished ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ListScope {
    All,
    /// Only the jobs or scripts that may be unfinished, however many newer ones have ended.
    Unfinished,
}

/// The short fields of a job that the job list filters by, without loading the whole job.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JobHeader {
    pub job: JobId,
    /// Empty if the job has no name.
    pub name: String,
    /// The client session that submitted the job, if the job runs function calls.
    pub session: Option<ClientSessionId>,
    /// Whether the job's session appears in the viewer's list of scripts.
    pub is_in_listed_script: bool,
    /// `None` while the job is unfinished.
    pub ending: Option<Ending>,
    /// The number of failed shards, which is complete only once the job has ended.
    pub failed_shards: u64,
}
