//! The blobs that stay as long as a job does: its dataset, and the files of its program.
//!
//! `blob_refs` has the stronger references of unfinished jobs, which also cover large files and those of the items.

use shared::ids::JobId;
use shared::job::JobSpec;

use crate::blob_index::Stored;
use crate::records::decode_spec;
use crate::sql::{Sql, SqlResult};

/// Adds a job's references to those of its inputs that still exist.
pub(super) fn keep(db: &mut dyn Sql, job: JobId, spec: &JobSpec) -> SqlResult<()> {
    let (job, mut files) = (job.as_bytes(), Vec::new());
    for input in Stored::kept_by(spec) {
        match input {
            Stored::File(hash) => files.push(*hash.as_bytes()),
            Stored::Dataset(dataset) => {
                let sql = "INSERT INTO job_inputs (job, dataset) SELECT $1, id FROM datasets WHERE id = $2 \
                           AND NOT EXISTS (SELECT 1 FROM job_inputs WHERE job = $1 AND dataset IS NOT NULL)";
                db.execute(sql, &[job, dataset.as_bytes()])?;
            }
        }
    }
    if !files.is_empty() {
        // A job that is retried has some of these rows already.
        let sql = "INSERT INTO job_inputs (job, file) SELECT $1, hash FROM files WHERE hash = $2 \
                   EXCEPT SELECT job, file FROM job_inputs WHERE job = $1";
        db.execute_for(sql, job, &files)?;
    }
    Ok(())
}

/// During a migration, gives the existing jobs their references. A spec that cannot be decoded does not stop it.
pub(crate) fn fill(db: &mut dyn Sql) -> SqlResult<()> {
    // Jobs with a `program` hold function calls, and keep nothing.
    let sql = "SELECT id FROM jobs WHERE program IS NULL";
    // The specs are read one at a time, because together they may not fit into memory.
    for job in db.all(sql, &[], |row| row.get::<[u8; 16]>("id"))? {
        let spec = db.first("SELECT spec FROM jobs WHERE id = $1", &[&job], |row| {
            Ok(decode_spec(&row.get::<Vec<u8>>("spec")?).ok())
        })?;
        if let Some(spec) = spec.flatten() {
            keep(db, JobId::from_bytes(job), &spec)?;
        }
    }
    Ok(())
}
