//! Tracks how many bytes each API key stores in PostgreSQL, for storage quotas.
//!
//! Table sizes say nothing about owners and do not shrink after a delete. Instead triggers (see `schema/3.sql`) append
//! each change of a row's size to `job_usage`. Appending takes no lock, so nodes never wait for each other.

use super::connection::{Columns, PgConnection};
use super::errors::PostgresError;
use crate::blob_index::DatabaseUsage;

/// The tuple header and two index entries of a result row. `schema/3.sql` uses the same number.
pub(crate) const ROW_OVERHEAD_BYTES: i64 = 160;

pub(super) fn by_key(connection: &mut PgConnection) -> Result<DatabaseUsage, PostgresError> {
    let sql = "SELECT owner, sum(bytes)::bigint AS bytes FROM job_usage GROUP BY owner HAVING sum(bytes) > 0";
    let keys = connection.all(sql, &[], |row| {
        Ok((row.value::<String>("owner")?.into(), row.count("bytes")?))
    })?;
    Ok(DatabaseUsage {
        by_key: keys.into_iter().collect(),
        file_bytes: None,
    })
}

/// Replaces the rows of each key that has many by their sum.
pub(super) fn compact(connection: &mut PgConnection) -> Result<(), PostgresError> {
    let sql = "WITH merged AS (DELETE FROM job_usage WHERE ctid = ANY (ARRAY(SELECT ctid FROM job_usage WHERE owner IN \
               (SELECT owner FROM job_usage GROUP BY owner HAVING count(*) > 16) FOR UPDATE SKIP LOCKED)) RETURNING *) \
               INSERT INTO job_usage SELECT owner, sum(bytes) FROM merged GROUP BY owner";
    connection.execute(sql, &[]).map(drop)
}
