//! Insertion and queries of jobs in PostgreSQL.

use range_set_blaze::RangeSetBlaze;
use scheduler::{Delta, NodeShards};
use shared::ids::{JobId, ShardIndex};
use shared::job::OnShardError;
use shared::wire::ShardResult;

use super::connection::{Columns, PgConnection};
use super::errors::PostgresError;
use super::handle::{PostgresStore, WriteContext};
use super::parts::{self, Part};
use super::{ranges, rows};
use crate::error::{StoreError, StoreFuture};
use crate::jobs::{
    Arrival, Done, EndedJob, EndedJobs, JobStore, NewJob, OwnPart, StoredJob, UnfinishedJob,
};
use crate::nodes::{Mark, NodeId};
use crate::outcomes::REMOVED;
use crate::ranges::between;
use crate::sql::{Row, Sql, SqlResult};
use crate::tables::jobs::{self, ENDED_COLUMNS};
use crate::tables::{SqlStore, programs};
use crate::viewer::Ownership;

impl JobStore for PostgresStore {
    fn insert_job(&self, job: NewJob) -> StoreFuture<()> {
        self.write(move |context| insert(context, &job))
    }

    fn persist(&self, delta: Box<Delta>, done: Done) {
        self.writes.persist(delta, done);
    }

    fn job(&self, id: JobId) -> StoreFuture<Option<StoredJob>> {
        self.read(move |connection| job(connection, id))
    }

    fn rows(&self, job: JobId, from: ShardIndex) -> StoreFuture<Vec<(ShardIndex, ShardResult)>> {
        let page = self.read(move |connection| rows::by_shard(connection, job, from));
        Box::pin(async move { page.await?.ok_or(StoreError::UnknownJob) })
    }

    fn arrivals(&self, job: JobId, after: u64) -> StoreFuture<Vec<Arrival>> {
        let page = self.read(move |connection| rows::by_position(connection, job, after));
        Box::pin(async move { page.await?.ok_or(StoreError::UnknownJob) })
    }

    fn note_workers(&self, job: JobId, workers: u64) -> StoreFuture<()> {
        self.update(move |tx| jobs::note_workers(tx.db, job, workers))
    }

    fn owner(&self, job: JobId) -> StoreFuture<Option<String>> {
        self.query(move |db| jobs::owner(db, job))
    }

    fn ownership(&self, job: JobId) -> StoreFuture<Option<Ownership>> {
        self.query(move |db| jobs::ownership(db, job))
    }

    fn unfinished_jobs(&self) -> StoreFuture<Vec<UnfinishedJob>> {
        let node = self.node;
        self.read(move |connection| unfinished_jobs(connection, node))
    }

    fn ended_jobs(&self, newest: usize) -> StoreFuture<EndedJobs> {
        self.query(move |db| jobs::ended_jobs(db, ("job_states", "ended_ms"), newest))
    }
}

pub(super) fn insert(context: &mut WriteContext<'_>, job: &NewJob) -> Result<(), PostgresError> {
    let (id, created) = (job.job.as_bytes(), job.created_at.0);
    let db: &mut dyn Sql = &mut *context.connection;
    programs::insert_job(db, job)?;
    let total = job.spec.plan().total_shards();
    let mark = job.high_water.min(total);
    let sql = "INSERT INTO job_states (job, updated_ms, seq, free, completed, failed_shards) \
               VALUES ($1, $2, 0, int8multirange(int8range($3, $4)), 0, 0)";
    db.execute(sql, &[id, &created, &mark, &total])?;
    let sql = "INSERT INTO job_parts (job, node, seq, updated_ms, open) \
               VALUES ($1, $2, 0, $3, int8multirange(int8range(0, $4)))";
    db.execute(sql, &[id, &context.node.0, &created, &mark])?;
    Ok(jobs::insert_dependents(db, job, context.running)?)
}

/// The columns for [`stored_job`]. Counts include all nodes' parts, but the reducer state does not.
const JOB_COLUMNS: &str = "id, created_ms, spec, owner, outcome, result, error, paused, checks, workers, \
     free::text AS free, reducer_state, greatest(updated_ms, last_ms) AS updated_ms, greatest(s.seq, last) AS seq, \
     completed + coalesce(done, 0)::bigint AS completed, failed_shards + coalesce(failed, 0)::bigint AS failed_shards, \
     (SELECT data FROM programs WHERE hash = jobs.program AND programs.owner = jobs.owner) AS code";

/// The `FROM` clause for [`JOB_COLUMNS`].
const JOB_TABLES: &str = "job_states s JOIN jobs ON id = s.job LEFT JOIN LATERAL \
     (SELECT max(updated_ms) AS last_ms, max(p.seq) AS last, sum(p.completed) AS done, sum(p.failed_shards) AS failed \
      FROM job_parts p WHERE p.job = s.job) parts ON true";

pub(super) fn job(
    connection: &mut PgConnection,
    job: JobId,
) -> Result<Option<StoredJob>, PostgresError> {
    let sql = format!(
        "SELECT {JOB_COLUMNS} FROM {JOB_TABLES} WHERE id = $1 AND outcome IS DISTINCT FROM $2"
    );
    let db: &mut dyn Sql = connection;
    let Some(mut stored) = db.first(&sql, &[job.as_bytes(), &REMOVED], stored_job)? else {
        return Ok(None);
    };
    let on_error = stored.spec.policy().on_shard_error;
    let selects = stored.spec.reducer().is_some_and(|it| it.selects());
    if selects || matches!(on_error, OnShardError::Skip | OnShardError::Record) {
        stored.progress.skipped = skipped(connection, job)?;
    }
    if stored.outcome.is_none() {
        let parts = parts::of_job(connection, job)?;
        add_states(&mut stored, &parts);
    }
    Ok(Some(stored))
}

