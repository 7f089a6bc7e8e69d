//! Migration of job progress and results, which the two databases represent differently.

use range_set_blaze::RangeSetBlaze;
use rusqlite::{Transaction, params};
use shared::ids::JobId;

use super::MoveError;
use super::tables::check;
use crate::findings::Findings;
use crate::postgres::{Columns, PgConnection};
use crate::ranges::between;
use crate::records::{encode_result, encode_state};
use crate::sql::number;
use crate::{postgres, sqlite};

/// Totals that must be equal in the source and the destination.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Sums {
    pub(super) jobs: u64,
    pub(super) completed: u64,
    pub(super) results: u64,
    /// Bytes of all results in the current record format. Copying converts older ones.
    bytes: u64,
}

const STATES: &str = "SELECT count(*) AS jobs, coalesce(sum(completed), 0) AS completed FROM job_states \
                      WHERE outcome IS NULL OR outcome <> 5";
const ROWS: &str = "SELECT count(*) AS results, coalesce(sum(length(result)), 0) AS bytes FROM job_rows \
                    WHERE job IN (SELECT job FROM job_states WHERE outcome IS NULL OR outcome <> 5)";

impl Sums {
    pub(super) fn of_file(file: &Transaction<'_>) -> rusqlite::Result<Self> {
        let (jobs, completed) = file.query_row(STATES, (), |row| Ok((row.get(0)?, row.get(1)?)))?;
        let (results, bytes) = file.query_row(ROWS, (), |row| Ok((row.get(0)?, row.get(1)?)))?;
        Ok(Self {
            jobs,
            completed,
            results,
            bytes,
        })
    }

    /// Computes the totals in PostgreSQL, including each node's part of a job.
    pub(super) fn of_server(connection: &mut PgConnection) -> Result<Self, MoveError> {
        let states = "SELECT count(*) AS jobs, (coalesce(sum(completed), 0) + \
                      (SELECT coalesce(sum(completed), 0) FROM job_parts))::bigint AS completed \
                      FROM job_states WHERE outcome IS NULL OR outcome <> 5";
        let (jobs, completed) = connection
            .first(states, &[], |row| {
                Ok((row.count("jobs")?, row.count("completed")?))
            })?
            .unwrap_or_default();
        let rows = ROWS.replace("sum(length(result)), 0)", "sum(length(result)), 0)::bigint");
        let (results, bytes) = connection
            .first(&rows, &[], |row| {
                Ok((row.count("results")?, row.count("bytes")?))
            })?
            .unwrap_or_default();
        Ok(Self {
            jobs,
            completed,
            results,
            bytes,
        })
    }

    pub(super) fn check(&self, other: &Self) -> Result<(), MoveError> {
        check("jobs", self.jobs, other.jobs)?;
        check("completed shards", self.completed, other.completed)?;
        check("results", self.results, other.results)?;
        check("bytes of results", self.bytes, other.bytes)
    }
}

pub(super) fn to_server(
    file: &Transaction<'_>,
    connection: &mut PgConnection,
) -> Result<Sums, MoveError> {
    let sql = "SELECT job, updated_ms, seq, completed, failed_shards, reducer_state, paused, outcome, result, error, \
               ended_ms, sweep, checks, workers FROM job_states WHERE outcome IS NULL OR outcome <> 5";
    let mut statement = file.prepare(sql)?;
    let mut rows = statement.query(())?;
    let mut bytes = 0;
    while let Some(row) = rows.next()? {
        let id: [u8; 16] = row.get("job")?;
        let job = JobId::from_bytes(id);
        let outcome: Option<i16> = row.get("outcome")?;
        let free = match outcome {
            Some(_) => RangeSetBlaze::new(),
            None => {
                let total = sqlite::spec(file, job)?.plan().total_shards();
                between(0, total) - sqlite::completed(file, job)?
            }
        };
        let insert = "INSERT INTO job_states (job, updated_ms, seq, completed, failed_shards, reducer_state, paused, \
                      outcome, result, error, ended_ms, sweep, checks, workers, free, skipped) VALUES ($1, $2, $3, $4, \
                      $5, $6, $7, $8, $9, $10, $11, $12, $13, $14, $15::text::int8multirange, $16::text::int8multirange)";
        let error: Option<String> = row.get("error")?;
        let checks: Option<String> = row.get("checks")?;
        connection.execute(
            insert,
            &[
                &id.as_slice(),
                &row.get::<_, i64>("updated_ms")?,
                &row.get::<_, i64>("seq")?,
                &row.get::<_, i64>("completed")?,
                &row.get::<_, i64>("failed_shards")?,
                &row.get::<_, Option<Vec<u8>>>("reducer_state")?,
                &row.get::<_, bool>("paused")?,
                &outcome,
                &row.get::<_, Option<Vec<u8>>>("result")?,
                &error.map(String::into_bytes),
                &row.get::<_, Option<i64>>("ended_ms")?,
                &row.get::<_, bool>("sweep")?,
                &checks.map(String::into_bytes),
                &row.get::<_, Option<i64>>("workers")?,
                &postgres::set_to_text(&free),
                &postgres::set_to_text(&sqlite::skipped(file, job)?),
            ],
        )?;
        bytes += rows_to_server(file, connection, job)?;
    }
    Ok(Sums {
        bytes,
        ..Sums::of_file(file)?
    })
}

