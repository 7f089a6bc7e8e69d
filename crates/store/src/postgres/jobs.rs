//! Insertion and queries of jobs in PostgreSQL.

use range_set_blaze::RangeSetBlaze;
use scheduler::{Delta, Share};
use shared::api::TaskBrief;
use shared::ids::{JobId, ShardIndex};
use shared::job::{JobSpec, OnShardError};
use shared::wire::ShardResult;
use tokio_postgres::Row;

use super::connection::{Columns, PgConnection};
use super::errors::PostgresError;
use super::handle::{PostgresStore, WriteContext};
use super::parts::{self, Part};
use super::rows;
use crate::error::{StoreError, StoreFuture, corrupt};
use crate::jobs::{
    Arrival, Done, EndedJob, EndedJobs, JobStore, NewJob, Outcome, OwnPart, Progress, StoredJob,
    UnfinishedJob,
};
use crate::nodes::{Mark, NodeId};
use crate::outcomes;
use crate::outcomes::REMOVED;
use crate::ranges::between;
use crate::records::{decode_spec, decode_state};
use crate::sql::number;
use crate::tables::{blob_refs, idempotency, programs, receipts};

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
        self.write(move |context| {
            // The count starts again after a restart, so keep the maximum.
            let sql = "UPDATE job_states SET workers = greatest(workers, $2) WHERE job = $1";
            let key = job.as_bytes().as_slice();
            context.connection.execute(sql, &[&key, &number(workers)])?;
            Ok(())
        })
    }

    fn owner(&self, job: JobId) -> StoreFuture<Option<String>> {
        self.read(move |connection| {
            let sql = "SELECT owner FROM jobs JOIN job_states ON job = id \
                       WHERE id = $1 AND outcome IS DISTINCT FROM $2";
            connection.first(sql, &[&job.as_bytes().as_slice(), &REMOVED], |row| {
                row.value("owner")
            })
        })
    }

    fn private_to(&self, job: JobId) -> StoreFuture<Option<String>> {
        self.read(move |connection| {
            let sql = "SELECT owner FROM jobs WHERE id = $1 AND private <> 0";
            connection.first(sql, &[&job.as_bytes().as_slice()], |row| row.value("owner"))
        })
    }

    fn unfinished_jobs(&self) -> StoreFuture<Vec<UnfinishedJob>> {
        let node = self.node;
        self.read(move |connection| unfinished_jobs(connection, node))
    }

    fn ended_jobs(&self, newest: usize) -> StoreFuture<EndedJobs> {
        self.read(move |connection| ended_jobs(connection, newest))
    }
}

pub(super) fn insert(context: &mut WriteContext<'_>, job: &NewJob) -> Result<(), PostgresError> {
    let (id, created) = (job.job.as_bytes().as_slice(), number(job.created_at.0));
    let node = context.node.0.as_slice();
    let connection = &mut *context.connection;
    programs::insert_job(connection, job)?;
    let total = job.spec.plan().total_shards();
    let (mark, total) = (number(job.high_water.min(total)), number(total));
    let sql = "INSERT INTO job_states (job, updated_ms, seq, free, completed, failed_shards) \
               VALUES ($1, $2, 0, int8multirange(int8range($3, $4)), 0, 0)";
    connection.execute(sql, &[&id, &created, &mark, &total])?;
    let sql = "INSERT INTO job_parts (job, node, seq, updated_ms, open) \
               VALUES ($1, $2, 0, $3, int8multirange(int8range(0, $4)))";
    connection.execute(sql, &[&id, &node, &created, &mark])?;
    blob_refs::hold(connection, job.job, &job.spec)?;
    receipts::insert(connection, job, context.running)?;
    match &job.idempotency {
        Some(record) => Ok(idempotency::keep(connection, record, context.running)?),
        None => Ok(()),
    }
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
    let id = job.as_bytes().as_slice();
    let found = connection.first(&sql, &[&id, &REMOVED], stored_job)?;
    let Some(mut stored) = found else {
        return Ok(None);
    };
    let on_error = stored.spec.policy().on_shard_error;
    if matches!(on_error, OnShardError::Skip | OnShardError::Record) {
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
    let found = connection.first(&sql, &[&job.as_bytes().as_slice()], |row| {
        let before = Part {
            seq: row.count("first")?,
            completed: row.count("before")?,
            failed: row.count("failed_before")?,
            ..Part::default()
        };
        Ok((stored_job(row)?, row.set("free")?, before))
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
            share: Share {
                open: own.open,
                completed: own.completed,
                elsewhere,
            },
        }),
    }))
}

