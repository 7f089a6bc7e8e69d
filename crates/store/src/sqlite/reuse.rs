//! Jobs that start with reused results, in SQLite. They are stored like jobs that were interrupted.

use range_set_blaze::RangeSetBlaze;
use rusqlite::params;
use shared::ids::JobId;

use super::context::WriteContext;
use super::handle::SqliteStore;
use super::shard_sets::insert_completed;
use super::sql::Db;
use super::{archive, arrivals, jobs, usage};
use crate::error::StoreFuture;
use crate::jobs::{NewJob, UnfinishedJob};
use crate::ranges;
use crate::reuse::{ReuseStore, ReusedResults, Reusing};
use crate::tables::reuse;

impl ReuseStore for SqliteStore {
    fn failed_shards(&self, job: JobId) -> StoreFuture<RangeSetBlaze<u64>> {
        self.read(move |connection| archive::failed_shards(connection, job))
    }

    fn insert_reusing(&self, mut job: NewJob, results: ReusedResults) -> StoreFuture<Reusing> {
        // The scheduler looks for completed shards only below this mark.
        job.high_water = job.spec.plan().total_shards();
        self.write(move |context| insert(context, &job, &results))
    }
}

fn insert(
    context: &WriteContext<'_>,
    job: &NewJob,
    results: &ReusedResults,
) -> rusqlite::Result<Reusing> {
    let (transaction, id) = (context.transaction, job.job);
    if !reuse::are_done(&mut Db(transaction), results)? {
        return Ok(Reusing::EarlierChanged);
    }
    jobs::insert(context, job)?;
    reuse::copy(&mut Db(transaction), id, results)?;
    usage::recount_rows(transaction, id)?;
    let completed = results.completed();
    arrivals::note(transaction, id, &completed)?;
    insert_completed(transaction, id, 0, &ranges::encode(&completed))?;
    transaction
        .prepare_cached("UPDATE job_states SET completed = ?2 WHERE job = ?1")?
        .execute(params![id.as_bytes(), results.count()])?;
    let stored = jobs::job(transaction, id)?.ok_or(rusqlite::Error::QueryReturnedNoRows)?;
    Ok(Reusing::Unfinished(Box::new(UnfinishedJob {
        stored,
        completed,
        own: None,
    })))
}
