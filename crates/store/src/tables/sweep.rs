//! Incremental deletion of expired jobs and of the results of failed jobs, in both databases.
//!
//! Age is measured on the running clock, so setting the wall clock expires nothing. A job becomes unknown with the
//! first slice, and its rows follow.

use shared::ids::JobId;
use shared::time::UnixMillis;

use super::programs;
use crate::outcomes::REMOVED;
use crate::sql::{Sql, SqlResult};

/// The approximate bytes deleted per slice, which takes a few milliseconds.
pub(crate) const SLICE_BYTES: u64 = 1024 * 1024;
/// The cost that a slice is charged for deleting a result row, beyond the row's own bytes.
pub(crate) const ROW_COST_BYTES: u64 = 256;
/// The cost that a slice is charged for deleting a job, beyond the job's own bytes.
const JOB_COST_BYTES: u64 = 4096;

/// The queries that find jobs to sweep. Each database uses its partial indexes only with its own form of them.
pub(crate) struct SweepQueries {
    /// Selects `job` and `outcome` of as many jobs marked for sweeping as one slice may handle.
    pub(crate) marked_jobs: &'static str,
    /// Selects `job` of as many jobs that ended before `$1` as one slice may handle.
    pub(crate) expired_jobs: &'static str,
}

/// Deletes about [`SLICE_BYTES`], and returns whether there may be more.
///
/// `delete_rows` deletes result rows of a job up to a cost in bytes, and returns the cost. Less than the given limit
/// means that no rows remain.
pub(crate) fn delete_slice(
    db: &mut dyn Sql,
    queries: &SweepQueries,
    expired_before: Option<UnixMillis>,
    mut delete_rows: impl FnMut(&mut dyn Sql, JobId, u64) -> SqlResult<u64>,
) -> SqlResult<bool> {
    if let Some(before) = expired_before
        && !db.has(queries.marked_jobs, &[])?
    {
        let sql = format!(
            "UPDATE job_states SET outcome = $2, sweep = true WHERE job IN ({})",
            queries.expired_jobs
        );
        db.execute(&sql, &[&before.0, &REMOVED])?;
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
    Ok(!marked.is_empty())
}

/// Ends the sweep of a job that has no rows left, and deletes the job itself if it is marked as removed. Returns the
/// cost in bytes.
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
