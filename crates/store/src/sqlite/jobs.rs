//! Insertion and queries of jobs in SQLite.

use rusqlite::{Connection, params};
use scheduler::Delta;
use shared::ids::{JobId, ShardIndex};
use shared::job::OnShardError;
use shared::wire::ShardResult;

use super::arrivals::{self, PAGE_BYTES, is_known};
use super::handle::SqliteStore;
use super::shard_sets;
use super::sql::Db;
use crate::error::{StoreError, StoreFuture};
use crate::jobs::{Arrival, Done, EndedJobs, JobStore, NewJob, StoredJob, UnfinishedJob};
use crate::outcomes::REMOVED;
use crate::records::decode_result;
use crate::sql::{Params, Sql};
use crate::sqlite::context::WriteContext;
use crate::tables::{SqlStore, jobs, programs, receipts};
use crate::viewer::Ownership;

/// A `FROM` clause that makes SQLite use the index of ended jobs, and the column by which that index is ordered.
const ENDED: (&str, &str) = ("job_states INDEXED BY ended_jobs", "updated_ms");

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
        self.update(move |tx| jobs::note_workers(tx.db, job, workers))
    }

    fn owner(&self, job: JobId) -> StoreFuture<Option<String>> {
        self.query(move |db| jobs::owner(db, job))
    }

    fn ownership(&self, job: JobId) -> StoreFuture<Option<Ownership>> {
        self.query(move |db| jobs::ownership(db, job))
    }

    fn unfinished_jobs(&self) -> StoreFuture<Vec<UnfinishedJob>> {
        self.read(unfinished_jobs)
    }

    fn ended_jobs(&self, newest: usize) -> StoreFuture<EndedJobs> {
        self.query(move |db| jobs::ended_jobs(db, ENDED, newest))
    }
}

pub(super) fn insert(context: &WriteContext<'_>, job: &NewJob) -> rusqlite::Result<()> {
    let db: &mut dyn Sql = &mut Db(context.transaction);
    programs::insert_job(db, job)?;
    let sql = "INSERT INTO job_states (job, updated_ms, seq, high_water, completed, failed_shards) \
               VALUES ($1, $2, 0, $3, 0, 0)";
    db.execute(
        sql,
        &[job.job.as_bytes(), &job.created_at.0, &job.high_water],
    )?;
    Ok(jobs::insert_dependents(db, job, context.running)?)
}

const JOB_COLUMNS: &str = "id, created_ms, spec, updated_ms, seq, high_water, completed, \
     failed_shards, reducer_state, outcome, result, error, paused, owner, checks, workers, \
     (SELECT data FROM programs WHERE hash = jobs.program AND programs.owner = jobs.owner) AS code";

fn stored_jobs(
    connection: &Connection,
    sql: &str,
    params: Params<'_>,
) -> rusqlite::Result<Vec<StoredJob>> {
    let db: &mut dyn Sql = &mut Db(connection);
    Ok(db.all(sql, params, |row| {
        jobs::stored_job(row, |_| row.get("high_water"))
    })?)
}

pub(super) fn job(connection: &Connection, job: JobId) -> rusqlite::Result<Option<StoredJob>> {
    let sql = format!(
        "SELECT {JOB_COLUMNS} FROM jobs JOIN job_states ON job = id \
         WHERE id = $1 AND outcome IS NOT $2"
    );
    stored_jobs(connection, &sql, &[job.as_bytes(), &REMOVED])?
        .pop()
        .map(|mut stored| {
            let on_error = stored.spec.policy().on_shard_error;
            let selects = stored.spec.reducer().is_some_and(|it| it.selects());
            if selects || matches!(on_error, OnShardError::Skip | OnShardError::Record) {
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
    let stored = stored_jobs(connection, &unfinished_sql(), &[])?;
    stored
        .into_iter()
        .map(|stored| {
            let completed = shard_sets::completed(connection, stored.job)?.into_set();
            Ok(UnfinishedJob {
                stored,
                completed,
                own: None,
            })
        })
        .collect()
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
        let plan = plan_of(&jobs::ended_counts_sql(ENDED.0));
        let has = |plan: &[String], part: &str| plan.iter().any(|step| step.contains(part));
        assert!(has(&plan, "COVERING INDEX ended_jobs"), "{plan:?}");
        let plan = plan_of(&jobs::ended_newest_sql(ENDED.0, ENDED.1));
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
