//! The SQL for the tables that record users' scripts, and the progress reports that clients send while they run them.

use shared::ids::ClientSessionId;
use shared::time::UnixMillis;

use super::backend::{SqlStore, Tx};
use super::timelines;
use crate::error::StoreFuture;
use crate::job_list::ListScope;
use crate::scripts::{
    NewReport, ReportDetail, SCRIPT_IDLE_MS, ScriptStore, StoredReport, StoredSession,
};
use crate::sql::{Params, Sql, SqlResult};
use crate::viewer::Viewer;

/// The maximum number of users' scripts whose progress is stored for each API key. The most recently updated ones are
/// kept.
const MAX_SCRIPTS_PER_KEY: usize = 10_000;
/// Several client processes may report progress for the same script. This is the maximum number of them whose progress
/// reports are stored. The most recently updated ones are kept.
const MAX_CLIENTS: usize = 64;

/// The SQL condition that the row `s` of the table `scripts` is private, because a client's progress report or one of
/// the script's jobs was marked as private.
pub(super) const IS_PRIVATE: &str = "(s.private <> 0 OR EXISTS \
    (SELECT 1 FROM session_timelines t WHERE t.session = s.id AND t.private <> 0))";

/// The SQL condition that the row `s` of the table `scripts` has an unfinished job. A job belongs to a script if the
/// job's id ends with the first 6 bytes of the script's id (see [`shared::ids::ScriptId`]).
const HAS_UNFINISHED_JOB: &str =
    "(substr(s.id, 1, 6) IN (SELECT substr(job, 11) FROM job_states WHERE outcome IS NULL))";

impl<S: SqlStore> ScriptStore for S {
    fn report_session(&self, report: NewReport) -> StoreFuture<bool> {
        self.update(move |tx| store_report(tx, &report))
    }

    fn report_bytes(&self, id: ClientSessionId, client: String) -> StoreFuture<u64> {
        self.query(move |db| {
            let sql = "SELECT length(data) AS bytes FROM session_reports WHERE session = $1 AND client = $2";
            let bytes = db.first(sql, &[id.as_bytes(), &client], |row| row.get("bytes"))?;
            Ok(bytes.unwrap_or(0))
        })
    }

    fn session(
        &self,
        viewer: Viewer,
        id: ClientSessionId,
        detail: ReportDetail,
    ) -> StoreFuture<Option<StoredSession>> {
        let now = self.running();
        self.query(move |db| {
            let params: Params<'_> = &[&viewer.parameter(), id.as_bytes()];
            Ok(read(db, &viewer, "id = $2", params, detail, now)?.pop())
        })
    }

    fn sessions(
        &self,
        viewer: Viewer,
        scope: ListScope,
        after: Option<(UnixMillis, ClientSessionId)>,
        limit: usize,
    ) -> StoreFuture<Vec<StoredSession>> {
        let now = self.running();
        let (created, id) = after.map_or((u64::MAX, [0; 16]), |(at, id)| (at.0, *id.as_bytes()));
        let reported_since = match scope {
            ListScope::All => 0,
            ListScope::Unfinished => now.0.saturating_sub(SCRIPT_IDLE_MS),
        };
        self.query(move |db| {
            let selection = format!(
                "(created_ms, id) < ($2, $3) AND (used_ms >= $4 OR {HAS_UNFINISHED_JOB}) \
                 ORDER BY created_ms DESC, id DESC LIMIT $5"
            );
            let params: Params<'_> = &[&viewer.parameter(), &created, &id, &reported_since, &limit];
            read(db, &viewer, &selection, params, ReportDetail::Summary, now)
        })
    }

    fn cancel_session(&self, id: ClientSessionId) -> StoreFuture<()> {
        self.update(move |tx| {
            let sql = "UPDATE session_reports SET cancelled = 1 WHERE session = $1";
            tx.db.execute(sql, &[id.as_bytes()]).map(drop)
        })
    }

    fn remove_session(&self, id: ClientSessionId) -> StoreFuture<()> {
        self.update(move |tx| {
            tx.db
                .execute("DELETE FROM scripts WHERE id = $1", &[id.as_bytes()])?;
            timelines::remove_session(tx.db, id)
        })
    }

