//! What operators order about invites and workers: each change, and what all of them add up to.

use rusqlite::{Connection, Transaction, params};
use shared::ids::{Digest32, SessionId, WorkerId};
use shared::time::UnixMillis;

use super::handle::SqliteStore;
use super::names::{self, worker_id};
use super::writing::Writing;
use crate::admin_actions::{
    AdminActionStore, BannedDevice, MAX_ADMIN_ACTIONS, MAX_BANNED_NAMES, MAX_UNKNOWN_REVOKED,
    Profile, SessionAction, StoredAdminActions,
};
use crate::error::StoreFuture;
use crate::error::corrupt;

/// A table of orders, and its key.
type Table = (&'static str, &'static str);
const REVOKED: Table = ("revoked_invites", "jti");
const SESSIONS: Table = ("session_orders", "session");

/// `session_orders.state`.
/// The greater holds.
const DRAINING: i64 = 1;
const ENDED: i64 = 2;

impl AdminActionStore for SqliteStore {
    fn revoke_invite(&self, jti: String, until: UnixMillis) -> StoreFuture<bool> {
        self.write(move |writing| {
            let is_revoked = revoke_invite(writing.transaction, &jti, until)?;
            forget_excess(writing.transaction, REVOKED)?;
            Ok(is_revoked)
        })
    }

    fn set_session_action(
        &self,
        session: SessionId,
        order: SessionAction,
        until: UnixMillis,
    ) -> StoreFuture<()> {
        self.write(move |writing| {
            set_session_action(writing.transaction, session, order, until)?;
            forget_excess(writing.transaction, SESSIONS)
        })
    }

    fn ban_worker(&self, worker: WorkerId) -> StoreFuture<Option<Profile>> {
        self.write(move |writing| ban(writing, &worker, Some(writing.now)))
    }

    fn unban_worker(&self, worker: WorkerId) -> StoreFuture<Option<Profile>> {
        self.write(move |writing| ban(writing, &worker, None))
    }

    fn banned_devices(&self, most: usize) -> StoreFuture<Vec<BannedDevice>> {
        self.read(move |connection| banned_devices(connection, most))
    }

    fn admin_actions(&self) -> StoreFuture<StoredAdminActions> {
        self.read(all)
    }
}

fn revoke_invite(
    transaction: &Transaction<'_>,
    jti: &str,
    until: UnixMillis,
) -> rusqlite::Result<bool> {
    let sql = "INSERT INTO revoked_invites (jti, until_ms) \
               SELECT ?1, max(?2, coalesce((max(expires_sec) + 1) * 1000, 0)) FROM invites WHERE jti = ?1 \
               HAVING count(*) > 0 OR EXISTS (SELECT 1 FROM revoked_invites WHERE jti = ?1) \
               OR (SELECT count(*) FROM revoked_invites) < ?3 \
               ON CONFLICT (jti) DO UPDATE SET until_ms = max(until_ms, excluded.until_ms)";
    let revoked =
        transaction
            .prepare_cached(sql)?
            .execute(params![jti, until.0, MAX_UNKNOWN_REVOKED])?;
    Ok(revoked > 0)
}

fn set_session_action(
    transaction: &Transaction<'_>,
    session: SessionId,
    order: SessionAction,
    until: UnixMillis,
) -> rusqlite::Result<()> {
    let state = match order {
        SessionAction::Drain => DRAINING,
        SessionAction::End => ENDED,
    };
    let sql = "INSERT INTO session_orders (session, state, until_ms) VALUES (?1, ?2, ?3) \
               ON CONFLICT (session) DO UPDATE SET state = max(state, excluded.state), \
               until_ms = max(until_ms, excluded.until_ms)";
    transaction
        .prepare_cached(sql)?
        .execute(params![session.as_bytes(), state, until.0])?;
    Ok(())
}

/// Of too many orders those go that end first. No clock alone makes one go: it may be set back.
fn forget_excess(transaction: &Transaction<'_>, table: Table) -> rusqlite::Result<()> {
    let (name, key) = table;
    let sql = format!(
        "DELETE FROM {name} WHERE {key} IN (SELECT {key} FROM {name} ORDER BY until_ms \
         LIMIT max(0, (SELECT count(*) FROM {name}) - ?1))"
    );
    transaction
        .prepare_cached(&sql)?
        .execute((MAX_ADMIN_ACTIONS,))?;
    Ok(())
}

