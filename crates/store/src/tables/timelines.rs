//! The tables of timelines and of session reports.

use shared::ids::ClientSessionId;
use shared::time::UnixMillis;

use super::backend::SqlStore;
use crate::error::StoreFuture;
use crate::sql::{Param, Params, Sql, SqlResult};
use crate::timelines::{
    MAX_TIMELINE_PARTS, NewReport, StoredReport, StoredSession, TimelineKey, TimelineStore,
    TimelineSubject,
};
use crate::viewer::Viewer;

/// The newest rows of each key that are kept in each of `SESSION_TABLES`.
const MAX_ROWS_PER_KEY: usize = 10_000;
/// Each with the second column of its primary key.
const SESSION_TABLES: [(&str, &str); 2] =
    [("session_reports", "client"), ("session_timelines", "part")];

/// Selects the sessions that the owner `$1` may see, or all for NULL. Further conditions may follow.
const VISIBLE: &str = "SELECT * FROM (SELECT session, owner, min(created_ms) AS created, greatest(max(private), \
    (SELECT coalesce(max(t.private), 0) FROM session_timelines t WHERE t.session = r.session)) AS private \
    FROM session_reports r GROUP BY session, owner) s WHERE (owner = coalesce($1, owner) OR private = 0)";

impl<S: SqlStore> TimelineStore for S {
    fn save_timelines(&self, parts: Vec<(TimelineKey, Vec<u8>)>) -> StoreFuture<()> {
        self.update(move |tx| {
            let now = tx.running.0;
            let mut jobs: Vec<[&dyn Param; 4]> = Vec::new();
            for (key, data) in &parts {
                match &key.subject {
                    TimelineSubject::Job(job) => jobs.push([job.as_bytes(), &key.part, &now, data]),
                    TimelineSubject::Session(id) => {
                        let sql = "INSERT INTO session_timelines (session, part, owner, private, used_ms, data) \
                                   VALUES ($1, $2, $3, $4, $5, $6) ON CONFLICT (session, part) \
                                   DO UPDATE SET private = $4, used_ms = $5, data = excluded.data";
                        let private = i64::from(key.is_private);
                        tx.db.execute(sql, &[id.as_bytes(), &key.part, &key.owner, &private, &now, data])?;
                    }
                }
            }
            // Another node may be deleting the job.
            let lock = if tx.db.is_shared() { "FOR KEY SHARE SKIP LOCKED" } else { "" };
            let sql = format!(
                "INSERT INTO job_timelines (job, part, used_ms, data) SELECT id, $2, $3, $4 FROM jobs WHERE id = $1 {lock} \
                 ON CONFLICT (job, part) DO UPDATE SET used_ms = excluded.used_ms, data = excluded.data"
            );
            let each: Vec<Params<'_>> = jobs.iter().map(|it| &it[..]).collect();
            tx.db.execute_each(&sql, &each).map(drop)
        })
    }

    fn timeline(&self, subject: TimelineSubject) -> StoreFuture<Vec<Vec<u8>>> {
        self.query(move |db| {
            let (kind, id) = match &subject {
                TimelineSubject::Job(job) => ("job", job.as_bytes()),
                TimelineSubject::Session(session) => ("session", session.as_bytes()),
            };
            let sql = format!(
                "SELECT data FROM {kind}_timelines WHERE {kind} = $1 ORDER BY used_ms DESC LIMIT $2"
            );
            db.all(&sql, &[id, &MAX_TIMELINE_PARTS], |row| row.get("data"))
        })
    }

    fn report_session(&self, report: NewReport) -> StoreFuture<bool> {
        self.update(move |tx| {
            let NewReport { session, client, owner, is_private, data } = &report;
            let sql = "INSERT INTO session_reports (session, client, owner, private, created_ms, updated_ms, used_ms, data) \
                       VALUES ($1, $2, $3, $4, $5, $5, $6, $7) ON CONFLICT (session, client) DO UPDATE \
                       SET private = greatest(session_reports.private, $4), updated_ms = $5, used_ms = $6, data = excluded.data \
                       RETURNING cancelled";
            let private = i64::from(*is_private);
            let values: Params<'_> = &[session.as_bytes(), client, owner, &private, &tx.now.0, &tx.running.0, data];
            Ok(tx.db.first(sql, values, |row| row.get("cancelled"))? == Some(true))
        })
    }

    fn session(&self, viewer: Viewer, id: ClientSessionId) -> StoreFuture<Option<StoredSession>> {
        let now = self.running();
        self.query(move |db| {
            let sql = format!("{VISIBLE} AND session = $2");
            Ok(read(db, &sql, &[&viewer.owner(), id.as_bytes()], now)?.pop())
        })
    }

    fn sessions(
        &self,
        viewer: Viewer,
        after: Option<(UnixMillis, ClientSessionId)>,
        limit: usize,
    ) -> StoreFuture<Vec<StoredSession>> {
        let now = self.running();
        let (created, id) = after.map_or((u64::MAX, [0; 16]), |(at, id)| (at.0, *id.as_bytes()));
        self.query(move |db| {
            let sql = format!(
                "{VISIBLE} AND (created, session) < ($2, $3) ORDER BY created DESC, session DESC LIMIT $4"
            );
            read(db, &sql, &[&viewer.owner(), &created, &id, &limit], now)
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
            SESSION_TABLES.iter().try_for_each(|(table, _)| {
                let sql = format!("DELETE FROM {table} WHERE session = $1");
                tx.db.execute(&sql, &[id.as_bytes()]).map(drop)
            })
        })
    }

    fn expire_sessions(&self, since: UnixMillis) -> StoreFuture<()> {
        self.update(move |tx| {
            SESSION_TABLES.iter().try_for_each(|(table, key)| {
                let sql = format!(
                    "DELETE FROM {table} WHERE (session, {key}) IN (SELECT session, {key} FROM (SELECT session, {key}, \
                     max(used_ms) OVER (PARTITION BY session) AS last_ms, \
                     row_number() OVER (PARTITION BY session ORDER BY used_ms DESC) AS in_session, \
                     row_number() OVER (PARTITION BY owner ORDER BY used_ms DESC) AS in_key FROM {table}) ranked \
                     WHERE last_ms < $1 OR in_session > $2 OR in_key > $3)"
                );
                tx.db.execute(&sql, &[&since.0, &MAX_TIMELINE_PARTS, &MAX_ROWS_PER_KEY]).map(drop)
            })
        })
    }
}

/// Reads the sessions that `sql` selects, with their reports.
fn read(
    db: &mut dyn Sql,
    sql: &str,
    params: Params<'_>,
    now: UnixMillis,
) -> SqlResult<Vec<StoredSession>> {
    let mut sessions = db.all(sql, params, |row| {
        Ok(StoredSession {
            id: ClientSessionId::from_bytes(row.get("session")?),
            owner: row.get("owner")?,
            is_private: row.get("private")?,
            created_at: row.time("created")?,
            reports: Vec::new(),
        })
    })?;
    for session in &mut sessions {
        let sql = "SELECT data, updated_ms, used_ms, cancelled FROM session_reports WHERE session = $1 \
                   ORDER BY created_ms DESC LIMIT $2";
        session.reports = db.all(sql, &[session.id.as_bytes(), &MAX_TIMELINE_PARTS], |row| {
            Ok(StoredReport {
                data: row.get("data")?,
                updated_at: row.time("updated_ms")?,
                age_ms: now.since(row.time("used_ms")?),
                is_cancelled: row.get("cancelled")?,
            })
        })?;
        session.reports.reverse();
    }
    Ok(sessions)
}
