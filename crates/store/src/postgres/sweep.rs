//! The PostgreSQL queries with which the background cleanup finds expired and failed jobs, and deletes their result
//! rows.

use shared::ids::JobId;
use shared::time::UnixMillis;

use super::connection::PgConnection;
use super::errors::PostgresError;
use crate::sql::{Sql, SqlResult};
use crate::sweeper::Swept;
use crate::tables::sweep::{self, ROW_COST_BYTES, SweepQueries};

/// The queries that find jobs to clean up. Each returns at most 64, because every job costs several database round
/// trips.
const QUERIES: SweepQueries = SweepQueries {
    marked_jobs: "SELECT job, outcome FROM job_states WHERE sweep LIMIT 64",
    expired_jobs: "SELECT job FROM job_states WHERE outcome IS NOT NULL AND ended_ms < $1 ORDER BY ended_ms LIMIT 64",
};

/// Deletes one bounded batch of expired jobs and obsolete results.
pub(super) fn slice(
    connection: &mut PgConnection,
    expired_before: Option<UnixMillis>,
) -> Result<Swept, PostgresError> {
    Ok(sweep::delete_slice(
        connection,
        &QUERIES,
        expired_before,
        delete_rows,
    )?)
}

/// Deletes some of a job's result rows, within a work budget of `max_cost`, and returns the budget used. Each row costs
/// `ROW_COST_BYTES` whatever its size, because PostgreSQL frees the space later, in its vacuum.
fn delete_rows(db: &mut dyn Sql, job: JobId, max_cost: u64) -> SqlResult<u64> {
    let sql = "DELETE FROM job_rows WHERE job = $1 AND shard <= \
               (SELECT max(shard) FROM (SELECT shard FROM job_rows WHERE job = $1 ORDER BY shard LIMIT $2) few)";
    let max_rows = max_cost.div_ceil(ROW_COST_BYTES);
    Ok(db.execute(sql, &[job.as_bytes(), &max_rows])? * ROW_COST_BYTES)
}
