//! The tables of admin actions: revoked invites and tokens, drained or ended sessions, bans and pauses.

use shared::ids::{Digest32, WorkerId, WorkerSessionId};
use shared::time::UnixMillis;
use shared::wire::AdminPause;

use super::backend::{ADMIN_ACTIONS, SqlStore, Tx};
use crate::admin_actions::{
    AdminActionStore, BannedDevice, MAX_ADMIN_ACTIONS, MAX_BANNED_NAMES, MAX_UNKNOWN_REVOKED,
    Profile, SessionAction, StoredAdminActions,
};
use crate::error::{StoreFuture, corrupt};
use crate::sql::{Sql, SqlResult};
use crate::tables::worker_ids;
use crate::tables::worker_ids::worker_id;

/// Values of `session_orders.state`. The greater one wins.
const DRAINING: i16 = 1;
const ENDED: i16 = 2;

impl<S: SqlStore> AdminActionStore for S {
    fn revoke_invite(&self, jti: String, until: UnixMillis) -> StoreFuture<bool> {
        self.update(move |tx| {
            let sql = "INSERT INTO revoked_invites (jti, until_ms) \
                       SELECT $1, greatest($2, coalesce((max(expires_sec) + 1) * 1000, 0)) FROM invites WHERE jti = $1 \
                       HAVING count(*) > 0 OR EXISTS (SELECT 1 FROM revoked_invites WHERE jti = $1) \
                       OR (SELECT count(*) FROM revoked_invites) < $3 \
                       ON CONFLICT (jti) DO UPDATE SET until_ms = greatest(revoked_invites.until_ms, excluded.until_ms)";
            let revoked = tx.db.execute(sql, &[&jti, &until.0, &MAX_UNKNOWN_REVOKED])?;
            delete_excess(tx.db, "revoked_invites", "jti")?;
            tx.announce(ADMIN_ACTIONS)?;
            Ok(revoked > 0)
        })
    }

    fn set_session_action(
        &self,
        session: WorkerSessionId,
        action: SessionAction,
        until: UnixMillis,
    ) -> StoreFuture<()> {
        self.update(move |tx| {
            let state = match action {
                SessionAction::Drain => DRAINING,
                SessionAction::End => ENDED,
            };
            let sql = "INSERT INTO session_orders (session, state, until_ms) VALUES ($1, $2, $3) \
                       ON CONFLICT (session) DO UPDATE SET state = greatest(session_orders.state, excluded.state), \
                       until_ms = greatest(session_orders.until_ms, excluded.until_ms)";
            tx.db.execute(sql, &[session.as_bytes(), &state, &until.0])?;
            delete_excess(tx.db, "session_orders", "session")?;
            tx.announce(ADMIN_ACTIONS)
        })
    }

    fn revoke_tokens(&self, worker: WorkerId, generation: UnixMillis) -> StoreFuture<()> {
        self.update(move |tx| {
            let sql = "INSERT INTO revoked_tokens (worker, until_ms) VALUES ($1, $2) \
                       ON CONFLICT (worker) DO UPDATE SET until_ms = greatest(revoked_tokens.until_ms, excluded.until_ms)";
            tx.db.execute(sql, &[&worker.as_str(), &generation.0])?;
            delete_excess(tx.db, "revoked_tokens", "worker")?;
            tx.announce(ADMIN_ACTIONS)
        })
    }

    fn ban_worker(&self, worker: WorkerId) -> StoreFuture<Option<Profile>> {
        self.update(move |tx| ban(tx, &worker, Some(tx.now.0)))
    }

    fn unban_worker(&self, worker: WorkerId) -> StoreFuture<Option<Profile>> {
        self.update(move |tx| ban(tx, &worker, None))
    }

    fn banned_devices(&self, limit: usize) -> StoreFuture<Vec<BannedDevice>> {
        self.query(move |db| {
            // Each device is listed under the id that it used last.
            let sql = "SELECT id, coalesce(name, own_name) AS name, banned_ms, coalesce(strikes, 0) AS strikes FROM \
                       (SELECT *, row_number() OVER (PARTITION BY secret_digest ORDER BY last_seen_ms DESC) AS nth \
                       FROM workers WHERE banned_ms IS NOT NULL) banned \
                       LEFT JOIN devices USING (secret_digest) \
                       LEFT JOIN device_strikes ON device = substr(secret_digest, 1, 16) \
                       WHERE nth = 1 ORDER BY banned_ms DESC LIMIT $1";
            db.all(sql, &[&limit], |row| {
                Ok(BannedDevice {
                    worker: worker_id(row)?,
                    name: row.parsed("name")?,
                    since: row.time("banned_ms")?,
                    strikes: row.get("strikes")?,
                })
            })
        })
    }

