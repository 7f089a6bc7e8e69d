//! Deletes expired jobs and the results of failed jobs in small batches, in both SQLite and PostgreSQL.
//!
//! A job's age is measured on the monotonic `Clock::running`, so changing the wall clock expires nothing. The first
//! batch marks an expired job as removed, which hides it from clients. Its rows are deleted after that.

use shared::ids::JobId;
use shared::time::UnixMillis;

use super::programs;
use crate::outcomes::REMOVED;
use crate::sql::{Sql, SqlResult};
use crate::sweeper::Swept;

/// The work budget of one batch of deletions (a slice), in bytes. Such a batch takes a few milliseconds.
pub(crate) const SLICE_BYTES: u64 = 1024 * 1024;
/// The part of a batch's work budget that deleting a result row uses. SQLite adds the row's size.
pub(crate) const ROW_COST_BYTES: u64 = 256;
/// The part of a batch's work budget that deleting a job uses, in addition to the job's size.
const JOB_COST_BYTES: u64 = 4096;

/// The queries that find jobs to clean up. SQLite and PostgreSQL each supply their own, because they need different SQL
/// in order to use their partial indexes.
pub(crate) struct SweepQueries {
    /// The SQL that selects the columns `job` and `outcome` for one batch of the jobs that are marked for cleanup.
    pub(crate) marked_jobs: &'static str,
    /// The SQL that selects the column `job` for one batch of the jobs that ended before the time `$1`.
    pub(crate) expired_jobs: &'static str,
}

/// Deletes one batch of about [`SLICE_BYTES`] of expired jobs and obsolete results.
///
/// The callback `delete_rows` deletes a job's result rows within a budget in bytes, and returns how much of the budget
/// it used. If it used less than all, the job has no rows left.
pub(crate) fn delete_slice(
    db: &mut dyn Sql,
    queries: &SweepQueries,
    expired_before: Option<UnixMillis>,
    mut delete_rows: impl FnMut(&mut dyn Sql, JobId, u64) -> SqlResult<u64>,
) -> SqlResult<Swept> {
    let mut expired = 0;
    if let Some(before) = expired_before
        && !db.has(queries.marked_jobs, &[])?
    {
        let sql = format!(
            "UPDATE job_states SET outcome = $2, sweep = true WHERE job IN ({})",
            queries.expired_jobs
        );
        expired = db.execute(&sql, &[&before.0, &REMOVED])?;
    }
    let marked = db.all(queries.marked_jobs, &[], |row| {
        Ok((JobId::from_bytes(row.get("job")?), row.get("outcome")?))
    })?;
    let mut cost = 0;
    for &(job, outcome) in &marked {
        cost += delete_rows(db, job, SLICE_BYTES - cost)?;
        if cost < SLICE_BYTES {
            cost += finish_job(db, job, outcome)?;
        }
        if cost >= SLICE_BYTES {
            break;
        }
    }
    Ok(Swept {
        expired,
        has_more: !marked.is_empty(),
    })
}

/// Finishes the cleanup of a job whose result rows are all deleted. It deletes the job itself if that is marked as
/// removed, and otherwise clears its cleanup flag. Returns the bytes to deduct from the batch's work budget.
fn finish_job(db: &mut dyn Sql, job: JobId, outcome: i16) -> SqlResult<u64> {
    let sql = if outcome == REMOVED {
        programs::release(db, job)?;
        "DELETE FROM jobs WHERE id = $1 RETURNING length(spec) AS bytes"
    } else {
        "UPDATE job_states SET sweep = false WHERE job = $1 RETURNING 0 AS bytes"
    };
    let bytes: Option<u64> = db.first(sql, &[job.as_bytes()], |row| row.get("bytes"))?;
    Ok(bytes.unwrap_or_default() + JOB_COST_BYTES)
}
