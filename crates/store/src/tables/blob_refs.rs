//! References from unfinished jobs to the files and datasets that they keep from being deleted.

use shared::ids::{Digest32, JobId};
use shared::job::JobSpec;
use shared::time::UnixMillis;

use super::{datasets, job_inputs};
use crate::sql::{Sql, SqlResult};

/// Adds a job's references. One to a deleted blob violates a foreign key, which rejects the job as well.
pub(crate) fn hold(db: &mut dyn Sql, job: JobId, spec: &JobSpec) -> SqlResult<()> {
    let Some(program) = spec.program() else {
        return Ok(());
    };
    if let Some(data) = &program.data {
        let sql = "INSERT INTO job_needs (job, dataset) VALUES ($1, $2)";
        db.execute(sql, &[job.as_bytes(), data.dataset.as_bytes()])?;
        datasets::revive(db, data.dataset)?;
    }
    let files = program.needed_files();
    let files = files.iter().map(Digest32::as_bytes);
    let sql = "INSERT INTO job_needs (job, file) VALUES ($1, $2)";
    db.execute_for(sql, job.as_bytes(), &Vec::from_iter(files))?;
    job_inputs::keep(db, job, spec)
}

/// Returns whether every blob that a job uses still exists.
pub(crate) fn all_exist(db: &mut dyn Sql, spec: &JobSpec) -> SqlResult<bool> {
    let Some(program) = spec.program() else {
        return Ok(true);
    };
    if let Some(data) = &program.data {
        let sql = "SELECT 1 FROM datasets WHERE id = $1";
        if !db.has(sql, &[data.dataset.as_bytes()])?
            || !datasets::missing_files(db, data.dataset)?.is_empty()
        {
            return Ok(false);
        }
    }
    for file in program.needed_files() {
        if !db.has("SELECT 1 FROM files WHERE hash = $1", &[file.as_bytes()])? {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Returns the unfinished jobs that use a file, directly or through an item of their dataset.
pub(super) fn jobs_using(db: &mut dyn Sql, file: Digest32) -> SqlResult<Vec<JobId>> {
    let sql = "SELECT job FROM job_needs WHERE file = $1 UNION \
               SELECT n.job FROM dataset_files f JOIN job_needs n ON n.dataset = f.dataset WHERE f.file = $1";
    db.all(sql, &[file.as_bytes()], |row| {
        row.get("job").map(JobId::from_bytes)
    })
}

/// Removes the references of a job that has ended. Its blobs count as unused from `running` on.
pub(crate) fn release(db: &mut dyn Sql, job: JobId, running: UnixMillis) -> SqlResult<()> {
    let job = job.as_bytes();
    if !db.has("SELECT 1 FROM job_needs WHERE job = $1", &[job])? {
        return Ok(());
    }
    for sql in [
        "UPDATE files SET used_ms = $2 WHERE hash IN (SELECT file FROM job_needs WHERE job = $1)",
        "UPDATE datasets SET used_ms = $2 WHERE id IN (SELECT dataset FROM job_needs WHERE job = $1)",
    ] {
        db.execute(sql, &[job, &running.0])?;
    }
    db.execute("DELETE FROM job_needs WHERE job = $1", &[job])
        .map(drop)
}
