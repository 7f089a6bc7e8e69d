//! What operators order about invites and workers.

use shared::ids::{Digest32, SessionId, WorkerId};
use shared::time::UnixMillis;

use super::errors::PostgresError;
use super::handle::{PostgresStore, Writing};
use super::names::{self, worker_id};
use super::session::{Columns, Session, number};
use crate::admin_actions::{
    AdminActionStore, BannedDevice, MAX_ADMIN_ACTIONS, MAX_BANNED_NAMES, MAX_UNKNOWN_REVOKED,
    Profile, SessionAction, StoredAdminActions,
};
use crate::error::StoreFuture;
use crate::error::corrupt;
use crate::postgres::change_feed::{ORDERS, note_change};

/// `session_orders.state`. The greater holds.
const DRAINING: i16 = 1;
const ENDED: i16 = 2;

impl AdminActionStore for PostgresStore {
    fn revoke_invite(&self, jti: String, until: UnixMillis) -> StoreFuture<bool> {
        self.write(move |writing| {
            let is_revoked = revoke_invite(writing.session, &jti, until)?;
            forget_excess(writing.session, "revoked_invites", "jti")?;
            note_change(writing.session, ORDERS)?;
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
            let state = match order {
                SessionAction::Drain => DRAINING,
                SessionAction::End => ENDED,
            };
            let sql = "INSERT INTO session_orders AS known (session, state, until_ms) VALUES ($1, $2, $3) \
                       ON CONFLICT (session) DO UPDATE SET state = greatest(known.state, excluded.state), \
                       until_ms = greatest(known.until_ms, excluded.until_ms)";
            let key = session.as_bytes().as_slice();
            writing
                .session
                .execute(sql, &[&key, &state, &number(until.0)])?;
            forget_excess(writing.session, "session_orders", "session")?;
            note_change(writing.session, ORDERS)
        })
    }

    fn ban_worker(&self, worker: WorkerId) -> StoreFuture<Option<Profile>> {
        self.write(move |writing| ban(writing, &worker, Some(writing.now)))
    }

    fn unban_worker(&self, worker: WorkerId) -> StoreFuture<Option<Profile>> {
        self.write(move |writing| ban(writing, &worker, None))
    }

    fn banned_devices(&self, most: usize) -> StoreFuture<Vec<BannedDevice>> {
        self.read(move |session| {
            // Of each device the name that was here last.
            let sql = "SELECT id, banned_ms, coalesce(strikes, 0) AS strikes FROM \
                       (SELECT DISTINCT ON (secret_digest) * FROM workers WHERE banned_ms IS NOT NULL \
                        ORDER BY secret_digest, last_seen_ms DESC) last \
                       LEFT JOIN device_strikes ON device = substring(secret_digest FROM 1 FOR 16) \
                       ORDER BY banned_ms DESC LIMIT $1";
            let most = i64::try_from(most).unwrap_or(i64::MAX);
            session.all(sql, &[&most], |row| {
                Ok(BannedDevice {
                    worker: worker_id(row)?,
                    since: row.time("banned_ms")?,
                    strikes: u32::try_from(row.count("strikes")?).map_err(corrupt)?,
                })
            })
        })
    }

    fn admin_actions(&self) -> StoreFuture<StoredAdminActions> {
        self.read(|session| {
            Ok(StoredAdminActions {
                revoked: revoked(session)?,
                sessions: sessions(session)?,
                banned: banned(session)?,
            })
        })
    }
}

