//! Timelines and the reports of scripts. Both are opaque here, and no result depends on them.

use serde::{Deserialize, Serialize};
use shared::ids::{ClientSessionId, JobId};
use shared::time::UnixMillis;

use crate::error::StoreFuture;
use crate::viewer::Viewer;

/// The newest parts of a timeline, and the newest clients of a session, that are kept.
pub const MAX_TIMELINE_PARTS: usize = 64;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum TimelineSubject {
    Job(JobId),
    Session(ClientSessionId),
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct TimelineKey {
    pub subject: TimelineSubject,
    /// Random, so that nodes never write the same row.
    pub part: [u8; 16],
    pub owner: String,
    pub is_private: bool,
}

#[derive(Debug, Clone)]
pub struct NewReport {
    pub session: ClientSessionId,
    pub client: String,
    pub owner: String,
    pub is_private: bool,
    pub data: Vec<u8>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredSession {
    pub id: ClientSessionId,
    pub owner: String,
    pub is_private: bool,
    pub created_at: UnixMillis,
    /// The last report of each client, oldest client first.
    pub reports: Vec<StoredReport>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredReport {
    pub data: Vec<u8>,
    pub updated_at: UnixMillis,
    /// Running time since then, in milliseconds.
    pub age_ms: u64,
    pub is_cancelled: bool,
}

pub trait TimelineStore {
    /// Replaces parts of timelines. Those of deleted jobs are skipped.
    fn save_timelines(&self, parts: Vec<(TimelineKey, Vec<u8>)>) -> StoreFuture<()>;

    fn timeline(&self, subject: TimelineSubject) -> StoreFuture<Vec<Vec<u8>>>;

    /// Replaces a client's report, and returns whether that client is cancelled.
    fn report_session(&self, report: NewReport) -> StoreFuture<bool>;

    /// Returns `None` also if a report or a timeline of another key's session is private.
    fn session(&self, viewer: Viewer, id: ClientSessionId) -> StoreFuture<Option<StoredSession>>;

    /// Returns the sessions that `viewer` may see, newest first, starting after this creation time and id.
    fn sessions(
        &self,
        viewer: Viewer,
        after: Option<(UnixMillis, ClientSessionId)>,
        limit: usize,
    ) -> StoreFuture<Vec<StoredSession>>;

    /// Marks the session's present clients as cancelled.
    fn cancel_session(&self, id: ClientSessionId) -> StoreFuture<()>;

    fn remove_session(&self, id: ClientSessionId) -> StoreFuture<()>;

    /// Deletes the sessions that have not changed since this running time, and the oldest rows beyond the limits.
    fn expire_sessions(&self, since: UnixMillis) -> StoreFuture<()>;
}
