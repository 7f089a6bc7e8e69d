//! The SQL query that lists jobs page by page, for both SQLite and PostgreSQL.

use shared::ids::{ClientSessionId, JobId};

use super::backend::SqlStore;
use super::scripts::IS_PRIVATE;
use crate::error::StoreFuture;
use crate::job_list::{JobHeader, JobListStore, ListScope};
use crate::outcomes::{self, REMOVED};
use crate::sql::{Row, SqlResult};
use crate::viewer::Viewer;

impl<S: SqlStore> JobListStore for S {
    fn job_headers(
        &self,
        viewer: Viewer,
        scope: ListScope,
        after: Option<JobId>,
        limit: usize,
    ) -> StoreFuture<Vec<JobHeader>> {
        self.query(move |db| {
            let serial = if db.is_shared() { "j.serial" } else { "j.rowid" };
            let before = match after {
                None => i64::MAX,
                Some(job) => {
                    let sql = format!("SELECT {serial} AS serial FROM jobs j WHERE id = $1");
                    // If the paging cursor names an unknown job, use the serial number 0. No job has a lower one, so
                    // the page is empty.
                    db.first(&sql, &[job.as_bytes()], |row| row.get("serial"))?.unwrap_or(0)
                }
            };
            // SQLite keeps the order of a CROSS JOIN, and so starts from the index of the first table.
            let tables = match scope {
                ListScope::All => "jobs j CROSS JOIN job_states WHERE",
                ListScope::Unfinished => "job_states CROSS JOIN jobs j WHERE outcome IS NULL AND",
            };
            let sees_job = viewer.condition("j.owner", "j.private <> 0");
            let sees_script = viewer.condition("s.owner", IS_PRIVATE);
            let sql = format!(
                "SELECT j.id AS id, j.owner AS owner, name, j.session AS session, outcome, failed_shards, \
                 EXISTS (SELECT 1 FROM scripts s WHERE s.id = j.session AND {sees_script}) AS listed \
                 FROM {tables} job = j.id AND coalesce(outcome, 0) <> {REMOVED} AND {serial} < $2 \
                 AND {sees_job} ORDER BY {serial} DESC LIMIT $3"
            );
            db.all(&sql, &[&viewer.parameter(), &before, &limit], header)
        })
    }
}

fn header(row: &Row<'_>) -> SqlResult<JobHeader> {
    let outcome: Option<i16> = row.get("outcome")?;
    let session: Option<[u8; 16]> = row.get("session")?;
    Ok(JobHeader {
        job: JobId::from_bytes(row.get("id")?),
        name: row.text("name")?.unwrap_or_default(),
        owner: row.get("owner")?,
        session: session.map(ClientSessionId::from_bytes),
        is_in_listed_script: row.get("listed")?,
        ending: outcome.map(outcomes::ending).transpose()?,
        failed_shards: row.get("failed_shards")?,
    })
}
