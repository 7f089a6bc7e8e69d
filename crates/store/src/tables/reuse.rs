//! The part of copying results between jobs that is the same in both databases.

use shared::ids::JobId;

use crate::error::corrupt;
use crate::findings::Findings;
use crate::outcomes::REDUCED;
use crate::reuse::ReusedResults;
use crate::sql::{Param, Sql, SqlResult, number};

pub(crate) fn are_done(db: &mut dyn Sql, results: &ReusedResults) -> SqlResult<bool> {
    let sql = "SELECT 1 FROM job_states WHERE job = $1 AND CAST(outcome AS BIGINT) = $2";
    for job in results.jobs() {
        if !db.has(sql, &[job.as_bytes(), &i64::from(REDUCED)])? {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Copies result rows to `job`, in shard order, with the references that keep their files.
pub(crate) fn copy(db: &mut dyn Sql, job: JobId, results: &ReusedResults) -> SqlResult<()> {
    // The first and last shard to read, and what to add to a shard for its new index and for its arrival position.
    let mut numbers: Vec<(JobId, [i64; 4])> = Vec::new();
    let mut position = 1;
    for range in &results.ranges {
        let (from, count) = (number(range.from), number(range.count));
        numbers.push((
            range.job,
            [
                from,
                from + count - 1,
                number(range.to) - from,
                position - from,
            ],
        ));
        position += count;
    }
    let (sql, used) = match db.is_shared() {
        true => (
            "INSERT INTO job_rows (job, shard, place, result) SELECT $1, shard + $5, shard + $6, result \
             FROM job_rows WHERE job = $2 AND shard BETWEEN $3 AND $4",
            4,
        ),
        false => (
            "INSERT INTO job_rows (job, shard, result) SELECT $1, shard + $5, result \
             FROM job_rows WHERE job = $2 AND shard BETWEEN $3 AND $4",
            3,
        ),
    };
    if execute_each(db, sql, job, &numbers, used)? != results.count() {
        return Err(corrupt("a finished job lacks results").into());
    }
    // The submitter may have got a file since that the earlier shards lacked, so their records are judged again.
    for earlier in results.jobs() {
        let misses = Findings::read(db, earlier)?.record.misses;
        Findings::update(db, job, |findings| findings.record.misses.add(&misses))?;
    }
    // Earlier releases stored files without their shard, as shard -1.
    numbers.extend(results.jobs().into_iter().map(|it| (it, [-1, -1, 0, 0])));
    let sql = "INSERT INTO result_files (job, shard, file) SELECT $1, shard + $5, file \
               FROM result_files WHERE job = $2 AND shard BETWEEN $3 AND $4 ON CONFLICT DO NOTHING";
    execute_each(db, sql, job, &numbers, 3).map(drop)
}

/// Runs a statement with both jobs and the first `used` of each set of numbers.
fn execute_each(
    db: &mut dyn Sql,
    sql: &str,
    job: JobId,
    numbers: &[(JobId, [i64; 4])],
    used: usize,
) -> SqlResult<u64> {
    let each: Vec<Vec<&dyn Param>> = (numbers.iter())
        .map(|(earlier, numbers)| {
            let jobs = [&job, earlier]
                .into_iter()
                .map(|it| it.as_bytes() as &dyn Param);
            let numbers = numbers[..used].iter().map(|it| it as &dyn Param);
            jobs.chain(numbers).collect()
        })
        .collect();
    db.execute_each(sql, &Vec::from_iter(each.iter().map(Vec::as_slice)))
}
