//! Insertion and queries of jobs in SQLite.

use range_set_blaze::RangeSetBlaze;
use rusqlite::{Connection, OptionalExtension, Row, params};
use scheduler::Delta;
use shared::api::TaskBrief;
use shared::ids::{JobId, ShardIndex};
use shared::job::{JobSpec, OnShardError};
use shared::time::UnixMillis;
use shared::wire::ShardResult;

use super::arrivals::{self, PAGE_BYTES, is_known};
use super::handle::SqliteStore;
use super::shard_sets;
use super::sql::Db;
use crate::error::{StoreError, StoreFuture, corrupt};
use crate::jobs::{
    Arrival, Done, EndedJob, EndedJobs, JobStore, NewJob, Outcome, Progress, StoredJob,
    UnfinishedJob,
};
use crate::outcomes;
use crate::outcomes::REMOVED;
use crate::records::{decode_result, decode_spec, decode_state};
use crate::sqlite::context::WriteContext;
use crate::tables::{blob_refs, idempotency, programs, receipts};

impl JobStore for SqliteStore {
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
        let page = self.read(move |connection| rows(connection, job, from));
        Box::pin(async move { page.await?.ok_or(StoreError::UnknownJob) })
    }

    fn arrivals(&self, job: JobId, after: u64) -> StoreFuture<Vec<Arrival>> {
        let page = self.read(move |connection| arrivals::page(connection, job, after));
        Box::pin(async move { page.await?.ok_or(StoreError::UnknownJob) })
    }

    fn note_workers(&self, job: JobId, workers: u64) -> StoreFuture<()> {
        self.write(move |context| {
            // The count starts again after a restart, so keep the maximum.
            let sql =
                "UPDATE job_states SET workers = max(coalesce(workers, 0), ?2) WHERE job = ?1";
            let mut statement = context.transaction.prepare_cached(sql)?;
            statement
                .execute(params![job.as_bytes(), workers])
                .map(|_| ())
        })
    }

    fn owner(&self, job: JobId) -> StoreFuture<Option<String>> {
        self.read(move |connection| {
            let sql = "SELECT owner FROM jobs JOIN job_states ON job = id \
                       WHERE id = ?1 AND outcome IS NOT ?2";
            let mut statement = connection.prepare_cached(sql)?;
            let found = statement.query_row(params![job.as_bytes(), REMOVED], |row| row.get(0));
            found.optional()
        })
    }

    fn private_to(&self, job: JobId) -> StoreFuture<Option<String>> {
        self.read(move |connection| {
            let sql = "SELECT owner FROM jobs WHERE id = ?1 AND private <> 0";
            let mut statement = connection.prepare_cached(sql)?;
            statement
                .query_row([job.as_bytes()], |row| row.get(0))
                .optional()
        })
    }

    fn unfinished_jobs(&self) -> StoreFuture<Vec<UnfinishedJob>> {
        self.read(unfinished_jobs)
    }

    fn ended_jobs(&self, newest: usize) -> StoreFuture<EndedJobs> {
        self.read(move |connection| ended_jobs(connection, newest))
    }
}

pub(super) fn insert(context: &WriteContext<'_>, job: &NewJob) -> rusqlite::Result<()> {
    let transaction = context.transaction;
    let created = job.created_at.0;
    programs::insert_job(&mut Db(transaction), job)?;
    let sql = "INSERT INTO job_states (job, updated_ms, seq, high_water, completed, failed_shards) \
               VALUES (?1, ?2, 0, ?3, 0, 0)";
    transaction.prepare_cached(sql)?.execute(params![
        job.job.as_bytes(),
        created,
        job.high_water
    ])?;
    blob_refs::hold(&mut Db(transaction), job.job, &job.spec)?;
    receipts::insert(&mut Db(transaction), job, context.running)?;
    if let Some(record) = &job.idempotency {
        idempotency::keep(&mut Db(transaction), record, context.running)?;
    }
    Ok(())
}

