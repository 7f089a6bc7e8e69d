//! Result rows, read by shard index or in order of arrival.

use shared::ids::{JobId, ShardIndex};
use shared::wire::ShardResult;
use tokio_postgres::Row;

use super::connection::{Columns, PgConnection};
use super::errors::PostgresError;
use super::usage::ROW_OVERHEAD_BYTES;
use crate::jobs::Arrival;
use crate::outcomes::REMOVED;
use crate::records::{decode_result, encode_result};
use crate::sql::{Sql, SqlResult, number};
use crate::tables::receipts;

/// A page ends with the row that reaches this size, so it always has at least one.
const PAGE_BYTES: i64 = 256 * 1024;
/// The limit on rows per page.
const PAGE_ROWS: i64 = 8192;

/// Appends results at the job's next arrival positions.
pub(super) fn add(
    connection: &mut PgConnection,
    job: JobId,
    rows: &[&[(ShardIndex, ShardResult)]],
) -> Result<(), PostgresError> {
    let mut rows: Vec<_> = rows.iter().copied().flatten().collect();
    if rows.is_empty() {
        return Ok(());
    }
    rows.sort_unstable_by_key(|(shard, _)| *shard);
    let id = job.as_bytes().as_slice();
    let count = i64::try_from(rows.len()).unwrap_or(i64::MAX);
    let results: Vec<Vec<u8>> = rows
        .iter()
        .map(|(_, result)| encode_result(result))
        .collect();
    let bytes = count * ROW_OVERHEAD_BYTES + number(results.iter().map(Vec::len).sum::<usize>());
    let sql = "UPDATE job_states SET arrived = arrived + $2, row_bytes = row_bytes + $3 WHERE job = $1 \
               RETURNING arrived - $2 AS before";
    let before = connection.first(sql, &[&id, &count, &bytes], |row| {
        row.value::<i64>("before")
    })?;
    let shards: Vec<i64> = rows.iter().map(|(shard, _)| number(shard.0)).collect();
    let sql = "INSERT INTO job_rows (job, shard, place, result) SELECT $1, shard, $2 + nth, result \
               FROM unnest($3::bigint[], $4::bytea[]) WITH ORDINALITY AS t (shard, result, nth)";
    let before = before.unwrap_or_default();
    connection.execute(sql, &[&id, &before, &shards, &results])?;
    Ok(())
}

/// Implements [`DeleteRows`](crate::tables::DeleteRows).
pub(super) fn delete_through(
    db: &mut dyn Sql,
    job: JobId,
    seq: u64,
) -> SqlResult<(u64, Vec<(u64, u64)>)> {
    let id = job.as_bytes();
    // The lock keeps other nodes from adding rows meanwhile.
    let sql = "SELECT arrived FROM job_states WHERE job = $1 FOR NO KEY UPDATE";
    let arrived = db.first(sql, &[id], |row| row.get("arrived"))?.unwrap_or(0);
    let sql = "DELETE FROM job_rows WHERE job = $1 AND place <= $2 RETURNING shard, length(result) AS bytes";
    let deleted: Vec<(u64, u64)> = db.all(sql, &[id, &seq], |row| {
        Ok((row.get("shard")?, row.get("bytes")?))
    })?;
    let bytes = deleted
        .iter()
        .map(|(_, bytes)| number(*bytes) + ROW_OVERHEAD_BYTES);
    let sql = "UPDATE job_states SET row_bytes = row_bytes - $2 WHERE job = $1";
    db.execute(sql, &[id, &bytes.sum::<i64>()])?;
    Ok((arrived, deleted))
}

/// Returns a page of results in shard order, starting at `from`. Returns `None` if rows may be missing, because the job
/// was deleted or results were acknowledged.
pub(super) fn by_shard(
    connection: &mut PgConnection,
    job: JobId,
    from: ShardIndex,
) -> Result<Option<Vec<(ShardIndex, ShardResult)>>, PostgresError> {
    let page = page(connection, job, "shard", from.0, |row| {
        let shard = ShardIndex(row.count("shard")?);
        Ok((shard, decode_result(row.try_get("result")?)?))
    })?;
    let is_whole = receipts::deleted_through(connection, job)? == 0;
    Ok(page.filter(|_| is_whole))
}

/// Returns a page of results in arrival order, starting after position `after`, or `None` if the job was deleted.
pub(super) fn by_position(
    connection: &mut PgConnection,
    job: JobId,
    after: u64,
) -> Result<Option<Vec<Arrival>>, PostgresError> {
    page(connection, job, "place", after.saturating_add(1), |row| {
        Ok(Arrival {
            position: row.count("place")?,
            shard: ShardIndex(row.count("shard")?),
            result: decode_result(row.try_get("result")?)?,
        })
    })
}

fn page<T>(
    connection: &mut PgConnection,
    job: JobId,
    order: &str,
    from: u64,
    read: impl Fn(&Row) -> Result<T, PostgresError>,
) -> Result<Option<Vec<T>>, PostgresError> {
    let sql = format!(
        "SELECT shard, place, result FROM (SELECT shard, place, result, \
             sum(length(result)) OVER (ORDER BY {order}) - length(result) AS before \
             FROM (SELECT * FROM job_rows WHERE job = $1 AND {order} >= $2 ORDER BY {order} LIMIT $3) few) sized \
         WHERE before < $4 ORDER BY {order}"
    );
    let id = job.as_bytes().as_slice();
    let rows = connection.all(&sql, &[&id, &number(from), &PAGE_ROWS, &PAGE_BYTES], read)?;
    Ok(is_known(connection, job)?.then_some(rows))
}

fn is_known(connection: &mut PgConnection, job: JobId) -> Result<bool, PostgresError> {
    let sql = "SELECT 1 FROM job_states WHERE job = $1 AND outcome IS DISTINCT FROM $2";
    connection.has(sql, &[&job.as_bytes().as_slice(), &REMOVED])
}
