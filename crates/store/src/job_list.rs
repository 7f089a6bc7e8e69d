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

/// The jobs or scripts that a list reads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ListScope {
    All,
    /// Only those that may be unfinished, however many others are newer.
    Unfinished,
}

/// The facts by which jobs are filtered.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JobHeader {
    pub job: JobId,
    /// Empty if the job has no name.
    pub name: String,
    /// The session of a job of calls.
    pub session: Option<ClientSessionId>,
    /// Whether that session is in the viewer's list of scripts.
    pub is_in_listed_script: bool,
    /// `None` while the job is unfinished.
    pub ending: Option<Ending>,
    /// The number of failed shards, which is complete only once the job has ended.
    pub failed_shards: u64,
}
