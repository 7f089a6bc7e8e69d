//! The table of programs. A client sends the same code with each call job, so it is stored once per key.

use shared::ids::{Digest32, JobId};
use shared::job::JobSpec;

use super::list_columns;
use crate::error::{Corrupt, corrupt};
use crate::jobs::NewJob;
use crate::records::{decode_spec, encode_spec};
use crate::sql::{Sql, SqlResult};

/// Inserts a job's row of `jobs`, and its program if that is new.
pub(crate) fn insert_job(db: &mut dyn Sql, job: &NewJob) -> SqlResult<()> {
    let mut spec = job.spec.clone();
    let mut program = None;
    if let Some(run) = spec.script_mut().filter(|_| job.spec.is_calls()) {
        let code = std::mem::replace(&mut run.code, String::new().into());
        let hash = *Digest32::of(code.as_bytes()).as_bytes();
        if !lock(db, &hash, &job.owner, "FOR KEY SHARE")? {
            let sql = "INSERT INTO programs (hash, owner, data) VALUES ($1, $2, $3) ON CONFLICT DO NOTHING";
            db.execute(sql, &[&hash, &job.owner, &code.as_bytes()])?;
        }
        program = Some(hash);
    }
    let is_private = job.spec.access().is_private;
    if let Some(data) = job
        .spec
        .program()
        .and_then(|it| it.data)
        .filter(|_| is_private)
    {
        let sql = "UPDATE datasets SET private = 1 WHERE id = $1 AND owner = $2";
        db.execute(sql, &[data.dataset.as_bytes(), &job.owner])?;
    }
    let sql = "INSERT INTO jobs (id, created_ms, spec, owner, program, private, name, session) \
               VALUES ($1, $2, $3, $4, $5, $6, $7, $8)";
    let (name, session) = list_columns::of_job(&spec, &job.owner);
    let private = i64::from(is_private);
    let (id, spec) = (job.job.as_bytes(), encode_spec(&spec));
    db.execute(
        sql,
        &[
            id,
            &job.created_at.0,
            &spec,
            &job.owner,
            &program,
            &private,
            &name,
            &session,
        ],
    )
    .map(drop)
}

/// Decodes a spec with the `data` of its job's program, if it has one.
pub(crate) fn whole_spec(spec: &[u8], program: Option<&[u8]>) -> Result<JobSpec, Corrupt> {
    let mut spec = decode_spec(spec)?;
    if let (Some(run), Some(code)) = (spec.script_mut(), program) {
        run.code = str::from_utf8(code).map_err(corrupt)?.to_owned().into();
    }
    Ok(spec)
}

/// Detaches a deleted job from its program, which goes with the last job that uses it.
pub(crate) fn release(db: &mut dyn Sql, job: JobId) -> SqlResult<()> {
    let sql = "SELECT program, owner FROM jobs WHERE id = $1 AND program IS NOT NULL";
    let used: Option<([u8; 32], String)> = db.first(sql, &[job.as_bytes()], |row| {
        Ok((row.get("program")?, row.get("owner")?))
    })?;
    let Some((hash, owner)) = used else {
        return Ok(());
    };
    lock(db, &hash, &owner, "FOR UPDATE")?;
    db.execute(
        "UPDATE jobs SET program = NULL WHERE id = $1",
        &[job.as_bytes()],
    )?;
    let sql = "DELETE FROM programs WHERE hash = $1 AND owner = $2 \
               AND NOT EXISTS (SELECT 1 FROM jobs WHERE program = $1 AND owner = $2)";
    db.execute(sql, &[&hash, &owner]).map(drop)
}

/// Locks a program's row, and returns whether it exists. The lock keeps one node from deleting it while another adds a
/// job that uses it.
fn lock(db: &mut dyn Sql, hash: &[u8; 32], owner: &str, mode: &str) -> SqlResult<bool> {
    let mode = if db.is_shared() { mode } else { "" };
    let sql = format!("SELECT 1 FROM programs WHERE hash = $1 AND owner = $2 {mode}");
    db.has(&sql, &[hash, &owner])
}
