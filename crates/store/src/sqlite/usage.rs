//! Tracks how many bytes each API key stores in SQLite, for storage quotas.
//!
//! Triggers (`schema/version_20.rs`) keep the table `job_usage` up to date. A trigger for each result row would be too
//! slow, so code that adds or deletes result rows must update their total size in `job_states.row_bytes`.

use rusqlite::{Connection, params};
use shared::ids::JobId;

use crate::blob_index::DatabaseUsage;

/// The bytes that each result row counts against the storage quota in addition to its content, for its primary key and
/// header. `schema/version_20.rs` uses the same number.
pub(super) const ROW_OVERHEAD_BYTES: u64 = 32;

pub(super) fn measure(connection: &Connection) -> rusqlite::Result<DatabaseUsage> {
    let pragma = |name| connection.pragma_query_value(None, name, |row| row.get::<_, u64>(0));
    let pages = pragma("page_count")?.saturating_sub(pragma("freelist_count")?);
    let sql = "SELECT owner, bytes FROM job_usage WHERE bytes > 0";
    let mut statement = connection.prepare_cached(sql)?;
    let keys = statement.query_map((), |row| Ok((row.get::<_, String>(0)?.into(), row.get(1)?)))?;
    Ok(DatabaseUsage {
        by_key: keys.collect::<rusqlite::Result<_>>()?,
        file_bytes: Some(pages * pragma("page_size")?),
    })
}

/// Recomputes the total size of a job's result rows, and stores it in `job_states.row_bytes` for the storage quota.
pub(crate) fn recount_rows(connection: &Connection, job: JobId) -> rusqlite::Result<()> {
    let sql = "UPDATE job_states SET row_bytes = \
               (SELECT coalesce(sum(?2 + length(result)), 0) FROM job_rows WHERE job = ?1) WHERE job = ?1";
    let mut statement = connection.prepare_cached(sql)?;
    statement
        .execute(params![job.as_bytes(), ROW_OVERHEAD_BYTES])
        .map(drop)
}