/// Returns the bytes of results written.
fn rows_to_server(
    file: &Transaction<'_>,
    connection: &mut PgConnection,
    job: JobId,
) -> Result<u64, MoveError> {
    let (mut last, mut bytes) = (0, 0);
    while let Some(page) = sqlite::arrivals(file, job, last)?.filter(|page| !page.is_empty()) {
        last = page.last().map_or(last, |arrival| arrival.position);
        let shards: Vec<i64> = page.iter().map(|it| number(it.shard.0)).collect();
        let positions: Vec<i64> = page.iter().map(|it| number(it.position)).collect();
        let results: Vec<Vec<u8>> = page.iter().map(|it| encode_result(&it.result)).collect();
        bytes += results.iter().map(|it| it.len() as u64).sum::<u64>();
        let sql = "INSERT INTO job_rows (job, shard, place, result) SELECT $1, * FROM \
                   unnest($2::bigint[], $3::bigint[], $4::bytea[])";
        connection.execute(
            sql,
            &[&job.as_bytes().as_slice(), &shards, &positions, &results],
        )?;
    }
    let sql = "UPDATE job_states SET arrived = $2, row_bytes = \
               (SELECT coalesce(sum(length(result) + $3::bigint), 0) FROM job_rows WHERE job = $1) WHERE job = $1";
    let arrived = sqlite::arrived(file, job)?.max(last);
    connection.execute(
        sql,
        &[
            &job.as_bytes().as_slice(),
            &number(arrived),
            &postgres::ROW_OVERHEAD_BYTES,
        ],
    )?;
    Ok(bytes)
}

pub(super) fn to_file(
    connection: &mut PgConnection,
    file: &Transaction<'_>,
) -> Result<Sums, MoveError> {
    let sql = "SELECT job FROM job_states WHERE outcome IS NULL OR outcome <> 5";
    let jobs = connection.all(sql, &[], |row| row.id("job").map(JobId::from_bytes))?;
    let mut bytes = 0;
    for job in jobs {
        let state = postgres::whole_job(connection, job)?;
        let (stored, completed) = (&state.stored, &state.completed);
        let progress = &stored.progress;
        let findings = Findings {
            checked: stored.checked.clone(),
            incompatible: stored.incompatible.clone(),
            errors: stored.errors.clone(),
            record: stored.record.clone(),
            failure: stored.failure.clone(),
        };
        let handed_out = completed.last().map_or(0, |last| last + 1);
        file.prepare_cached(
            "INSERT INTO job_states (job, updated_ms, seq, high_water, completed, failed_shards, reducer_state, paused, \
             outcome, result, error, ended_ms, sweep, checks, workers) \
             VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, ?11, ?12, ?13, ?14, ?15)",
        )?
        .execute(params![
            job.as_bytes(),
            stored.updated_at.0,
            progress.seq,
            handed_out,
            progress.completed,
            progress.failed_shards,
            progress.reducer_state.as_ref().map(encode_state),
            progress.is_paused,
            state.outcome,
            state.result,
            state.error,
            state.ended_ms,
            state.is_swept,
            findings.encode(),
            stored.workers,
        ])?;
        if state.outcome.is_none() && !completed.is_empty() {
            sqlite::add_completed(file, job, progress.seq, completed)?;
        }
        if !progress.skipped.is_empty() {
            sqlite::add_skipped(file, job, progress.seq, &progress.skipped)?;
        }
        let last = rows_to_file(connection, file, job, &mut bytes)?;
        sqlite::recount_rows(file, job)?;
        if state.arrived > last {
            // The positions of results that were deleted for a retry stay taken.
            sqlite::add_arrivals(file, job, state.arrived + 1, &RangeSetBlaze::new())?;
        }
    }
    Ok(Sums {
        bytes,
        ..Sums::of_server(connection)?
    })
}

fn rows_to_file(
    connection: &mut PgConnection,
    file: &Transaction<'_>,
    job: JobId,
    bytes: &mut u64,
) -> Result<u64, MoveError> {
    let mut last = 0;
    while let Some(page) =
        postgres::arrivals(connection, job, last)?.filter(|page| !page.is_empty())
    {
        let sql = "INSERT INTO job_rows (job, shard, result) VALUES (?1, ?2, ?3)";
        let mut insert = file.prepare_cached(sql)?;
        for arrival in &page {
            let result = encode_result(&arrival.result);
            *bytes += result.len() as u64;
            insert.execute(params![job.as_bytes(), arrival.shard.0, result])?;
        }
        // Each run has consecutive positions and ascending shards. Gaps are left by results that were retried.
        for run in page.chunk_by(|a, b| a.position + 1 == b.position && a.shard < b.shard) {
            let shards: RangeSetBlaze<u64> = run.iter().map(|it| it.shard.0).collect();
            sqlite::add_arrivals(file, job, run[0].position, &shards)?;
        }
        last = page.last().map_or(last, |arrival| arrival.position);
    }
    Ok(last)
}
