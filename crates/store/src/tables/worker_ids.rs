//! The table of worker ids, with eviction of the least recently seen above a limit.

use std::fmt;

use shared::ids::{Digest32, WorkerId};
use shared::time::UnixMillis;

use crate::sql::{Row, Sql, SqlResult};
use crate::workers::{IsHere, MAX_SKIPPED, MAX_WORKERS};

/// The writer's cached state of the table.
pub(crate) struct WorkerIds {
    is_here: IsHere,
    /// The number of stored ids that are not banned, if they have been counted.
    count: Option<u64>,
    /// The number of bans and unbans so far.
    changes: u64,
}

impl fmt::Debug for WorkerIds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("WorkerIds").finish_non_exhaustive()
    }
}

/// Returns the digest of a worker's secret, and the time it was last seen.
pub(super) fn worker(db: &mut dyn Sql, id: &WorkerId) -> SqlResult<Option<(Digest32, UnixMillis)>> {
    let sql = "SELECT secret_digest, last_seen_ms FROM workers WHERE id = $1";
    db.first(sql, &[&id.as_str()], |row| {
        Ok((
            Digest32::from_bytes(row.get("secret_digest")?),
            row.time("last_seen_ms")?,
        ))
    })
}

pub(super) fn worker_id(row: &Row<'_>) -> SqlResult<WorkerId> {
    Ok(row.get::<String>("id")?.parse()?)
}

pub(super) fn note_visits(
    db: &mut dyn Sql,
    workers: &[WorkerId],
    running: UnixMillis,
) -> SqlResult<()> {
    let ids: Vec<&str> = workers.iter().map(WorkerId::as_str).collect();
    let sql = "UPDATE workers SET last_seen_ms = $1 WHERE id = $2";
    db.execute_for(sql, &running.0, &ids).map(drop)
}

impl WorkerIds {
    pub(crate) const fn new(is_here: IsHere) -> Self {
        Self {
            is_here,
            count: None,
            changes: 0,
        }
    }

    /// Invalidates the cached count.
    pub(crate) const fn recount(&mut self) {
        self.count = None;
    }

    pub(super) const fn next_change(&mut self) -> u64 {
        self.changes += 1;
        self.changes
    }

    /// Binds a new id to a secret.
    pub(super) fn add(
        &mut self,
        db: &mut dyn Sql,
        id: &WorkerId,
        secret: Digest32,
        running: UnixMillis,
    ) -> SqlResult<()> {
        let sql = "INSERT INTO workers (id, secret_digest, first_seen_ms, last_seen_ms) VALUES ($1, $2, $3, $3)";
        db.execute(sql, &[&id.as_str(), secret.as_bytes(), &running.0])?;
        let sql = "SELECT count(*) AS count FROM workers WHERE banned_ms IS NULL";
        let mut count = match self.count {
            Some(count) => count + 1,
            None => db
                .first(sql, &[], |row| row.get("count"))?
                .unwrap_or_default(),
        };
        // Look further only if the oldest ones turn out to be connected.
        for extra in [0, MAX_SKIPPED as u64] {
            if count > MAX_WORKERS {
                count -= self.evict(db, count - MAX_WORKERS, extra, running)?;
            }
        }
        self.count = Some(count);
        Ok(())
    }

    /// Deletes up to `excess` of the `excess + extra` oldest ids, except banned and connected ones. Returns how many.
    fn evict(
        &self,
        db: &mut dyn Sql,
        excess: u64,
        extra: u64,
        running: UnixMillis,
    ) -> SqlResult<u64> {
        let sql = "SELECT id FROM workers WHERE banned_ms IS NULL ORDER BY last_seen_ms LIMIT $1";
        let oldest = db.all(sql, &[&(excess + extra)], worker_id)?;
        let (connected, away): (Vec<_>, Vec<_>) =
            oldest.into_iter().partition(|id| (self.is_here)(id));
        note_visits(db, &connected, running)?;
        let away = away.iter().take(excess as usize);
        away.map(|id| db.execute("DELETE FROM workers WHERE id = $1", &[&id.as_str()]))
            .sum()
    }
}

#[cfg(test)]
mod tests;