const JOB_COLUMNS: &str = "id, created_ms, spec, updated_ms, seq, high_water, completed, \
     failed_shards, reducer_state, outcome, result, error, paused, owner, checks, workers, \
     (SELECT data FROM programs WHERE hash = jobs.program AND programs.owner = jobs.owner) AS code";

pub(super) fn job(connection: &Connection, job: JobId) -> rusqlite::Result<Option<StoredJob>> {
    let sql = format!(
        "SELECT {JOB_COLUMNS} FROM jobs JOIN job_states ON job = id \
         WHERE id = ?1 AND outcome IS NOT ?2"
    );
    let found = connection
        .prepare_cached(&sql)?
        .query_row(params![job.as_bytes(), REMOVED], stored_job)
        .optional()?;
    found
        .map(|mut stored| {
            let on_error = stored.spec.policy().on_shard_error;
            if matches!(on_error, OnShardError::Skip | OnShardError::Record) {
                stored.progress.skipped = shard_sets::skipped(connection, job)?;
            }
            Ok(stored)
        })
        .transpose()
}

fn unfinished_sql() -> String {
    format!(
        "SELECT {JOB_COLUMNS} FROM job_states JOIN jobs ON id = job WHERE outcome IS NULL \
         ORDER BY created_ms, jobs.rowid"
    )
}

fn unfinished_jobs(connection: &Connection) -> rusqlite::Result<Vec<UnfinishedJob>> {
    let mut statement = connection.prepare_cached(&unfinished_sql())?;
    let jobs = statement.query_map((), stored_job)?;
    jobs.map(|stored| {
        let stored = stored?;
        let completed = shard_sets::completed(connection, stored.job)?.into_set();
        Ok(UnfinishedJob {
            stored,
            completed,
            own: None,
        })
    })
    .collect()
}

const ENDED_COUNTS: &str = "SELECT outcome, count(*), sum(completed) \
     FROM job_states INDEXED BY ended_jobs WHERE outcome IS NOT NULL AND outcome <> 5 \
     GROUP BY outcome";

const ENDED_NEWEST: &str = "SELECT id, created_ms, updated_ms, ended_ms, spec, completed, failed_shards, \
     outcome, owner FROM job_states INDEXED BY ended_jobs JOIN jobs ON id = job WHERE outcome IS NOT NULL AND outcome <> 5 \
     ORDER BY updated_ms DESC LIMIT ?1";

fn ended_jobs(connection: &Connection, newest: usize) -> rusqlite::Result<EndedJobs> {
    let mut ended = EndedJobs::default();
    let mut statement = connection.prepare_cached(ENDED_COUNTS)?;
    let mut rows = statement.query(())?;
    while let Some(row) = rows.next()? {
        let (outcome, jobs, completed) =
            (row.get(0)?, row.get::<_, u64>(1)?, row.get::<_, u64>(2)?);
        ended.count(outcome, jobs, completed)?;
    }
    let mut statement = connection.prepare_cached(ENDED_NEWEST)?;
    let rows = statement.query_map((newest as i64,), ended_job)?;
    ended.newest = rows.collect::<rusqlite::Result<_>>()?;
    Ok(ended)
}

fn ended_job(row: &Row<'_>) -> rusqlite::Result<EndedJob> {
    let spec: JobSpec = decode_spec(row.get_ref("spec")?.as_blob()?)?;
    Ok(EndedJob {
        job: JobId::from_bytes(row.get("id")?),
        created_at: UnixMillis(row.get("created_ms")?),
        ended_at: UnixMillis(row.get("updated_ms")?),
        kept_from: UnixMillis(row.get("ended_ms")?),
        name: spec.program().map(|program| program.name.clone()),
        private_to: spec
            .access()
            .is_private
            .then(|| row.get("owner"))
            .transpose()?,
        task: TaskBrief::from(&spec),
        plan: spec.plan(),
        completed: row.get("completed")?,
        failed_shards: row.get("failed_shards")?,
        ending: outcomes::ending(row.get("outcome")?)?,
    })
}

