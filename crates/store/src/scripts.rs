//! Storage of the progress reports that clients send about users' scripts. No job result depends on a report.

use http_api::SessionReport;
use shared::ids::ClientSessionId;
use shared::time::UnixMillis;

use crate::error::StoreFuture;
use crate::job_list::ListScope;
use crate::viewer::Viewer;

/// A user's script with no unfinished function calls counts as ended when its client has sent no progress report for
/// this many milliseconds. A new report makes it active again.
pub const SCRIPT_IDLE_MS: u64 = 600_000;

/// A client's progress report about a user's running script, encoded for the database.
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

/// Selects whether a query reads clients' progress reports in full, or only their short summaries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReportDetail {
    /// Reads only the [summary](SessionReport::summary) of each progress report, which takes under 1 KiB.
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
    /// Stores a client's progress report in place of its previous one, without checking the storage quota. Returns
    /// whether a user has cancelled that client's run.
    fn report_session(&self, report: NewReport) -> StoreFuture<bool>;

    /// Returns the size in bytes of the progress report that is stored for `client` in the session `id`, or 0 if there
    /// is none.
    fn report_bytes(&self, id: ClientSessionId, client: String) -> StoreFuture<u64>;

    /// Returns `None` also for a session that `viewer` may not see.
    fn session(
        &self,
        viewer: Viewer,
        id: ClientSessionId,
        detail: ReportDetail,
    ) -> StoreFuture<Option<StoredSession>>;

    /// Returns up to `limit` client sessions that `viewer` may see, newest first, with the summaries of their progress
    /// reports. `after` is the creation time and id of the last session of the previous page.
    fn sessions(
        &self,
        viewer: Viewer,
        scope: ListScope,
        after: Option<(UnixMillis, ClientSessionId)>,
        limit: usize,
    ) -> StoreFuture<Vec<StoredSession>>;

    /// Marks the session's present clients as cancelled.
    fn cancel_session(&self, id: ClientSessionId) -> StoreFuture<()>;

    /// Deletes a client session's progress reports and its timeline (the record of what each worker ran for it).
    fn remove_session(&self, id: ClientSessionId) -> StoreFuture<()>;

    /// Deletes the progress reports and timelines of the client sessions that have not changed since `since`, a reading
    /// of `Clock::running`.
    ///
    /// Also deletes the oldest ones of an API key that has more than the maximum number. Returns the number of deleted
    /// scripts.
    fn expire_sessions(&self, since: UnixMillis) -> StoreFuture<u64>;
}
