//! The SQLite side of the background cleanup: it finds expired and failed jobs, deletes their result rows, and then
//! shrinks the database file.

use rusqlite::{Connection, Transaction, TransactionBehavior, params};
use shared::ids::JobId;
use shared::time::UnixMillis;

use super::shrink;
use super::sql::Db;
use crate::sql::{Sql, SqlResult};
use crate::sweeper::{Sweeper, Swept};
use crate::tables::sweep::{self, ROW_COST_BYTES, SLICE_BYTES, SweepQueries};

const QUERIES: SweepQueries = SweepQueries {
    marked_jobs: "SELECT job, outcome FROM job_states WHERE sweep = 1 LIMIT 256",
    expired_jobs: "SELECT job FROM job_states INDEXED BY kept_jobs \
                   WHERE outcome IS NOT NULL AND ended_ms < $1 ORDER BY ended_ms LIMIT 256",
};

impl Sweeper {
    /// Deletes one slice if that is due, and otherwise shrinks the file by one. `now` is running time.
    pub(super) fn sweep(&mut self, connection: &mut Connection, now: UnixMillis) {
        let has_free_pages = if self.is_deletion_due() {
            let slice = self.slice(connection, now);
            self.swept(slice);
            shrink::is_due(connection)
        } else {
            shrink::slice(connection)
        };
        self.shrunk(has_free_pages.unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot shrink the database file; will retry");
            false
        }));
    }

    fn slice(&self, connection: &mut Connection, now: UnixMillis) -> rusqlite::Result<Swept> {
        let expired_before = self.expired_before(now);
        if !is_due(&mut Db(connection), expired_before)? {
            return Ok(Swept::default());
        }
        let transaction = connection.transaction_with_behavior(TransactionBehavior::Immediate)?;
        let swept = sweep::delete_slice(
            &mut Db(&transaction),
            &QUERIES,
            expired_before,
            |_, job, max_cost| Ok(delete_rows(&transaction, job, max_cost)?),
        )?;
        transaction.commit()?;
        Ok(swept)
    }
}

/// Returns whether there is anything to clean up: a job that is marked for cleanup, or one that ended before
/// `expired_before`. This check takes no write lock.
fn is_due(db: &mut dyn Sql, expired_before: Option<UnixMillis>) -> SqlResult<bool> {
    if db.has(QUERIES.marked_jobs, &[])? {
        return Ok(true);
    }
    expired_before.map_or(Ok(false), |before| {
        db.has(QUERIES.expired_jobs, &[&before.0])
    })
}

/// Deletes a slice of a job's rows, and returns whether there may be more.
pub(super) fn delete_some_rows(
    transaction: &Transaction<'_>,
    job: JobId,
) -> rusqlite::Result<bool> {
    Ok(delete_rows(transaction, job, SLICE_BYTES)? >= SLICE_BYTES)
}

/// Deletes a job's result rows until their cost reaches `max_cost`, and returns that cost. A row costs its size in
/// bytes plus `ROW_COST_BYTES`. A return value below `max_cost` means that no rows remain.
fn delete_rows(transaction: &Transaction<'_>, job: JobId, max_cost: u64) -> rusqlite::Result<u64> {
    let sql = "SELECT shard, length(result) FROM job_rows WHERE job = ?1 ORDER BY shard";
    let mut statement = transaction.prepare_cached(sql)?;
    let mut rows = statement.query((job.as_bytes(),))?;
    let (mut last, mut cost) = (None, 0);
    while cost < max_cost
        && let Some(row) = rows.next()?
    {
        last = Some(row.get::<_, i64>(0)?);
        cost += row.get::<_, u64>(1)? + ROW_COST_BYTES;
    }
    drop(rows);
    transaction
        .prepare_cached("DELETE FROM job_rows WHERE job = ?1 AND shard <= ?2")?
        .execute(params![job.as_bytes(), last])?;
    Ok(cost)
}

#[cfg(test)]
mod tests;
