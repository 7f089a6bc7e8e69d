//! The queries and row mappings of jobs that both databases share. Each database keeps a job's shards in its own way.

use http_api::TaskBrief;
use range_set_blaze::RangeSetBlaze;
use shared::ids::JobId;
use shared::job::JobSpec;
use shared::time::UnixMillis;

use super::{blob_refs, idempotency, programs, receipts};
use crate::archive::Reopening;
use crate::findings::Findings;
use crate::jobs::{EndedJob, EndedJobs, NewJob, Outcome, Progress, StoredJob};
use crate::outcomes::{self, CANCELLED, REDUCED, REMOVED};
use crate::ranges::between;
use crate::records::{decode_spec, decode_state};
use crate::sql::{Row, Sql, SqlResult};
use crate::viewer::Ownership;

/// The columns that [`ended_job`] reads.
pub(crate) const ENDED_COLUMNS: &str = "id, created_ms, updated_ms, ended_ms, spec, owner, completed, failed_shards, outcome, reducer_state";

/// Inserts the rows that accompany a new job: its references to stored files, the row that tracks which results the
/// client has acknowledged, and its idempotency record. `running` is the current reading of `Clock::running`.
pub(crate) fn insert_dependents(
    db: &mut dyn Sql,
    job: &NewJob,
    running: UnixMillis,
) -> SqlResult<()> {
    blob_refs::hold(db, job.job, &job.spec)?;
    receipts::insert(db, job, running)?;
    let record = job.idempotency.as_ref();
    record.map_or(Ok(()), |record| idempotency::keep(db, record, running))
}

pub(crate) fn note_workers(db: &mut dyn Sql, job: JobId, workers: u64) -> SqlResult<()> {
    // The count starts again after a restart, so keep the maximum.
    let sql = "UPDATE job_states SET workers = greatest(coalesce(workers, 0), $2) WHERE job = $1";
    db.execute(sql, &[job.as_bytes(), &workers]).map(drop)
}

pub(crate) fn owner(db: &mut dyn Sql, job: JobId) -> SqlResult<Option<String>> {
    let sql = "SELECT owner FROM jobs JOIN job_states ON job = id WHERE id = $1 AND outcome IS DISTINCT FROM $2";
    db.first(sql, &[job.as_bytes(), &REMOVED], |row| row.get("owner"))
}

pub(crate) fn ownership(db: &mut dyn Sql, job: JobId) -> SqlResult<Option<Ownership>> {
    let sql = "SELECT owner, private <> 0 AS is_private FROM jobs WHERE id = $1";
    db.first(sql, &[job.as_bytes()], |row| {
        Ok(Ownership {
            owner: row.get::<String>("owner")?.into(),
            is_private: row.get("is_private")?,
        })
    })
}

/// Checks whether a job's failed shards may be retried. Returns `None` if the job's outcome allows that, and otherwise
/// the reason why not.
pub(crate) fn refusal_to_reopen(db: &mut dyn Sql, job: JobId) -> SqlResult<Option<Reopening>> {
    let sql = "SELECT outcome FROM job_states WHERE job = $1 AND outcome IS DISTINCT FROM $2";
    let outcome: Option<Option<i16>> =
        db.first(sql, &[job.as_bytes(), &REMOVED], |row| row.get("outcome"))?;
    Ok(match outcome {
        None => Some(Reopening::Unknown),
        Some(None) => Some(Reopening::Unfinished),
        Some(Some(REDUCED | CANCELLED)) => None,
        Some(Some(_)) => Some(Reopening::NothingFailed),
    })
}

/// Returns the shards that a retry runs: the `failed` ones, and those that a cancellation has cut off.
pub(crate) fn shards_to_retry(
    db: &mut dyn Sql,
    stored: &StoredJob,
    failed: &RangeSetBlaze<u64>,
) -> SqlResult<RangeSetBlaze<u64>> {
    if stored.outcome == Some(Outcome::Reduced) {
        return Ok(failed.clone());
    }
    if !stored.can_continue() {
        return Ok(RangeSetBlaze::new());
    }
    // Consecutive shards have the same distance from their rank, so this returns ranges instead of millions of rows.
    let sql = "SELECT min(shard) AS first, max(shard) AS last FROM \
               (SELECT shard, shard - row_number() OVER (ORDER BY shard) AS run FROM job_rows WHERE job = $1) ranked \
               GROUP BY run";
    let with_rows = db.all(sql, &[stored.job.as_bytes()], |row| {
        Ok(row.get::<u64>("first")?..=row.get::<u64>("last")?)
    })?;
    let all = between(0, stored.spec.plan().total_shards());
    Ok((all - RangeSetBlaze::from_iter(with_rows)) | failed)
}

