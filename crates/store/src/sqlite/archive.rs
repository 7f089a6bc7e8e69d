//! The job archive in SQLite. Failed shards are found by their result rows and in the set of skipped shards.

use std::time::{Duration, Instant};

use range_set_blaze::RangeSetBlaze;
use rusqlite::{Connection, Transaction, params};
use shared::ids::JobId;

use super::handle::SqliteStore;
use super::jobs::job;
use super::shard_sets::{insert_completed, skipped};
use super::sql::Db;
use super::{arrivals, sweep, usage};
use crate::archive::{ArchiveStore, JobRemoval, Reopening};
use crate::error::StoreFuture;
use crate::findings::Findings;
use crate::jobs::UnfinishedJob;
use crate::outcomes::REMOVED;
use crate::ranges;
use crate::tables::{blob_refs, deletion, jobs};

/// After this time, or an error, the sweeper deletes the remaining rows of a deleted job.
const MAX_DELETION_TIME: Duration = Duration::from_secs(10);

impl ArchiveStore for SqliteStore {
    fn remove_job(&self, id: JobId) -> StoreFuture<JobRemoval> {
        let removed = self.write(move |context| remove(context.transaction, id));
        let writes = self.writes.clone();
        Box::pin(async move {
            // The quota counts used pages, so the rows cannot wait for the sweeper.
            let (removal, mut has_rows) = removed.await?;
            let deadline = Instant::now() + MAX_DELETION_TIME;
            while has_rows && Instant::now() < deadline {
                let slice: StoreFuture<bool> =
                    writes.write(move |context| sweep::delete_some_rows(context.transaction, id));
                has_rows = slice.await.unwrap_or(false);
            }
            Ok(removal)
        })
    }

    fn reopen_job(&self, id: JobId) -> StoreFuture<Reopening> {
        // A reader scans for them, because there may be millions of rows. That is safe, as an ended job does not
        // change.
        let scan = self.read(move |connection| scan(connection, id));
        let (writes, clock) = (self.writes.clone(), self.clock);
        Box::pin(async move {
            let scan = scan.await?;
            let now = clock.wall().0;
            let reopened: StoreFuture<Reopening> =
                writes.write(move |context| reopen(context.transaction, id, &scan, now));
            reopened.await
        })
    }
}

/// Deletes a job and a first slice of its rows. The flag in the result says whether rows may remain.
fn remove(transaction: &Transaction<'_>, id: JobId) -> rusqlite::Result<(JobRemoval, bool)> {
    let Some(stored) = job(transaction, id)? else {
        return Ok((JobRemoval::Unknown, false));
    };
    if stored.outcome.is_none() {
        return Ok((JobRemoval::Unfinished, false));
    }
    let sql = "UPDATE job_states SET outcome = ?2, sweep = 1, result = NULL, reducer_state = NULL WHERE job = ?1";
    transaction
        .prepare_cached(sql)?
        .execute(params![id.as_bytes(), REMOVED])?;
    transaction
        .prepare_cached("UPDATE jobs SET spec = x'' WHERE id = ?1")?
        .execute((id.as_bytes(),))?;
    let files = deletion::free(&mut Db(transaction), id)?;
    let has_rows = sweep::delete_some_rows(transaction, id)?;
    Ok((JobRemoval::Removed(Box::new(stored), files), has_rows))
}

/// Returns the shards whose last result is a failure, whether stored as a row or skipped.
pub(super) fn failed_shards(
    connection: &Connection,
    job: JobId,
) -> rusqlite::Result<RangeSetBlaze<u64>> {
    // A record's second byte is its status; 0 is `ResultStatus::Returned`.
    let sql = "SELECT shard FROM job_rows WHERE job = ?1 AND substr(result, 2, 1) <> x'00'";
    let mut statement = connection.prepare_cached(sql)?;
    let rows = statement.query_map((job.as_bytes(),), |row| row.get::<_, u64>(0))?;
    let kept = rows.collect::<rusqlite::Result<RangeSetBlaze<u64>>>()?;
    Ok(kept | skipped(connection, job)?)
}

/// The shards of a job that a retry concerns.
#[derive(Default)]
struct Scan {
    /// The job's last delta before the scan.
    seq: u64,
    failed: RangeSetBlaze<u64>,
    to_retry: RangeSetBlaze<u64>,
}

fn scan(connection: &Connection, id: JobId) -> rusqlite::Result<Scan> {
    let Some(stored) = job(connection, id)? else {
        return Ok(Scan::default());
    };
    let failed = failed_shards(connection, id)?;
    Ok(Scan {
        seq: stored.progress.seq,
        to_retry: jobs::shards_to_retry(&mut Db(connection), &stored, &failed)?,
        failed,
    })
}

fn reopen(
    transaction: &Transaction<'_>,
    id: JobId,
    Scan {
        seq,
        failed,
        to_retry,
    }: &Scan,
    now: u64,
) -> rusqlite::Result<Reopening> {
    if let Some(refusal) = jobs::refusal_to_reopen(&mut Db(transaction), id)? {
        return Ok(refusal);
    }
    let Some(stored) = job(transaction, id)? else {
        return Ok(Reopening::Unknown);
    };
    // The job has run since the scan.
    if stored.progress.seq != *seq {
        return Ok(Reopening::Unfinished);
    }
    if to_retry.is_empty() {
        return Ok(Reopening::NothingFailed);
    }
    if !blob_refs::all_exist(&mut Db(transaction), &stored.spec)? {
        return Ok(Reopening::DataGone);
    }
    blob_refs::hold(&mut Db(transaction), id, &stored.spec)?;
    arrivals::reset_order(transaction, id)?;
    let mut delete = transaction
        .prepare_cached("DELETE FROM job_rows WHERE job = ?1 AND shard BETWEEN ?2 AND ?3")?;
    for range in failed.ranges() {
        delete.execute(params![id.as_bytes(), range.start(), range.end()])?;
    }
    usage::recount_rows(transaction, id)?;
    transaction
        .prepare_cached("DELETE FROM job_skipped WHERE job = ?1")?
        .execute((id.as_bytes(),))?;
    let sql = "UPDATE job_states SET outcome = NULL, ended_ms = NULL, updated_ms = ?2, failed_shards = 0, \
               paused = 0, completed = completed - ?3 WHERE job = ?1";
    let count = u64::try_from(failed.len()).unwrap_or(u64::MAX);
    transaction
        .prepare_cached(sql)?
        .execute(params![id.as_bytes(), now, count])?;
    Findings::update(&mut Db(transaction), id, |findings| {
        findings.reopen();
        findings.checked = None;
        findings.incompatible.clear();
    })?;
    let Some(stored) = job(transaction, id)? else {
        return Ok(Reopening::Unknown);
    };
    let last = stored
        .hit()
        .unwrap_or(stored.spec.plan().total_shards() - 1);
    let all = RangeSetBlaze::from_iter([0..=last]);
    let completed = all - to_retry;
    if !completed.is_empty() {
        let encoded = ranges::encode(&completed);
        insert_completed(transaction, id, stored.progress.seq, &encoded)?;
    }
    Ok(Reopening::Reopened(Box::new(UnfinishedJob {
        stored,
        completed,
        own: None,
    })))
}
