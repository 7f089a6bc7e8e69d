//! Incremental deletion of expired jobs and unreadable results in SQLite.
//!
//! Age is measured on the running clock, so setting the wall clock expires nothing. A job becomes unknown with the
//! first slice, and its rows follow. Then the file shrinks.

use rusqlite::{Connection, OptionalExtension, Transaction, TransactionBehavior, params};
use shared::ids::JobId;
use shared::time::UnixMillis;

use super::shrink;
use super::sql::Db;
use crate::outcomes::REMOVED;
use crate::sweeper::Sweeper;
use crate::tables::programs;

/// The approximate bytes deleted per slice, which takes a few milliseconds.
const SLICE_BYTES: u64 = 1024 * 1024;
/// The cost charged for deleting a job, beyond its own bytes. A row is charged a sixteenth of it.
const OVERHEAD_BYTES: u64 = 4096;
/// The limit on jobs marked as expired at once.
const EXPIRING: u64 = 64;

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

    fn slice(&self, connection: &mut Connection, now: UnixMillis) -> rusqlite::Result<bool> {
        let expired_before = self.expired_before(now);
        if !is_due(connection, expired_before)? {
            return Ok(false);
        }
        let transaction = connection.transaction_with_behavior(TransactionBehavior::Immediate)?;
        let more = delete_slice(&transaction, expired_before)?;
        transaction.commit()?;
        Ok(more)
    }
}

const SWEPT: &str = "SELECT job, outcome FROM job_states WHERE sweep = 1 LIMIT 1";

/// Selects up to ?2 jobs that ended before ?1. Jobs marked as deleted need no filter, because they are swept first.
const EXPIRED: &str = "SELECT job FROM job_states INDEXED BY kept_jobs \
     WHERE outcome IS NOT NULL AND ended_ms < ?1 ORDER BY ended_ms LIMIT ?2";

fn is_due(connection: &Connection, before: Option<UnixMillis>) -> rusqlite::Result<bool> {
    if connection.prepare_cached(SWEPT)?.exists(())? {
        return Ok(true);
    }
    match before {
        Some(before) => connection
            .prepare_cached(EXPIRED)?
            .exists(params![before.0, 1]),
        None => Ok(false),
    }
}

/// Deletes about [`SLICE_BYTES`], and returns whether there may be more.
fn delete_slice(
    transaction: &Transaction<'_>,
    expired_before: Option<UnixMillis>,
) -> rusqlite::Result<bool> {
    let mut bytes = 0;
    while bytes < SLICE_BYTES {
        let swept: Option<([u8; 16], i16)> = transaction
            .prepare_cached(SWEPT)?
            .query_row((), |row| Ok((row.get(0)?, row.get(1)?)))
            .optional()?;
        match (swept, expired_before) {
            (Some((job, outcome)), _) => {
                bytes += delete_rows(transaction, &job, SLICE_BYTES - bytes)?;
                if bytes < SLICE_BYTES {
                    bytes += finish(transaction, &job, outcome)?;
                }
            }
            (None, Some(before)) if expire(transaction, before)? > 0 => {}
            (None, _) => return Ok(false),
        }
    }
    Ok(true)
}

/// Marks jobs that ended before `before` as deleted, and returns how many.
fn expire(transaction: &Transaction<'_>, before: UnixMillis) -> rusqlite::Result<usize> {
    let sql = format!("UPDATE job_states SET outcome = ?3, sweep = 1 WHERE job IN ({EXPIRED})");
    transaction
        .prepare_cached(&sql)?
        .execute(params![before.0, EXPIRING, REMOVED])
}

/// Deletes a slice of a job's rows, and returns whether there may be more.
pub(super) fn delete_some_rows(
    transaction: &Transaction<'_>,
    job: JobId,
) -> rusqlite::Result<bool> {
    Ok(delete_rows(transaction, job.as_bytes(), SLICE_BYTES)? >= SLICE_BYTES)
}

/// Deletes about `budget` bytes of a job's rows, and returns the bytes deleted. Less than `budget` means that none
/// remain.
fn delete_rows(
    transaction: &Transaction<'_>,
    job: &[u8; 16],
    budget: u64,
) -> rusqlite::Result<u64> {
    let sql = "SELECT shard, length(result) FROM job_rows WHERE job = ?1 ORDER BY shard";
    let mut statement = transaction.prepare_cached(sql)?;
    let mut rows = statement.query((job,))?;
    let (mut last, mut bytes) = (None, 0);
    while bytes < budget
        && let Some(row) = rows.next()?
    {
        last = Some(row.get::<_, i64>(0)?);
        bytes += row.get::<_, u64>(1)? + OVERHEAD_BYTES / 16;
    }
    drop(rows);
    transaction
        .prepare_cached("DELETE FROM job_rows WHERE job = ?1 AND shard <= ?2")?
        .execute(params![job, last])?;
    Ok(bytes)
}

/// Ends the sweep of a job that has no rows left, and deletes the job itself if it is marked so. Returns the cost in
/// bytes.
fn finish(transaction: &Transaction<'_>, job: &[u8; 16], outcome: i16) -> rusqlite::Result<u64> {
    let sql = if outcome == REMOVED {
        programs::release(&mut Db(transaction), JobId::from_bytes(*job))?;
        "DELETE FROM jobs WHERE id = ?1 RETURNING length(spec)"
    } else {
        "UPDATE job_states SET sweep = 0 WHERE job = ?1 RETURNING 0"
    };
    let bytes: u64 = transaction
        .prepare_cached(sql)?
        .query_row((job,), |row| row.get(0))?;
    Ok(bytes + OVERHEAD_BYTES)
}

#[cfg(test)]
mod tests;