/// Returns a page of results in shard order, starting at `from`. Returns `None` if rows may be missing, because the job
/// was deleted or results were acknowledged.
fn rows(
    connection: &Connection,
    job: JobId,
    from: ShardIndex,
) -> rusqlite::Result<Option<Vec<(ShardIndex, ShardResult)>>> {
    let sql = "SELECT shard, result FROM job_rows WHERE job = ?1 AND shard >= ?2 ORDER BY shard";
    let mut statement = connection.prepare_cached(sql)?;
    let mut rows = statement.query(params![job.as_bytes(), from.0])?;
    let mut page = Vec::new();
    let mut bytes = 0;
    while bytes < PAGE_BYTES
        && let Some(row) = rows.next()?
    {
        let encoded = row.get_ref(1)?.as_blob()?;
        bytes += encoded.len();
        page.push((ShardIndex(row.get(0)?), decode_result(encoded)?));
    }
    let is_whole = receipts::deleted_through(&mut Db(connection), job)? == 0;
    Ok((is_whole && is_known(connection, job)?).then_some(page))
}

fn stored_job(row: &Row<'_>) -> rusqlite::Result<StoredJob> {
    Ok(StoredJob {
        job: JobId::from_bytes(row.get("id")?),
        owner: row.get("owner")?,
        created_at: UnixMillis(row.get("created_ms")?),
        updated_at: UnixMillis(row.get("updated_ms")?),
        spec: programs::whole_spec(
            row.get_ref("spec")?.as_blob()?,
            row.get_ref("code")?.as_blob_or_null()?,
        )?,
        progress: Progress {
            seq: row.get("seq")?,
            completed: row.get("completed")?,
            failed_shards: row.get("failed_shards")?,
            skipped: RangeSetBlaze::new(),
            reducer_state: row
                .get_ref("reducer_state")?
                .as_blob_or_null()?
                .map(decode_state)
                .transpose()?,
            high_water: row.get("high_water")?,
            is_paused: row.get("paused")?,
        },
        outcome: outcome(row)?,
        checked: match row.get_ref("checks")?.as_str_or_null()? {
            None => None,
            Some(text) => Some(serde_json::from_str(text).map_err(corrupt)?),
        },
        workers: row.get("workers")?,
    })
}

fn outcome(row: &Row<'_>) -> rusqlite::Result<Option<Outcome>> {
    let result = row.get_ref("result")?.as_blob_or_null()?;
    let outcome = outcomes::read(row.get("outcome")?, result, row.get("error")?);
    Ok(outcome?)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn plan_of(sql: &str) -> Vec<String> {
        let mut connection = Connection::open_in_memory().unwrap();
        crate::sqlite::schema::migrate(&mut connection).unwrap();
        let mut statement = connection
            .prepare(&format!("EXPLAIN QUERY PLAN {sql}"))
            .unwrap();
        let bound = statement.parameter_count();
        let steps = statement
            .query_map(rusqlite::params_from_iter(vec![160; bound]), |row| {
                row.get::<_, String>("detail")
            })
            .unwrap();
        steps.map(Result::unwrap).collect()
    }

    #[test]
    fn ended_job_queries_use_their_index() {
        let plan = plan_of(ENDED_COUNTS);
        let has = |plan: &[String], part: &str| plan.iter().any(|step| step.contains(part));
        assert!(has(&plan, "COVERING INDEX ended_jobs"), "{plan:?}");
        let plan = plan_of(ENDED_NEWEST);
        assert!(has(&plan, "INDEX ended_jobs"), "{plan:?}");
        assert!(!has(&plan, "TEMP B-TREE"), "{plan:?}");
    }

    #[test]
    fn unfinished_jobs_query_uses_its_index() {
        let plan = plan_of(&unfinished_sql());
        let has = |part: &str| plan.iter().any(|step| step.contains(part));
        assert!(has("job_states USING INDEX unfinished_jobs"), "{plan:?}");
        assert!(has("SEARCH jobs USING INDEX"), "{plan:?}");
    }
}
