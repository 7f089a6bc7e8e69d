//! Incremental deletion of expired jobs and unreadable results in PostgreSQL.

use shared::ids::JobId;
use shared::time::UnixMillis;

use super::connection::{Columns, PgConnection};
use super::errors::PostgresError;
use crate::outcomes::REMOVED;
use crate::sql::number;
use crate::tables::programs;

/// The limit on rows deleted per slice.
const SLICE_ROWS: u64 = 5_000;
/// The limit on jobs deleted per slice.
const SLICE_JOBS: i64 = 64;
/// The limit on jobs marked as expired per slice.
const EXPIRING: i64 = 64;

/// Deletes a bounded batch, and returns whether there may be more.
pub(super) fn slice(
    connection: &mut PgConnection,
    expired_before: Option<UnixMillis>,
) -> Result<bool, PostgresError> {
    let sql = "SELECT job, outcome FROM job_states WHERE sweep LIMIT $1";
    let swept = connection.all(sql, &[&SLICE_JOBS], |row| {
        Ok((row.id::<16>("job")?, row.value::<i16>("outcome")?))
    })?;
    if swept.is_empty() {
        return expired_before.map_or(Ok(false), |before| expire(connection, before));
    }
    let mut budget = SLICE_ROWS;
    for (job, outcome) in swept {
        let sql = "DELETE FROM job_rows WHERE job = $1 AND shard <= \
                   (SELECT max(shard) FROM (SELECT shard FROM job_rows WHERE job = $1 ORDER BY shard LIMIT $2) few)";
        budget =
            budget.saturating_sub(connection.execute(sql, &[&job.as_slice(), &number(budget)])?);
        if budget == 0 {
            break;
        }
        let sql = if outcome == REMOVED {
            programs::release(connection, JobId::from_bytes(job))?;
            "DELETE FROM jobs WHERE id = $1"
        } else {
            "UPDATE job_states SET sweep = false WHERE job = $1"
        };
        connection.execute(sql, &[&job.as_slice()])?;
    }
    Ok(true)
}

/// Marks jobs that ended before `before` as deleted, and returns whether there were any.
fn expire(connection: &mut PgConnection, before: UnixMillis) -> Result<bool, PostgresError> {
    let sql = "UPDATE job_states SET outcome = $1, sweep = true WHERE job IN \
               (SELECT job FROM job_states WHERE outcome IS NOT NULL AND outcome <> $1 AND ended_ms < $2 \
                ORDER BY ended_ms LIMIT $3)";
    let expired = connection.execute(sql, &[&REMOVED, &number(before.0), &EXPIRING])?;
    Ok(expired > 0)
}
