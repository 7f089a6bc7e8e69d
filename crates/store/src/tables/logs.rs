//! The table of job logs, with one row for each batch of lines.

use std::collections::BTreeMap;

use http_api::LogLine;
use shared::ids::JobId;

use super::backend::SqlStore;
use crate::error::StoreFuture;
use crate::logs::{LogStore, MAX_JOB_LOG_LINES, NewLines};
use crate::sql::{Sql, SqlResult};

/// The limit on attempts to append while other nodes do the same. Each conflict means that one of them has succeeded.
const MAX_TRIES: usize = 64;

impl<S: SqlStore> LogStore for S {
    fn append_logs(&self, logs: BTreeMap<JobId, NewLines>) -> StoreFuture<()> {
        self.update(move |tx| {
            logs.iter()
                .try_for_each(|(job, new)| append(tx.db, *job, new))
        })
    }

    fn logs(&self, job: JobId, after: u64) -> StoreFuture<Vec<LogLine>> {
        self.query(move |db| {
            let sql = "SELECT last_seq, data FROM job_logs WHERE job = $1 AND last_seq > $2 ORDER BY after_seq";
            let batches = db.all(sql, &[job.as_bytes(), &after], |row| {
                let lines: Vec<(u64, String)> = serde_json::from_slice(&row.get::<Vec<u8>>("data")?)?;
                let first = (row.get::<u64>("last_seq")? + 1).saturating_sub(lines.len() as u64);
                Ok((first..).zip(lines))
            })?;
            let lines = batches.into_iter().flatten().filter(|(seq, _)| *seq > after);
            Ok(lines.map(|(seq, (shard, line))| LogLine { seq, shard, line }).collect())
        })
    }
}

fn append(db: &mut dyn Sql, job: JobId, new: &NewLines) -> SqlResult<()> {
    let (job, data) = (job.as_bytes(), serde_json::to_vec(&new.lines)?);
    for _ in 0..MAX_TRIES {
        let sql = "SELECT coalesce((SELECT last_seq FROM job_logs WHERE job = $1 ORDER BY after_seq DESC LIMIT 1), 0) \
                   AS seq FROM jobs WHERE id = $1";
        let Some(after) = db.first(sql, &[job], |row| row.get::<u64>("seq"))? else {
            break;
        };
        let last = after + new.dropped + new.lines.len() as u64;
        let sql = "INSERT INTO job_logs (job, after_seq, last_seq, owner, data) SELECT id, $2, $3, owner, $4 \
                   FROM jobs WHERE id = $1 ON CONFLICT (job, after_seq) DO NOTHING";
        if db.execute(sql, &[job, &after, &last, &data])? > 0 {
            let oldest = last.saturating_sub(MAX_JOB_LOG_LINES as u64);
            let sql = "DELETE FROM job_logs WHERE job = $1 AND after_seq < $2 AND last_seq <= $2";
            db.execute(sql, &[job, &oldest])?;
            break;
        }
    }
    Ok(())
}
