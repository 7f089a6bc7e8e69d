//! Storage of the progress reports that clients send about users' scripts. No job result depends on a report.

use shared::api::SessionReport;
use shared::ids::ClientSessionId;
use shared::time::UnixMillis;

use crate::error::StoreFuture;
use crate::job_list::ListScope;
use crate::viewer::Viewer;

/// A script without open calls counts as ended this many milliseconds after its last report, until it reports again.
pub const SCRIPT_IDLE_MS: u64 = 600_000;

/// A client's report, encoded for the database.
#[derive(Debug, Clone)]
pub struct NewReport {
    pub(crate) session: ClientSessionId,
    pub(crate) client: String,
    pub(crate) owner: String,
    pub(crate) is_private: bool,
    pub(crate) summary: Vec<u8>,
    pub(crate) data: Vec<u8>,
}

impl NewReport {
    pub fn new(session: ClientSessionId, owner: String, report: &SessionReport) -> Self {
        let encode = |report| serde_json::to_vec(report).expect("a report serialises to JSON");
        let summary = report.summary();
        Self {
            session,
            client: report.client.as_str().into(),
            owner,
            is_private: report.private,
            summary: encode(&summary),
            data: encode(report),
        }
    }
}

/// Selects whether a query reads only the summary of each script report, or all of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReportDetail {
    /// The [summary](SessionReport::summary), which takes under 1 KiB.
    Summary,
    Whole,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredSession {
    pub id: ClientSessionId,
    pub owner: String,
    pub is_private: bool,
    pub created_at: UnixMillis,
    pub has_unfinished_job: bool,
    /// The last report of each client, oldest client first.
    pub reports: Vec<StoredReport>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredReport {
    /// A [`SessionReport`] as JSON.
    pub data: Vec<u8>,
    pub updated_at: UnixMillis,
    /// Running time since then, in milliseconds.
    pub age_ms: u64,
    pub is_cancelled: bool,
}

pub trait ScriptStore {
    /// Replaces a client's report without a check of the quota, and returns whether that client is cancelled.
    fn report_session(&self, report: NewReport) -> StoreFuture<bool>;

    /// Returns the length of a client's report, or 0 if it has none.
    fn report_bytes(&self, id: ClientSessionId, client: String) -> StoreFuture<u64>;

    /// Returns `None` also if a report or a timeline of another key's session is private.
    fn session(
        &self,
        viewer: Viewer,
        id: ClientSessionId,
        detail: ReportDetail,
    ) -> StoreFuture<Option<StoredSession>>;

    /// Returns the sessions that `viewer` may see, with the summaries of their reports. They come newest first,
    /// starting after this creation time and id.
    fn sessions(
        &self,
        viewer: Viewer,
        scope: ListScope,
        after: Option<(UnixMillis, ClientSessionId)>,
        limit: usize,
    ) -> StoreFuture<Vec<StoredSession>>;

    /// Marks the session's present clients as cancelled.
    fn cancel_session(&self, id: ClientSessionId) -> StoreFuture<()>;

    /// Deletes a session's reports and its timeline.
    fn remove_session(&self, id: ClientSessionId) -> StoreFuture<()>;

    /// Deletes the reports and timelines of the sessions that have not changed since this running time, and the oldest
    /// ones beyond the limits.
    fn expire_sessions(&self, since: UnixMillis) -> StoreFuture<()>;
}
