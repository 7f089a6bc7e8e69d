//! What unfinished jobs need of files and data sets, which stay as long.

use std::collections::BTreeSet;

use shared::ids::{Digest32, JobId};
use shared::job::JobSpec;
use shared::time::UnixMillis;

use super::errors::PostgresError;
use super::session::{Columns, Session, number};

/// Keeps what a job that was just submitted needs. What is not stored any more breaks a rule of the
/// database, so that the job is not taken either.
pub(super) fn hold(session: &mut Session, job: JobId, spec: &JobSpec) -> Result<(), PostgresError> {
    let Some(program) = spec.program() else {
        return Ok(());
    };
    let job = job.as_bytes().as_slice();
    if let Some(data) = &program.data {
        let sql = "INSERT INTO job_needs (job, dataset) VALUES ($1, $2)";
        session.execute(sql, &[&job, &data.dataset.as_bytes().as_slice()])?;
    }
    let files: BTreeSet<_> = program.files.values().map(|file| file.hash).collect();
    for file in files {
        let sql = "INSERT INTO job_needs (job, file) VALUES ($1, $2)";
        session.execute(sql, &[&job, &file.as_bytes().as_slice()])?;
    }
    Ok(())
}

/// Whether all is still there that a job needs.
pub(super) fn are_met(session: &mut Session, spec: &JobSpec) -> Result<bool, PostgresError> {
    let Some(program) = spec.program() else {
        return Ok(true);
    };
    if let Some(data) = &program.data {
        let sql = "SELECT 1 FROM datasets WHERE id = $1";
        if !session.has(sql, &[&data.dataset.as_bytes().as_slice()])? {
            return Ok(false);
        }
    }
    for file in program.files.values() {
        let sql = "SELECT 1 FROM files WHERE hash = $1";
        if !session.has(sql, &[&file.hash.as_bytes().as_slice()])? {
            return Ok(false);
        }
    }
    Ok(true)
}

/// The unfinished jobs that need a file, by themselves or because an item of their data set names it.
pub(super) fn needing(session: &mut Session, file: Digest32) -> Result<Vec<JobId>, PostgresError> {
    let sql = "SELECT job FROM job_needs WHERE file = $1 UNION \
               SELECT n.job FROM dataset_files f JOIN job_needs n ON n.dataset = f.dataset WHERE f.file = $1";
    session.all(sql, &[&file.as_bytes().as_slice()], |row| {
        row.id("job").map(JobId::from_bytes)
    })
}

/// A job has ended at `running`: from then on counts how long what it needed is unused.
pub(super) fn release(
    session: &mut Session,
    job: JobId,
    running: UnixMillis,
) -> Result<(), PostgresError> {
    let (job, running) = (job.as_bytes().as_slice(), number(running.0));
    if !session.has("SELECT 1 FROM job_needs WHERE job = $1", &[&job])? {
        return Ok(());
    }
    for sql in [
        "UPDATE files SET used_ms = $2 WHERE hash IN (SELECT file FROM job_needs WHERE job = $1)",
        "UPDATE datasets SET used_ms = $2 WHERE id IN (SELECT dataset FROM job_needs WHERE job = $1)",
    ] {
        session.execute(sql, &[&job, &running])?;
    }
    session.execute("DELETE FROM job_needs WHERE job = $1", &[&job])?;
    Ok(())
}
