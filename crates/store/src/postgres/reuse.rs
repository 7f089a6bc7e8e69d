//! Jobs that start with reused results, in PostgreSQL. The other shards are free for any node to claim.

use range_set_blaze::RangeSetBlaze;
use shared::ids::JobId;

use super::errors::PostgresError;
use super::handle::{PostgresStore, WriteContext};
use super::usage::ROW_OVERHEAD_BYTES;
use super::{archive, jobs, parts, ranges};
use crate::error::StoreFuture;
use crate::jobs::NewJob;
use crate::reuse::{ReuseStore, ReusedResults, Reusing};
use crate::sql::number;
use crate::tables::reuse;

impl ReuseStore for PostgresStore {
    fn failed_shards(&self, job: JobId) -> StoreFuture<RangeSetBlaze<u64>> {
        self.read(move |connection| archive::failed_shards(connection, job))
    }

    fn insert_reusing(&self, mut job: NewJob, results: ReusedResults) -> StoreFuture<Reusing> {
        job.high_water = 0;
        self.write(move |context| insert(context, &job, &results))
    }
}

fn insert(
    context: &mut WriteContext<'_>,
    job: &NewJob,
    results: &ReusedResults,
) -> Result<Reusing, PostgresError> {
    if !reuse::are_done(context.connection, results)? {
        return Ok(Reusing::EarlierChanged);
    }
    jobs::insert(context, job)?;
    let (connection, id) = (&mut *context.connection, job.job);
    reuse::copy(connection, id, results)?;
    let sql = "UPDATE job_states SET free = free - $2::text::int8multirange, completed = $3, arrived = $3, \
               row_bytes = (SELECT sum(length(result) + $4::bigint) FROM job_rows WHERE job = $1) WHERE job = $1";
    let (key, completed) = (
        id.as_bytes().as_slice(),
        ranges::to_text(&results.completed()),
    );
    connection.execute(
        sql,
        &[
            &key,
            &completed,
            &number(results.count()),
            &ROW_OVERHEAD_BYTES,
        ],
    )?;
    // No node would send the delta that ends a job with nothing to compute.
    parts::end_if_complete(connection, id, (0, None), (context.now, context.running))?;
    let unfinished = jobs::unfinished_job(connection, context.node, id)?;
    Ok(unfinished.map_or(Reusing::Done, |job| Reusing::Unfinished(Box::new(job))))
}
