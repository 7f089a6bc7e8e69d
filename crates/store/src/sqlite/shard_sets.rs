//! A job's sets of completed and skipped shards, each stored as the union of several rows.

use range_set_blaze::RangeSetBlaze;
use rusqlite::{Connection, Transaction, params};
use shared::ids::JobId;

use crate::error::corrupt;
use crate::ranges;
use crate::ranges::Union;

pub(super) fn completed(connection: &Connection, job: JobId) -> rusqlite::Result<Union> {
    let sql = "SELECT ranges FROM job_completed WHERE job = ?1";
    union(connection, sql, job)
}

pub(super) fn skipped(connection: &Connection, job: JobId) -> rusqlite::Result<RangeSetBlaze<u64>> {
    let sql = "SELECT ranges FROM job_skipped WHERE job = ?1";
    union(connection, sql, job).map(Union::into_set)
}

fn union(connection: &Connection, sql: &str, job: JobId) -> rusqlite::Result<Union> {
    let mut statement = connection.prepare_cached(sql)?;
    let mut rows = statement.query((job.as_bytes(),))?;
    let mut all = Union::default();
    while let Some(row) = rows.next()? {
        let bytes = row.get_ref(0)?.as_blob()?;
        all.add(bytes)
            .map_err(|_| corrupt("ranges cannot be decoded"))?;
    }
    Ok(all)
}

pub(super) fn insert_completed(
    transaction: &Transaction<'_>,
    job: JobId,
    seq: u64,
    ranges: &[u8],
) -> rusqlite::Result<()> {
    transaction
        .prepare_cached("INSERT INTO job_completed (job, seq, ranges) VALUES (?1, ?2, ?3)")?
        .execute(params![job.as_bytes(), seq, ranges])?;
    Ok(())
}

pub(super) fn insert_skipped(
    transaction: &Transaction<'_>,
    job: JobId,
    seq: u64,
    skipped: &RangeSetBlaze<u64>,
) -> rusqlite::Result<()> {
    transaction
        .prepare_cached("INSERT INTO job_skipped (job, seq, ranges) VALUES (?1, ?2, ?3)")?
        .execute(params![job.as_bytes(), seq, ranges::encode(skipped)])?;
    Ok(())
}

pub(super) fn delete_completed(transaction: &Transaction<'_>, job: JobId) -> rusqlite::Result<()> {
    transaction
        .prepare_cached("DELETE FROM job_completed WHERE job = ?1")?
        .execute((job.as_bytes(),))?;
    Ok(())
}
