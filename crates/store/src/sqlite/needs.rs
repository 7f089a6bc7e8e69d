//! What unfinished jobs need of files and data sets, which stay as long.

use std::collections::BTreeSet;

use rusqlite::{Connection, Transaction, params};
use shared::ids::{Digest32, JobId};
use shared::job::JobSpec;
use shared::time::UnixMillis;

/// Keeps what a job that was just submitted needs. What is not stored any more breaks a rule of the
/// database, so that the job is not taken either.
pub(super) fn hold(
    transaction: &Transaction<'_>,
    job: JobId,
    spec: &JobSpec,
) -> rusqlite::Result<()> {
    let Some(program) = spec.program() else {
        return Ok(());
    };
    let sql = "INSERT INTO job_needs (job, dataset, file) VALUES (?1, ?2, ?3)";
    let mut statement = transaction.prepare_cached(sql)?;
    if let Some(data) = &program.data {
        statement.execute(params![
            job.as_bytes(),
            data.dataset.as_bytes(),
            None::<&[u8]>
        ])?;
    }
    let files: BTreeSet<_> = program.files.values().map(|file| file.hash).collect();
    for file in files {
        statement.execute(params![job.as_bytes(), None::<&[u8]>, file.as_bytes()])?;
    }
    Ok(())
}

/// Whether all is still there that a job needs.
pub(super) fn are_met(connection: &Connection, spec: &JobSpec) -> rusqlite::Result<bool> {
    let Some(program) = spec.program() else {
        return Ok(true);
    };
    let has = |sql: &str, key: &[u8]| connection.prepare_cached(sql)?.exists((key,));
    let datasets = program.data.iter().map(|data| {
        let dataset = data.dataset.as_bytes();
        has("SELECT 1 FROM datasets WHERE id = ?1", dataset)
    });
    let files = program.files.values().map(|file| {
        let hash = file.hash.as_bytes();
        has("SELECT 1 FROM files WHERE hash = ?1", hash)
    });
    datasets
        .chain(files)
        .try_fold(true, |all, found| Ok(all && found?))
}

/// The unfinished jobs that need a file, by themselves or because an item of their data set names it.
pub(super) fn needing(connection: &Connection, file: Digest32) -> rusqlite::Result<Vec<JobId>> {
    let sql = "SELECT job FROM job_needs WHERE file = ?1 UNION \
               SELECT n.job FROM dataset_files f JOIN job_needs n ON n.dataset = f.dataset WHERE f.file = ?1";
    let mut statement = connection.prepare_cached(sql)?;
    let jobs = statement.query_map((file.as_bytes(),), |row| Ok(JobId::from_bytes(row.get(0)?)))?;
    jobs.collect()
}

/// A job has ended at `running`: from then on counts how long what it needed is unused.
pub(super) fn release(
    transaction: &Transaction<'_>,
    job: JobId,
    running: UnixMillis,
) -> rusqlite::Result<()> {
    let job = job.as_bytes();
    let sql = "SELECT 1 FROM job_needs WHERE job = ?1";
    if !transaction.prepare_cached(sql)?.exists((job,))? {
        return Ok(());
    }
    for sql in [
        "UPDATE files SET used_ms = ?2 WHERE hash IN (SELECT file FROM job_needs WHERE job = ?1)",
        "UPDATE datasets SET used_ms = ?2 WHERE id IN (SELECT dataset FROM job_needs WHERE job = ?1)",
    ] {
        transaction
            .prepare_cached(sql)?
            .execute(params![job, running.0])?;
    }
    transaction
        .prepare_cached("DELETE FROM job_needs WHERE job = ?1")?
        .execute((job,))?;
    Ok(())
}