/// Merges the reducer states of the nodes' parts into the job's own.
fn add_states(stored: &mut StoredJob, parts: &[Part]) {
    let own = Part {
        state: stored.progress.reducer_state.take(),
        ..Part::default()
    };
    let all = parts.iter().chain([&own]);
    let whole = parts::sum(all, stored.spec.reducer());
    stored.progress.reducer_state = whole.ok().and_then(|whole| whole.state);
}

/// Returns the failed shards that were left out of the result.
pub(super) fn skipped(
    connection: &mut PgConnection,
    job: JobId,
) -> Result<RangeSetBlaze<u64>, PostgresError> {
    let sql = "SELECT skipped::text AS skipped FROM job_states WHERE job = $1";
    let found = connection.first(sql, &[&job.as_bytes().as_slice()], |row| row.set("skipped"))?;
    Ok(found.unwrap_or_default())
}

fn unfinished_jobs(
    connection: &mut PgConnection,
    node: NodeId,
) -> Result<Vec<UnfinishedJob>, PostgresError> {
    let sql = "SELECT id FROM job_states JOIN jobs ON id = job WHERE outcome IS NULL ORDER BY created_ms, serial";
    let jobs = connection.all(sql, &[], |row| row.id("id").map(JobId::from_bytes))?;
    let mut unfinished = Vec::with_capacity(jobs.len());
    for job in jobs {
        unfinished.extend(unfinished_job(connection, node, job)?);
    }
    Ok(unfinished)
}

/// Returns a job with the part of `node`, or `None` once it has ended.
pub(super) fn unfinished_job(
    connection: &mut PgConnection,
    node: NodeId,
    job: JobId,
) -> Result<Option<UnfinishedJob>, PostgresError> {
    let sql = format!(
        "SELECT {JOB_COLUMNS}, s.seq AS first, completed AS before, failed_shards AS failed_before \
                       FROM {JOB_TABLES} WHERE id = $1 AND outcome IS NULL"
    );
    let db: &mut dyn Sql = connection;
    let found = db.first(&sql, &[job.as_bytes()], |row| {
        let before = Part {
            seq: row.get("first")?,
            completed: row.get("before")?,
            failed: row.get("failed_before")?,
            ..Part::default()
        };
        Ok((stored_job(row)?, free_shards(row)?, before))
    })?;
    let Some((mut stored, free, mut before)) = found else {
        return Ok(None);
    };
    before.state.clone_from(&stored.progress.reducer_state);
    let parts = parts::of_job(connection, job)?;
    add_states(&mut stored, &parts);
    let total = stored.spec.plan().total_shards();
    let open = parts
        .iter()
        .fold(free.clone(), |open, part| open | &part.open);
    let completed = between(0, total) - open;
    let (own, others): (Vec<_>, Vec<_>) = parts.into_iter().partition(|it| it.node == Some(node));
    let own = own.into_iter().next().unwrap_or_else(|| Part {
        seq: before.seq,
        ..Part::default()
    });
    let free = u64::try_from(free.len()).unwrap_or(u64::MAX);
    let mut elsewhere =
        parts::elsewhere(others.iter().chain([&before]), stored.spec.reducer(), free);
    elsewhere.is_paused = stored.progress.is_paused;
    Ok(Some(UnfinishedJob {
        stored,
        completed,
        own: Some(OwnPart {
            seq: own.seq,
            failed_shards: own.failed,
            reducer_state: own.state,
            share: NodeShards {
                open: own.open,
                completed: own.completed,
                elsewhere,
            },
        }),
    }))
}

/// Returns the jobs that have ended since the poll at `since`, possibly with a few that were reported before.
pub(super) fn ended_since(
    connection: &mut PgConnection,
    since: Mark,
) -> Result<Vec<EndedJob>, PostgresError> {
    if since == Mark::default() {
        return Ok(Vec::new());
    }
    // The bound on `ended_ms`, an hour before the latest end, only serves to use the index.
    let sql = format!(
        "SELECT {ENDED_COLUMNS} FROM job_states JOIN jobs ON id = job WHERE outcome IS NOT NULL AND outcome <> $1 \
         AND ended_ms > (SELECT max(ended_ms) - 3600000 FROM job_states WHERE outcome IS NOT NULL) \
         AND changed >= $2::text::xid8 ORDER BY ended_ms"
    );
    let db: &mut dyn Sql = connection;
    Ok(db.all(&sql, &[&REMOVED, &since.0.to_string()], jobs::ended_job)?)
}

fn free_shards(row: &Row<'_>) -> SqlResult<RangeSetBlaze<u64>> {
    Ok(ranges::from_text(&row.get::<String>("free")?)?)
}

fn stored_job(row: &Row<'_>) -> SqlResult<StoredJob> {
    jobs::stored_job(row, |total| {
        // Every shard before the trailing free range may have been assigned.
        let last = free_shards(row)?.ranges().next_back();
        let last = last.filter(|range| range.end() + 1 == total);
        Ok(last.map_or(total, |range| *range.start()))
    })
}