    fn expire_sessions(&self, since: UnixMillis) -> StoreFuture<u64> {
        self.update(move |tx| {
            let sql = "DELETE FROM scripts WHERE id IN (SELECT id FROM (SELECT id, used_ms, \
                       row_number() OVER (PARTITION BY owner ORDER BY used_ms DESC) AS in_key FROM scripts) ranked \
                       WHERE used_ms < $1 OR in_key > $2)";
            let count = tx.db.execute(sql, &[&since.0, &MAX_SCRIPTS_PER_KEY])?;
            timelines::expire_sessions(tx, since).map(|()| count)
        })
    }
}

fn store_report(tx: &mut Tx<'_>, report: &NewReport) -> SqlResult<bool> {
    let (id, client, owner) = (report.session.as_bytes(), &report.client, &report.owner);
    let (now, running, private) = (tx.now.0, tx.running.0, i64::from(report.is_private));
    let sql = "INSERT INTO scripts (id, owner, private, created_ms, used_ms) VALUES ($1, $2, $3, $4, $5) \
               ON CONFLICT (id) DO UPDATE SET private = greatest(scripts.private, $3), used_ms = $5";
    tx.db.execute(sql, &[id, owner, &private, &now, &running])?;
    let sql = "DELETE FROM session_reports WHERE session = $1 AND client IN (SELECT client FROM (SELECT client, \
               row_number() OVER (ORDER BY used_ms DESC) AS nth FROM session_reports \
               WHERE session = $1 AND client <> $2) others WHERE nth >= $3)";
    tx.db.execute(sql, &[id, client, &MAX_CLIENTS])?;
    let sql = "INSERT INTO session_reports (session, client, owner, created_ms, updated_ms, used_ms, summary, data) \
               VALUES ($1, $2, $3, $4, $4, $5, $6, $7) ON CONFLICT (session, client) DO UPDATE \
               SET updated_ms = $4, used_ms = $5, summary = excluded.summary, data = excluded.data RETURNING cancelled";
    let values: Params<'_> = &[
        id,
        client,
        owner,
        &now,
        &running,
        &report.summary,
        &report.data,
    ];
    Ok(tx.db.first(sql, values, |row| row.get("cancelled"))? == Some(true))
}

/// Reads rows of the table `scripts`, with their clients' progress reports.
///
/// `selection` is SQL with further conditions and the order. The parameter `$1` is [`Viewer::parameter`].
fn read(
    db: &mut dyn Sql,
    viewer: &Viewer,
    selection: &str,
    params: Params<'_>,
    detail: ReportDetail,
    now: UnixMillis,
) -> SqlResult<Vec<StoredSession>> {
    let is_visible = viewer.condition("owner", IS_PRIVATE);
    let sql = format!(
        "SELECT id, owner, created_ms, {IS_PRIVATE} AS is_private, {HAS_UNFINISHED_JOB} AS has_job FROM scripts s \
         WHERE {is_visible} AND {selection}"
    );
    let mut sessions = db.all(&sql, params, |row| {
        Ok(StoredSession {
            id: ClientSessionId::from_bytes(row.get("id")?),
            owner: row.get("owner")?,
            is_private: row.get("is_private")?,
            created_at: row.time("created_ms")?,
            has_unfinished_job: row.get("has_job")?,
            reports: Vec::new(),
        })
    })?;
    let column = match detail {
        ReportDetail::Summary => "summary",
        ReportDetail::Whole => "data",
    };
    let sql = format!(
        "SELECT {column}, updated_ms, used_ms, cancelled FROM session_reports WHERE session = $1 \
         ORDER BY created_ms DESC LIMIT $2"
    );
    for session in &mut sessions {
        session.reports = db.all(&sql, &[session.id.as_bytes(), &MAX_CLIENTS], |row| {
            Ok(StoredReport {
                data: row.get(column)?,
                updated_at: row.time("updated_ms")?,
                age_ms: now.since(row.time("used_ms")?),
                is_cancelled: row.get("cancelled")?,
            })
        })?;
        session.reports.reverse();
    }
    Ok(sessions)
}