fn ended_jobs(connection: &mut PgConnection, newest: usize) -> Result<EndedJobs, PostgresError> {
    let mut ended = EndedJobs::default();
    let sql = "SELECT outcome, count(*) AS jobs, sum(completed)::bigint AS completed FROM job_states \
               WHERE outcome IS NOT NULL AND outcome <> $1 GROUP BY outcome";
    let counts = connection.all(sql, &[&REMOVED], |row| {
        let outcome: i16 = row.value("outcome")?;
        Ok((outcome, row.count("jobs")?, row.count("completed")?))
    })?;
    for (outcome, jobs, completed) in counts {
        ended.count(outcome, jobs, completed)?;
    }
    let sql = "SELECT id, created_ms, updated_ms, ended_ms, spec, owner, completed, failed_shards, outcome \
               FROM job_states JOIN jobs ON id = job WHERE outcome IS NOT NULL AND outcome <> $1 \
               ORDER BY ended_ms DESC LIMIT $2";
    let most = i64::try_from(newest).unwrap_or(i64::MAX);
    ended.newest = connection.all(sql, &[&REMOVED, &most], ended_job)?;
    Ok(ended)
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
    let sql = "SELECT id, created_ms, updated_ms, ended_ms, spec, owner, completed, failed_shards, outcome \
               FROM job_states JOIN jobs ON id = job WHERE outcome IS NOT NULL AND outcome <> $1 \
               AND ended_ms > (SELECT max(ended_ms) - 3600000 FROM job_states WHERE outcome IS NOT NULL) \
               AND changed >= $2::text::xid8 ORDER BY ended_ms";
    connection.all(sql, &[&REMOVED, &since.0.to_string()], ended_job)
}

fn ended_job(row: &Row) -> Result<EndedJob, PostgresError> {
    let spec: JobSpec = decode_spec(row.try_get("spec")?)?;
    Ok(EndedJob {
        job: JobId::from_bytes(row.id("id")?),
        created_at: row.time("created_ms")?,
        ended_at: row.time("updated_ms")?,
        kept_from: row.time("ended_ms")?,
        name: spec.program().map(|program| program.name.clone()),
        private_to: spec
            .access()
            .is_private
            .then(|| row.value("owner"))
            .transpose()?,
        task: TaskBrief::from(&spec),
        plan: spec.plan(),
        completed: row.count("completed")?,
        failed_shards: row.count("failed_shards")?,
        ending: outcomes::ending(row.value("outcome")?)?,
    })
}

fn stored_job(row: &Row) -> Result<StoredJob, PostgresError> {
    let state: Option<&[u8]> = row.try_get("reducer_state")?;
    let checks: Option<&[u8]> = row.try_get("checks")?;
    let workers: Option<i64> = row.value("workers")?;
    let spec = programs::whole_spec(row.try_get("spec")?, row.try_get("code")?)?;
    let total = spec.plan().total_shards();
    // Every shard before the trailing free range may have been assigned.
    let free = row.set("free")?;
    let last = free.ranges().next_back();
    let last = last.filter(|range| range.end() + 1 == total);
    let high_water = last.map_or(total, |range| *range.start());
    Ok(StoredJob {
        job: JobId::from_bytes(row.id("id")?),
        owner: row.value("owner")?,
        created_at: row.time("created_ms")?,
        updated_at: row.time("updated_ms")?,
        spec,
        progress: Progress {
            seq: row.count("seq")?,
            completed: row.count("completed")?,
            failed_shards: row.count("failed_shards")?,
            skipped: RangeSetBlaze::new(),
            reducer_state: state.map(decode_state).transpose()?,
            high_water,
            is_paused: row.value("paused")?,
        },
        outcome: outcome(row)?,
        checked: match checks {
            None => None,
            Some(json) => Some(serde_json::from_slice(json).map_err(corrupt)?),
        },
        workers: workers.map(i64::unsigned_abs),
    })
}

fn outcome(row: &Row) -> Result<Option<Outcome>, PostgresError> {
    let error: Option<Vec<u8>> = row.value("error")?;
    let error = error.map(String::from_utf8).transpose().map_err(corrupt)?;
    let outcome = outcomes::read(row.value("outcome")?, row.try_get("result")?, error);
    Ok(outcome?)
}