    fn set_pause(&self, workers: Vec<WorkerId>, pause: Option<AdminPause>) -> StoreFuture<()> {
        let by = pause.map(|it| it.by.unwrap_or_default().as_str().to_owned());
        self.update(move |tx| {
            let sql = "INSERT INTO devices (secret_digest, paused_by) SELECT secret_digest, $1 FROM workers WHERE id = $2 \
                       ON CONFLICT (secret_digest) DO UPDATE SET paused_by = excluded.paused_by";
            let ids: Vec<&str> = workers.iter().map(WorkerId::as_str).collect();
            tx.db.execute_for(sql, &by, &ids)?;
            tx.announce(ADMIN_ACTIONS)
        })
    }

    fn pauses(&self) -> StoreFuture<Vec<(Digest32, AdminPause)>> {
        self.query(|db| {
            let sql = "SELECT secret_digest, paused_by FROM devices WHERE paused_by IS NOT NULL";
            db.all(sql, &[], |row| {
                let secret = Digest32::from_bytes(row.get("secret_digest")?);
                let by = row.parsed("paused_by")?;
                Ok((secret, AdminPause { by }))
            })
        })
    }

    fn admin_actions(&self) -> StoreFuture<StoredAdminActions> {
        self.query(|db| {
            let sql = "SELECT jti, until_ms FROM revoked_invites ORDER BY jti";
            let revoked = db.all(sql, &[], |row| Ok((row.get("jti")?, row.time("until_ms")?)))?;
            // Dismissing a worker stores the session action (such as a drain) first, and then revokes its tokens. Read
            // them in the opposite order, so that a revocation is never seen without its session action.
            let sql = "SELECT worker AS id, until_ms FROM revoked_tokens ORDER BY worker";
            let token_generations =
                db.all(sql, &[], |row| Ok((worker_id(row)?, row.time("until_ms")?)))?;
            let sql = "SELECT session, state, until_ms FROM session_orders ORDER BY session";
            let sessions = db.all(sql, &[], |row| {
                let action = match row.get("state")? {
                    DRAINING => SessionAction::Drain,
                    ENDED => SessionAction::End,
                    _ => return Err(corrupt("unknown session action").into()),
                };
                Ok((
                    WorkerSessionId::from_bytes(row.get("session")?),
                    action,
                    row.time("until_ms")?,
                ))
            })?;
            let sql =
                "SELECT id, secret_digest FROM workers WHERE banned_ms IS NOT NULL ORDER BY id";
            let banned = db.all(sql, &[], |row| {
                Ok((
                    worker_id(row)?,
                    Digest32::from_bytes(row.get("secret_digest")?),
                ))
            })?;
            Ok(StoredAdminActions {
                revoked,
                sessions,
                token_generations,
                banned,
            })
        })
    }
}

/// Above the limit, deletes the actions that expire first. The clock alone never deletes one: it may be set back.
fn delete_excess(db: &mut dyn Sql, table: &str, key: &str) -> SqlResult<u64> {
    let sql = format!(
        "DELETE FROM {table} WHERE {key} IN (SELECT {key} FROM {table} ORDER BY until_ms \
         LIMIT greatest(0, (SELECT count(*) FROM {table}) - $1))"
    );
    db.execute(&sql, &[&MAX_ADMIN_ACTIONS])
}

/// Bans or unbans every worker that shares the secret of `worker`. The ban is on the secret, so only its most recent
/// ids need to be kept.
fn ban(tx: &mut Tx<'_>, worker: &WorkerId, since_ms: Option<u64>) -> SqlResult<Option<Profile>> {
    tx.worker_ids.recount();
    let Some((secret, _)) = worker_ids::worker(tx.db, worker)? else {
        return Ok(None);
    };
    let digest = secret.as_bytes();
    if since_ms.is_some() {
        let sql = "DELETE FROM workers WHERE secret_digest = $1 AND id NOT IN (SELECT id FROM workers \
                   WHERE secret_digest = $1 ORDER BY id = $2 DESC, last_seen_ms DESC LIMIT $3)";
        tx.db
            .execute(sql, &[digest, &worker.as_str(), &MAX_BANNED_NAMES])?;
    } else {
        tx.db.execute(
            "DELETE FROM device_strikes WHERE device = $1",
            &[&&digest[..16]],
        )?;
    }
    let sql = "UPDATE workers SET banned_ms = $2 WHERE secret_digest = $1 RETURNING id";
    let mut workers = tx.db.all(sql, &[digest, &since_ms], worker_id)?;
    workers.sort();
    tx.announce(ADMIN_ACTIONS)?;
    Ok(Some(Profile {
        serial: tx.worker_ids.next_change(),
        secret,
        workers,
    }))
}
