//! Denormalised columns that let list queries avoid reading large values. They hold a job's name and session, taken
//! from its specification, and the summary of a client's progress report.

use http_api::SessionReport;
use shared::job::JobSpec;

use crate::records::decode_spec;
use crate::sql::{Sql, SqlResult};

/// Extracts the values for the columns `jobs.name` and `jobs.session` from a job's specification.
pub(super) fn of_job(spec: &JobSpec, owner: &str) -> (String, Option<[u8; 16]>) {
    let name = spec.program().map(|program| program.name.clone());
    let session = spec.calls_session(owner).map(|id| *id.as_bytes());
    (name.unwrap_or_default(), session)
}

/// During a migration, fills the denormalised columns (job name, job session and progress summary) of existing rows. A
/// value that cannot be decoded does not stop the migration.
pub(crate) fn fill(db: &mut dyn Sql) -> SqlResult<()> {
    // Job specifications and progress reports are read one at a time, because together they may not fit into memory.
    for job in db.all("SELECT id FROM jobs", &[], |row| row.get::<[u8; 16]>("id"))? {
        let sql = "SELECT spec, owner FROM jobs WHERE id = $1";
        let columns = db.first(sql, &[&job], |row| {
            let owner: String = row.get("owner")?;
            let spec = decode_spec(&row.get::<Vec<u8>>("spec")?).ok();
            Ok(spec.map(|spec| of_job(&spec, &owner)))
        })?;
        if let Some((name, session)) = columns.flatten()
            && (!name.is_empty() || session.is_some())
        {
            let sql = "UPDATE jobs SET name = $2, session = $3 WHERE id = $1";
            db.execute(sql, &[&job, &name, &session])?;
        }
    }
    let sql = "SELECT session, client FROM session_reports";
    let reports: Vec<([u8; 16], String)> = db.all(sql, &[], |row| {
        Ok((row.get("session")?, row.get("client")?))
    })?;
    for (session, client) in reports {
        let sql = "SELECT data FROM session_reports WHERE session = $1 AND client = $2";
        let data = db.first(sql, &[&session, &client], |row| row.get::<Vec<u8>>("data"))?;
        if let Ok(report) = serde_json::from_slice::<SessionReport>(&data.unwrap_or_default()) {
            let sql = "UPDATE session_reports SET summary = $3 WHERE session = $1 AND client = $2";
            db.execute(
                sql,
                &[&session, &client, &serde_json::to_vec(&report.summary())?],
            )?;
        }
    }
    Ok(())
}
