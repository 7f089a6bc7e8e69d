//! Verdicts, which are among a job's findings.

use http_api::JobVerdict;
use shared::ids::JobId;

use super::backend::SqlStore;
use crate::error::StoreFuture;
use crate::findings::Findings;
use crate::outcomes::REMOVED;
use crate::sql::Param;
use crate::verdicts::VerdictStore;

impl<S: SqlStore> VerdictStore for S {
    fn judge(&self, job: JobId, verdict: JobVerdict) -> StoreFuture<bool> {
        self.update(move |tx| {
            // This locks the row against a retry on another node.
            let sql = "UPDATE job_states SET checks = checks WHERE job = $1 AND outcome <> $2";
            let mut is_stored = tx.db.execute(sql, &[job.as_bytes(), &REMOVED])? > 0;
            if is_stored {
                Findings::update(tx.db, job, |Findings { record, .. }| {
                    let is_final = record.verdict.as_ref().is_some_and(|it| it.doubt.is_some());
                    is_stored = record.id() == verdict.record_id;
                    if is_stored && !is_final {
                        record.verdict = Some(verdict.clone());
                    }
                })?;
            }
            Ok(is_stored)
        })
    }

    fn jobs_with_records(&self, jobs: Vec<JobId>) -> StoreFuture<Vec<JobId>> {
        self.query(move |db| {
            let places = Vec::from_iter((1..=jobs.len()).map(|it| format!("${it}"))).join(", ");
            let sql = format!(
                r#"SELECT job FROM job_states WHERE job IN ({places}) AND checks LIKE '%"record":%'"#
            );
            let ids = Vec::from_iter(jobs.iter().map(|it| it.as_bytes() as &dyn Param));
            db.all(&sql, &ids, |row| Ok(JobId::from_bytes(row.get("job")?)))
        })
    }
}