/// Bans every worker of the secret of `worker`, or lets all of them in again. Of very many names that were
/// made with one secret the last ones are kept: it is the secret that is let in no more.
fn ban(
    writing: &mut Writing<'_>,
    worker: &WorkerId,
    since: Option<UnixMillis>,
) -> rusqlite::Result<Option<Profile>> {
    writing.names.recount();
    let transaction = writing.transaction;
    let Some(known) = names::worker(transaction, worker)? else {
        return Ok(None);
    };
    if since.is_some() {
        let sql = "DELETE FROM workers WHERE secret_digest = ?1 AND id IN (SELECT id FROM workers \
                   WHERE secret_digest = ?1 ORDER BY id = ?2 DESC, last_seen_ms DESC LIMIT -1 OFFSET ?3)";
        let excess = params![known.secret.as_bytes(), worker.as_str(), MAX_BANNED_NAMES];
        transaction.prepare_cached(sql)?.execute(excess)?;
    } else {
        let sql = "DELETE FROM device_strikes WHERE device = substr(?1, 1, 16)";
        let secret = (known.secret.as_bytes(),);
        transaction.prepare_cached(sql)?.execute(secret)?;
    }
    let sql = "UPDATE workers SET banned_ms = ?2 WHERE secret_digest = ?1 RETURNING id";
    let mut statement = transaction.prepare_cached(sql)?;
    let since = since.map(|since| since.0);
    let rows = statement.query_map(params![known.secret.as_bytes(), since], worker_id)?;
    let mut workers = rows.collect::<rusqlite::Result<Vec<_>>>()?;
    workers.sort();
    Ok(Some(Profile {
        serial: transaction.total_changes(),
        secret: known.secret,
        workers,
    }))
}

fn all(connection: &Connection) -> rusqlite::Result<StoredAdminActions> {
    Ok(StoredAdminActions {
        revoked: revoked(connection)?,
        sessions: sessions(connection)?,
        banned: banned(connection)?,
    })
}

fn revoked(connection: &Connection) -> rusqlite::Result<Vec<(String, UnixMillis)>> {
    let sql = "SELECT jti, until_ms FROM revoked_invites ORDER BY jti";
    let mut statement = connection.prepare_cached(sql)?;
    let rows = statement.query_map((), |row| Ok((row.get(0)?, UnixMillis(row.get(1)?))))?;
    rows.collect()
}

fn sessions(
    connection: &Connection,
) -> rusqlite::Result<Vec<(SessionId, SessionAction, UnixMillis)>> {
    let sql = "SELECT session, state, until_ms FROM session_orders ORDER BY session";
    let mut statement = connection.prepare_cached(sql)?;
    let rows = statement.query_map((), |row| {
        let order = match row.get(1)? {
            DRAINING => SessionAction::Drain,
            ENDED => SessionAction::End,
            _ => return Err(corrupt("unknown order about a session").into()),
        };
        let session = SessionId::from_bytes(row.get(0)?);
        Ok((session, order, UnixMillis(row.get(2)?)))
    })?;
    rows.collect()
}

/// Of each device the name that was here last: SQLite takes the other columns from the row with the greatest value.
fn banned_devices(connection: &Connection, most: usize) -> rusqlite::Result<Vec<BannedDevice>> {
    let sql = "SELECT id, max(last_seen_ms), banned_ms, coalesce(strikes, 0) FROM workers \
               LEFT JOIN device_strikes ON device = substr(secret_digest, 1, 16) \
               WHERE banned_ms IS NOT NULL GROUP BY secret_digest ORDER BY banned_ms DESC LIMIT ?1";
    let mut statement = connection.prepare_cached(sql)?;
    let rows = statement.query_map((most,), |row| {
        Ok(BannedDevice {
            worker: worker_id(row)?,
            since: UnixMillis(row.get(2)?),
            strikes: row.get(3)?,
        })
    })?;
    rows.collect()
}

fn banned(connection: &Connection) -> rusqlite::Result<Vec<(WorkerId, Digest32)>> {
    let sql = "SELECT id, secret_digest FROM workers WHERE banned_ms IS NOT NULL ORDER BY id";
    let mut statement = connection.prepare_cached(sql)?;
    let rows = statement.query_map((), |row| {
        Ok((worker_id(row)?, Digest32::from_bytes(row.get(1)?)))
    })?;
    rows.collect()
}
