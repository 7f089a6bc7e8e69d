//! PostgreSQL's part of the sweep: its queries, and the deletion of result rows.

use shared::ids::JobId;
use shared::time::UnixMillis;

use super::connection::PgConnection;
use super::errors::PostgresError;
use crate::sql::{Sql, SqlResult};
use crate::tables::sweep::{self, ROW_COST_BYTES, SweepQueries};

/// A slice takes few jobs, because each one costs several round trips.
const QUERIES: SweepQueries = SweepQueries {
    marked_jobs: "SELECT job, outcome FROM job_states WHERE sweep LIMIT 64",
    expired_jobs: "SELECT job FROM job_states WHERE outcome IS NOT NULL AND ended_ms < $1 ORDER BY ended_ms LIMIT 64",
};

/// Deletes one slice of expired jobs and results, and returns whether there may be more.
pub(super) fn slice(
    connection: &mut PgConnection,
    expired_before: Option<UnixMillis>,
) -> Result<bool, PostgresError> {
    Ok(sweep::delete_slice(
        connection,
        &QUERIES,
        expired_before,
        delete_rows,
    )?)
}

/// Deletes result rows of a job up to a cost of `max_cost` bytes, and returns the cost. Only the number of rows counts,
/// because PostgreSQL frees their bytes later, in its vacuum.
fn delete_rows(db: &mut dyn Sql, job: JobId, max_cost: u64) -> SqlResult<u64> {
    let sql = "DELETE FROM job_rows WHERE job = $1 AND shard <= \
               (SELECT max(shard) FROM (SELECT shard FROM job_rows WHERE job = $1 ORDER BY shard LIMIT $2) few)";
    let max_rows = max_cost.div_ceil(ROW_COST_BYTES);
    Ok(db.execute(sql, &[job.as_bytes(), &max_rows])? * ROW_COST_BYTES)
}