fn revoke_invite(
    session: &mut Session,
    jti: &str,
    until: UnixMillis,
) -> Result<bool, PostgresError> {
    let sql = "INSERT INTO revoked_invites AS known (jti, until_ms) \
               SELECT $1, greatest($2, coalesce((max(expires_sec) + 1) * 1000, 0)) FROM invites WHERE jti = $1 \
               HAVING count(*) > 0 OR EXISTS (SELECT 1 FROM revoked_invites WHERE jti = $1) \
               OR (SELECT count(*) FROM revoked_invites) < $3 \
               ON CONFLICT (jti) DO UPDATE SET until_ms = greatest(known.until_ms, excluded.until_ms)";
    let most = i64::try_from(MAX_UNKNOWN_REVOKED).unwrap_or(i64::MAX);
    let revoked = session.execute(sql, &[&jti, &number(until.0), &most])?;
    Ok(revoked > 0)
}

/// Of too many orders those go that end first. No clock alone makes one go: it may be set back.
fn forget_excess(session: &mut Session, table: &str, key: &str) -> Result<(), PostgresError> {
    let sql = format!(
        "DELETE FROM {table} WHERE {key} IN (SELECT {key} FROM {table} ORDER BY until_ms \
         LIMIT greatest(0, (SELECT count(*) FROM {table}) - $1))"
    );
    let most = i64::try_from(MAX_ADMIN_ACTIONS).unwrap_or(i64::MAX);
    session.execute(&sql, &[&most])?;
    Ok(())
}

/// Bans every worker of the secret of `worker`, or lets all of them in again. Of very many names that were
/// made with one secret the last ones are kept: it is the secret that is let in no more.
fn ban(
    writing: &mut Writing<'_>,
    worker: &WorkerId,
    since: Option<UnixMillis>,
) -> Result<Option<Profile>, PostgresError> {
    writing.names.recount();
    let session = &mut *writing.session;
    let Some(known) = names::worker(session, worker)? else {
        return Ok(None);
    };
    let secret = known.secret.as_bytes().as_slice();
    if since.is_some() {
        let sql = "DELETE FROM workers WHERE secret_digest = $1 AND id IN (SELECT id FROM workers \
                   WHERE secret_digest = $1 ORDER BY id = $2 DESC, last_seen_ms DESC OFFSET $3)";
        let most = number(MAX_BANNED_NAMES);
        session.execute(sql, &[&secret, &worker.as_str(), &most])?;
    } else {
        let sql = "DELETE FROM device_strikes WHERE device = substring($1::bytea FROM 1 FOR 16)";
        session.execute(sql, &[&secret])?;
    }
    let sql = "UPDATE workers SET banned_ms = $2 WHERE secret_digest = $1 RETURNING id";
    let since = since.map(|since| number(since.0));
    let mut workers = session.all(sql, &[&secret, &since], worker_id)?;
    workers.sort();
    note_change(session, ORDERS)?;
    Ok(Some(Profile {
        serial: writing.names.next_change(),
        secret: known.secret,
        workers,
    }))
}

fn revoked(session: &mut Session) -> Result<Vec<(String, UnixMillis)>, PostgresError> {
    let sql = "SELECT jti, until_ms FROM revoked_invites ORDER BY jti";
    session.all(sql, &[], |row| {
        Ok((row.value("jti")?, row.time("until_ms")?))
    })
}

fn sessions(
    session: &mut Session,
) -> Result<Vec<(SessionId, SessionAction, UnixMillis)>, PostgresError> {
    let sql = "SELECT session, state, until_ms FROM session_orders ORDER BY session";
    session.all(sql, &[], |row| {
        let order = match row.value("state")? {
            DRAINING => SessionAction::Drain,
            ENDED => SessionAction::End,
            _ => return Err(corrupt("unknown order about a session").into()),
        };
        let session = SessionId::from_bytes(row.id("session")?);
        Ok((session, order, row.time("until_ms")?))
    })
}

fn banned(session: &mut Session) -> Result<Vec<(WorkerId, Digest32)>, PostgresError> {
    let sql = "SELECT id, secret_digest FROM workers WHERE banned_ms IS NOT NULL ORDER BY id";
    session.all(sql, &[], |row| {
        let secret = Digest32::from_bytes(row.id("secret_digest")?);
        Ok((worker_id(row)?, secret))
    })
}
