//! Names of workers: whose they are, and which are forgotten where there are too many.

use std::fmt;

use rusqlite::{Connection, OptionalExtension, Row, Transaction, params};
use shared::ids::{Digest32, WorkerId};
use shared::time::UnixMillis;

use crate::error::corrupt;
use crate::workers::{IsHere, MAX_PASSED, MAX_WORKERS};

/// What the writer remembers of the names.
pub(super) struct Names {
    is_here: IsHere,
    /// Those that are stored and not banned; `None` for not counted.
    count: Option<u64>,
}

impl fmt::Debug for Names {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { is_here: _, count } = self;
        f.debug_struct("Names")
            .field("count", count)
            .finish_non_exhaustive()
    }
}

/// What is known of a worker id.
#[derive(Debug, Clone, Copy)]
pub(super) struct KnownWorker {
    pub(super) secret: Digest32,
    pub(super) last_seen: UnixMillis,
}

pub(super) fn worker(
    connection: &Connection,
    worker: &WorkerId,
) -> rusqlite::Result<Option<KnownWorker>> {
    connection
        .prepare_cached("SELECT secret_digest, last_seen_ms FROM workers WHERE id = ?1")?
        .query_row((worker.as_str(),), |row| {
            Ok(KnownWorker {
                secret: Digest32::from_bytes(row.get(0)?),
                last_seen: UnixMillis(row.get(1)?),
            })
        })
        .optional()
}

pub(super) fn worker_id(row: &Row<'_>) -> rusqlite::Result<WorkerId> {
    let id: String = row.get("id")?;
    Ok(id.parse().map_err(|_| corrupt("not the id of a worker"))?)
}

impl Names {
    pub(super) const fn new(is_here: IsHere) -> Self {
        Self {
            is_here,
            count: None,
        }
    }

    /// Forgets how many there are.
    pub(super) const fn recount(&mut self) {
        self.count = None;
    }

    /// Remembers whose a new name is. `now` by the running time.
    pub(super) fn add(
        &mut self,
        transaction: &Transaction<'_>,
        worker: &WorkerId,
        secret: Digest32,
        now: UnixMillis,
    ) -> rusqlite::Result<()> {
        let sql = "INSERT INTO workers (id, secret_digest, first_seen_ms, last_seen_ms) \
                   VALUES (?1, ?2, ?3, ?3)";
        let row = params![worker.as_str(), secret.as_bytes(), now.0];
        transaction.prepare_cached(sql)?.execute(row)?;
        self.forget_excess(transaction, now)
    }

    /// After one more: forgets those who stay away longest, where there are too many. Who is banned
    /// stays, and so does who is here, which is noted.
    fn forget_excess(
        &mut self,
        transaction: &Transaction<'_>,
        now: UnixMillis,
    ) -> rusqlite::Result<()> {
        let count = match self.count {
            Some(count) => count + 1,
            None => {
                let sql = "SELECT count(*) FROM workers WHERE banned_ms IS NULL";
                transaction.query_row(sql, (), |row| row.get(0))?
            }
        };
        let excess = count.saturating_sub(MAX_WORKERS);
        let forgotten = match excess {
            0 => 0,
            excess => self.forget(transaction, excess, now)?,
        };
        self.count = Some(count - forgotten);
        Ok(())
    }

    /// Forgets so many, or fewer where very many are here; how many.
    fn forget(
        &self,
        transaction: &Transaction<'_>,
        excess: u64,
        now: UnixMillis,
    ) -> rusqlite::Result<u64> {
        let (mut away, mut here) = (Vec::new(), Vec::new());
        let sql = "SELECT id FROM workers WHERE banned_ms IS NULL ORDER BY last_seen_ms";
        let mut statement = transaction.prepare_cached(sql)?;
        let mut rows = statement.query(())?;
        while (away.len() as u64) < excess
            && here.len() < MAX_PASSED
            && let Some(row) = rows.next()?
        {
            let worker = worker_id(row)?;
            if (self.is_here)(&worker) {
                here.push(worker);
            } else {
                away.push(worker);
            }
        }
        drop(rows);
        for worker in &here {
            note_visit(transaction, worker, now)?;
        }
        for worker in &away {
            transaction
                .prepare_cached("DELETE FROM workers WHERE id = ?1")?
                .execute((worker.as_str(),))?;
        }
        Ok(away.len() as u64)
    }
}

/// Remembers that a worker was here at `now`, by the running time.
pub(super) fn note_visit(
    transaction: &Transaction<'_>,
    worker: &WorkerId,
    now: UnixMillis,
) -> rusqlite::Result<()> {
    transaction
        .prepare_cached("UPDATE workers SET last_seen_ms = ?2 WHERE id = ?1")?
        .execute(params![worker.as_str(), now.0])?;
    Ok(())
}

#[cfg(test)]
mod tests;
