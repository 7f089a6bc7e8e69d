//! The job archive in PostgreSQL.

use range_set_blaze::RangeSetBlaze;
use shared::ids::JobId;

use super::connection::{Columns, PgConnection};
use super::errors::PostgresError;
use super::handle::{PostgresStore, WriteContext};
use super::jobs::{job, skipped, unfinished_job};
use super::ranges;
use super::usage::ROW_OVERHEAD_BYTES;
use crate::archive::{ArchiveStore, JobRemoval, Reopening};
use crate::error::StoreFuture;
use crate::findings::Findings;
use crate::outcomes::REMOVED;
use crate::sql::number;
use crate::tables::{blob_refs, deletion, jobs};

impl ArchiveStore for PostgresStore {
    fn remove_job(&self, id: JobId) -> StoreFuture<JobRemoval> {
        self.write(move |context| remove(context.connection, id))
    }

    fn reopen_job(&self, id: JobId) -> StoreFuture<Reopening> {
        self.write(move |context| reopen(context, id))
    }
}

fn remove(connection: &mut PgConnection, id: JobId) -> Result<JobRemoval, PostgresError> {
    let Some(stored) = job(connection, id)? else {
        return Ok(JobRemoval::Unknown);
    };
    if stored.outcome.is_none() {
        return Ok(JobRemoval::Unfinished);
    }
    let sql = "UPDATE job_states SET outcome = $2, sweep = true WHERE job = $1";
    connection.execute(sql, &[&id.as_bytes().as_slice(), &REMOVED])?;
    let files = deletion::free(connection, id)?;
    Ok(JobRemoval::Removed(Box::new(stored), files))
}

/// Returns the shards whose last result is a failure, whether stored as a row or skipped.
pub(super) fn failed_shards(
    connection: &mut PgConnection,
    job: JobId,
) -> Result<RangeSetBlaze<u64>, PostgresError> {
    // A record's second byte is its status; 0 is `ResultStatus::Returned`.
    let sql = "SELECT shard FROM job_rows WHERE job = $1 AND get_byte(result, 1) <> 0";
    let kept = connection.all(sql, &[&job.as_bytes().as_slice()], |row| row.count("shard"))?;
    Ok(kept.into_iter().collect::<RangeSetBlaze<u64>>() | skipped(connection, job)?)
}

fn reopen(context: &mut WriteContext<'_>, id: JobId) -> Result<Reopening, PostgresError> {
    let connection = &mut *context.connection;
    let key = id.as_bytes().as_slice();
    if let Some(refusal) = jobs::refusal_to_reopen(connection, id)? {
        return Ok(refusal);
    }
    let Some(stored) = job(connection, id)? else {
        return Ok(Reopening::Unknown);
    };
    let failed = failed_shards(connection, id)?;
    let to_retry = jobs::shards_to_retry(connection, &stored, &failed)?;
    if to_retry.is_empty() {
        return Ok(Reopening::NothingFailed);
    }
    if !blob_refs::all_exist(connection, &stored.spec)? {
        return Ok(Reopening::DataGone);
    }
    blob_refs::hold(connection, id, &stored.spec)?;
    let failed_text = ranges::to_text(&failed);
    let sql = "WITH gone AS (DELETE FROM job_rows WHERE job = $1 AND shard <@ $2::text::int8multirange \
               RETURNING length(result) + $3::bigint AS bytes) \
               UPDATE job_states SET row_bytes = row_bytes - (SELECT coalesce(sum(bytes), 0) FROM gone) WHERE job = $1";
    connection.execute(sql, &[&key, &failed_text, &ROW_OVERHEAD_BYTES])?;
    // The remaining results are renumbered in shard order. `arrived` stays, so a client that has read them all
    // continues with the retried ones.
    let sql = "UPDATE job_rows r SET place = kept.place FROM \
               (SELECT shard, row_number() OVER (ORDER BY shard) AS place FROM job_rows WHERE job = $1) kept \
               WHERE r.job = $1 AND r.shard = kept.shard AND r.place <> kept.place";
    connection.execute(sql, &[&key])?;
    let sql = "UPDATE job_states SET outcome = NULL, ended_ms = NULL, updated_ms = $2, failed_shards = 0, \
               skipped = '{}', completed = completed - $3, free = $4::text::int8multirange, \
               paused = false, changed = pg_current_xact_id() WHERE job = $1";
    let count = i64::try_from(failed.len()).unwrap_or(i64::MAX);
    let now = number(context.now.0);
    connection.execute(sql, &[&key, &now, &count, &ranges::to_text(&to_retry)])?;
    Findings::update(connection, id, Findings::reopen)?;
    let reopened = unfinished_job(connection, context.node, id)?;
    Ok(reopened.map_or(Reopening::Unknown, |job| Reopening::Reopened(Box::new(job))))
}
