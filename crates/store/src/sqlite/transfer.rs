//! The SQLite operations that `migration` needs.

use range_set_blaze::RangeSetBlaze;
use rusqlite::{Connection, Transaction, params};
use shared::ids::JobId;
use shared::job::JobSpec;

use super::errors::OpenError;
use super::{arrivals as arrival_order, schema, shard_sets};
use crate::jobs::Arrival;
use crate::ranges;
use crate::records::decode_spec;

/// Creates or migrates the tables.
pub(crate) fn migrate(connection: &mut Connection) -> Result<(), OpenError> {
    schema::migrate(connection)
}

pub(crate) fn spec(connection: &Connection, job: JobId) -> rusqlite::Result<JobSpec> {
    let sql = "SELECT spec FROM jobs WHERE id = ?1";
    let mut statement = connection.prepare_cached(sql)?;
    statement.query_row((job.as_bytes(),), |row| {
        Ok(decode_spec(row.get_ref(0)?.as_blob()?)?)
    })
}

pub(crate) fn completed(
    connection: &Connection,
    job: JobId,
) -> rusqlite::Result<RangeSetBlaze<u64>> {
    shard_sets::completed(connection, job).map(ranges::Union::into_set)
}

pub(crate) fn skipped(connection: &Connection, job: JobId) -> rusqlite::Result<RangeSetBlaze<u64>> {
    shard_sets::skipped(connection, job)
}

pub(crate) fn add_completed(
    transaction: &Transaction<'_>,
    job: JobId,
    seq: u64,
    shards: &RangeSetBlaze<u64>,
) -> rusqlite::Result<()> {
    shard_sets::insert_completed(transaction, job, seq, &ranges::encode(shards))
}

pub(crate) fn add_skipped(
    transaction: &Transaction<'_>,
    job: JobId,
    seq: u64,
    shards: &RangeSetBlaze<u64>,
) -> rusqlite::Result<()> {
    shard_sets::insert_skipped(transaction, job, seq, shards)
}

/// Returns a page of results in arrival order, or `None` for a deleted job.
pub(crate) fn arrivals(
    connection: &Connection,
    job: JobId,
    after: u64,
) -> rusqlite::Result<Option<Vec<Arrival>>> {
    arrival_order::page(connection, job, after)
}

/// Returns the highest arrival position that a result has taken.
pub(crate) fn arrived(connection: &Connection, job: JobId) -> rusqlite::Result<u64> {
    arrival_order::next_position(connection, job).map(|next| next - 1)
}

/// Records that the results of `shards` arrived consecutively, starting at `position`.
pub(crate) fn add_arrivals(
    transaction: &Transaction<'_>,
    job: JobId,
    position: u64,
    shards: &RangeSetBlaze<u64>,
) -> rusqlite::Result<()> {
    let sql = "INSERT INTO job_arrivals (job, first, count, ranges) VALUES (?1, ?2, ?3, ?4)";
    let count = u64::try_from(shards.len()).unwrap_or(u64::MAX);
    let values = params![job.as_bytes(), position, count, ranges::encode(shards)];
    transaction.prepare_cached(sql)?.execute(values)?;
    Ok(())
}
