//! The part of a job's deletion that is the same in both databases.

use shared::ids::{Digest32, JobId};

use super::{files, programs};
use crate::sql::{Sql, SqlResult};

/// Deletes what a job holds besides its result rows, and returns its result files.
///
/// The row in `jobs` stays until the sweeper comes, because a client that deletes jobs page by page uses it as a cursor.
pub(crate) fn free(db: &mut dyn Sql, job: JobId) -> SqlResult<Vec<Digest32>> {
    for table in [
        "job_inputs",
        "job_receipts",
        "checkpoints",
        "job_logs",
        "job_timelines",
    ] {
        let sql = format!("DELETE FROM {table} WHERE job = $1");
        db.execute(&sql, &[job.as_bytes()])?;
    }
    programs::release(db, job)?;
    files::release_results(db, job)
}
