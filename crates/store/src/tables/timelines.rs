//! The SQL for the tables that store timelines: the records of what each worker ran, and when, for a job or client
//! session.

use shared::ids::ClientSessionId;
use shared::time::UnixMillis;

use super::backend::{SqlStore, Tx};
use crate::error::StoreFuture;
use crate::sql::{Param, Params, Sql, SqlResult};
use crate::timelines::{MAX_TIMELINE_PARTS, TimelineKey, TimelineStore, TimelineSubject};

/// A client session's timeline of worker activity is stored in parts, one row each. This is the maximum number of such
/// rows for each API key. The newest are kept.
const MAX_PARTS_PER_KEY: usize = 10_000;
/// How long a session's timeline is kept if its client has never sent a progress report, in milliseconds. The time is
/// short because the API can neither show nor delete such a timeline, although it counts against the storage quota.
const UNREPORTED_KEPT_MS: u64 = 24 * 3600 * 1000;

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
                "INSERT INTO job_timelines (job, part, owner, used_ms, data) \
                 SELECT id, $2, owner, $3, $4 FROM jobs WHERE id = $1 {lock} \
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
}

pub(super) fn remove_session(db: &mut dyn Sql, id: ClientSessionId) -> SqlResult<()> {
    let sql = "DELETE FROM session_timelines WHERE session = $1";
    db.execute(sql, &[id.as_bytes()]).map(drop)
}

/// Deletes the timelines of the client sessions that have not changed since `since`, a reading of `Clock::running`.
/// Also deletes the oldest timeline rows of each session or API key that has more than the maximum number.
pub(super) fn expire_sessions(tx: &mut Tx<'_>, since: UnixMillis) -> SqlResult<()> {
    let sql = "DELETE FROM session_timelines WHERE (session, part) IN (SELECT session, part FROM (SELECT session, part, \
               max(used_ms) OVER (PARTITION BY session) AS last_ms, \
               row_number() OVER (PARTITION BY session ORDER BY used_ms DESC) AS in_session, \
               row_number() OVER (PARTITION BY owner ORDER BY used_ms DESC) AS in_key FROM session_timelines) ranked \
               WHERE last_ms < $1 OR in_session > $2 OR in_key > $3 \
               OR (last_ms < $4 AND NOT EXISTS (SELECT 1 FROM scripts WHERE id = ranked.session)))";
    let unreported_since = tx.running.0.saturating_sub(UNREPORTED_KEPT_MS);
    tx.db
        .execute(
            sql,
            &[
                &since.0,
                &MAX_TIMELINE_PARTS,
                &MAX_PARTS_PER_KEY,
                &unreported_since,
            ],
        )
        .map(drop)
}