/// Returns the SQL that counts the ended jobs by outcome. `states` is the table name `job_states`, optionally followed
/// by an index hint.
pub(crate) fn ended_counts_sql(states: &str) -> String {
    format!(
        "SELECT outcome, count(*) AS jobs, CAST(sum(completed) AS bigint) AS completed FROM {states} \
         WHERE outcome IS NOT NULL AND outcome <> {REMOVED} GROUP BY outcome"
    )
}

/// Returns the query for the `$1` ended jobs that have the highest values in the column `order`.
pub(crate) fn ended_newest_sql(states: &str, order: &str) -> String {
    format!(
        "SELECT {ENDED_COLUMNS} FROM {states} JOIN jobs ON id = job \
         WHERE outcome IS NOT NULL AND outcome <> {REMOVED} ORDER BY {order} DESC LIMIT $1"
    )
}

/// Counts the ended jobs, and lists the latest ones, up to the number `newest`. `states` is the table name `job_states`
/// with an optional index hint, and `order` is the time column by which that index is sorted.
pub(crate) fn ended_jobs(
    db: &mut dyn Sql,
    (states, order): (&str, &str),
    newest: usize,
) -> SqlResult<EndedJobs> {
    let mut ended = EndedJobs::default();
    db.for_each(&ended_counts_sql(states), &[], &mut |row| {
        Ok(ended.count(row.get("outcome")?, row.get("jobs")?, row.get("completed")?)?)
    })?;
    ended.newest = db.all(&ended_newest_sql(states, order), &[&newest], ended_job)?;
    Ok(ended)
}

pub(crate) fn ended_job(row: &Row<'_>) -> SqlResult<EndedJob> {
    let spec: JobSpec = decode_spec(&row.get::<Vec<u8>>("spec")?)?;
    let has_hit = match spec.reducer().filter(|it| it.is_search()) {
        Some(search) => {
            let state: Option<Vec<u8>> = row.get("reducer_state")?;
            let state = state.as_deref().map(decode_state).transpose()?;
            Some(state.is_some_and(|it| search.hit(&it).is_some()))
        }
        None => None,
    };
    Ok(EndedJob {
        job: JobId::from_bytes(row.get("id")?),
        created_at: row.time("created_ms")?,
        ended_at: row.time("updated_ms")?,
        kept_from: row.time("ended_ms")?,
        name: spec.program().map(|program| program.name.clone()),
        owner: row.get("owner")?,
        is_private: spec.access().is_private,
        task: TaskBrief::from(&spec),
        plan: spec.plan(),
        completed: row.get("completed")?,
        failed_shards: row.get("failed_shards")?,
        has_hit,
        ending: outcomes::ending(row.get("outcome")?)?,
    })
}

/// Converts a database row into a `StoredJob`, leaving the set of skipped shards empty. The callback `high_water` gets
/// the job's number of shards, and returns the index from which no shard has been assigned to a worker yet.
pub(crate) fn stored_job(
    row: &Row<'_>,
    high_water: impl FnOnce(u64) -> SqlResult<u64>,
) -> SqlResult<StoredJob> {
    let bytes = |column| row.get::<Option<Vec<u8>>>(column);
    let spec = programs::whole_spec(&row.get::<Vec<u8>>("spec")?, bytes("code")?.as_deref())?;
    let checks = row.text("checks")?;
    let findings = Findings::decode(checks.as_deref().map(str::as_bytes))?;
    Ok(StoredJob {
        job: JobId::from_bytes(row.get("id")?),
        owner: row.get("owner")?,
        created_at: row.time("created_ms")?,
        updated_at: row.time("updated_ms")?,
        progress: Progress {
            seq: row.get("seq")?,
            completed: row.get("completed")?,
            failed_shards: row.get("failed_shards")?,
            skipped: RangeSetBlaze::new(),
            reducer_state: bytes("reducer_state")?
                .as_deref()
                .map(decode_state)
                .transpose()?,
            high_water: high_water(spec.plan().total_shards())?,
            is_paused: row.get("paused")?,
        },
        spec,
        outcome: outcomes::read(
            row.get("outcome")?,
            bytes("result")?.as_deref(),
            row.text("error")?,
        )?,
        checked: findings.checked,
        incompatible: findings.incompatible,
        errors: findings.errors,
        record: findings.record,
        failure: findings.failure,
        workers: row.get("workers")?,
    })
}
