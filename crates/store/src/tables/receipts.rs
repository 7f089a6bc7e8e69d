//! The table of acknowledgements.

use shared::ids::{Digest32, JobId};
use shared::job::{InlineItems, JobSpec};
use shared::time::UnixMillis;

use super::backend::{DeleteRows, SqlStore, Tx};
use super::files;
use crate::error::StoreFuture;
use crate::jobs::NewJob;
use crate::receipts::{Freed, Receipt, ReceiptStore};
use crate::records::{decode_spec, encode_spec};
use crate::sql::{Sql, SqlResult, number};

/// The `seq` of [`Receipt::Expired`].
const EXPIRED: i64 = -1;
/// A client counts as active for this long after an acknowledgement, or an upload for its job.
const ACTIVE_MS: u64 = 60_000;
/// Time for a client to download the files of results that it got before its job failed.
const AFTER_FAILURE_MS: u64 = 10_000;

impl<S: SqlStore> ReceiptStore for S {
    fn acknowledge(&self, job: JobId, owner: String, receipt: Receipt) -> StoreFuture<Freed> {
        let delete_rows = S::DELETE_ROWS;
        self.update(move |tx| acknowledge(tx, (job, &owner), receipt, delete_rows))
    }

    fn receipt(&self, job: JobId) -> StoreFuture<Option<Receipt>> {
        self.query(move |db| find(db, job))
    }

    fn abandoned_results(&self, before: UnixMillis) -> StoreFuture<Vec<(JobId, String)>> {
        let failed_before = self.running().0.saturating_sub(AFTER_FAILURE_MS);
        self.query(move |db| {
            // The outcome codes are defined in `outcomes.rs`. The result rows of jobs with code 3 (failed) or 4
            // (cancelled by an earlier release) are deleted anyway. CROSS JOIN makes SQLite join the tables in the
            // order written.
            let sql = "SELECT r.job, j.owner FROM job_receipts r CROSS JOIN job_states s CROSS JOIN jobs j \
                       WHERE r.used_ms IS NOT NULL AND s.job = r.job AND j.id = r.job \
                       AND (s.outcome IN (2, 6, 7, 8) AND greatest(r.used_ms, s.ended_ms) < $1 \
                       OR s.outcome IN (3, 4) AND s.ended_ms < $2) LIMIT 16";
            db.all(sql, &[&before.0, &failed_before], |row| {
                Ok((JobId::from_bytes(row.get("job")?), row.get("owner")?))
            })
        })
    }

    fn awaits_receipt(&self, job: JobId) -> StoreFuture<bool> {
        let since = self.running().0.saturating_sub(ACTIVE_MS);
        self.query(move |db| {
            let sql = "SELECT 1 FROM job_receipts r WHERE used_ms > $2 \
                       AND (EXISTS (SELECT 1 FROM result_files f WHERE f.job = r.job) \
                       OR r.job = $1 AND EXISTS (SELECT 1 FROM job_rows WHERE job = $1)) LIMIT 1";
            db.has(sql, &[job.as_bytes(), &since])
        })
    }
}

pub(crate) fn insert(db: &mut dyn Sql, job: &NewJob, running: UnixMillis) -> SqlResult<()> {
    if job.is_acknowledged {
        let sql = "INSERT INTO job_receipts (job, seq, used_ms) VALUES ($1, 0, $2)";
        db.execute(sql, &[job.job.as_bytes(), &running.0])?;
    }
    Ok(())
}

/// Records that a job has something new for its client.
pub(super) fn touch(tx: &mut Tx<'_>, job: JobId) -> SqlResult<()> {
    let sql = "UPDATE job_receipts SET used_ms = $2 WHERE job = $1 AND used_ms IS NOT NULL";
    tx.db
        .execute(sql, &[job.as_bytes(), &tx.running.0])
        .map(drop)
}

fn find(db: &mut dyn Sql, job: JobId) -> SqlResult<Option<Receipt>> {
    let sql = "SELECT seq FROM job_receipts WHERE job = $1";
    db.first(sql, &[job.as_bytes()], |row| {
        let seq = u64::try_from(row.get::<i64>("seq")?);
        Ok(seq.map_or(Receipt::Expired, Receipt::Through))
    })
}

/// Returns the position up to which a job's results are deleted.
pub(crate) fn deleted_through(db: &mut dyn Sql, job: JobId) -> SqlResult<u64> {
    Ok(match find(db, job)? {
        None => 0,
        Some(Receipt::Through(seq)) => seq,
        Some(Receipt::Expired) => i64::MAX as u64 - 1,
    })
}

fn acknowledge(
    tx: &mut Tx<'_>,
    (job, owner): (JobId, &str),
    receipt: Receipt,
    delete_rows: DeleteRows,
) -> SqlResult<Freed> {
    let id = job.as_bytes();
    let sql = "SELECT s.outcome FROM job_receipts r JOIN job_states s ON s.job = r.job JOIN jobs j ON j.id = r.job \
               WHERE r.job = $1 AND j.owner = $2 AND r.used_ms IS NOT NULL";
    let found = tx
        .db
        .first(sql, &[id, &owner], |row| row.get::<Option<i16>>("outcome"))?;
    let Some(outcome) = found else {
        return Ok(Freed::default());
    };
    let wanted = match receipt {
        Receipt::Through(seq) => seq,
        Receipt::Expired => u64::MAX,
    };
    let (arrived, rows) = delete_rows(tx.db, job, wanted)?;
    let mut freed = Freed {
        row_bytes: rows.iter().map(|(_, bytes)| bytes).sum(),
        is_complete: outcome.is_some() && wanted >= arrived,
        files: Vec::new(),
    };
    if freed.is_complete {
        freed.files = files::release_results(tx.db, job)?;
        blank_items(tx.db, job, owner)?;
    } else if tx
        .db
        .has("SELECT 1 FROM result_files WHERE job = $1 LIMIT 1", &[id])?
    {
        let sql = "DELETE FROM result_files WHERE job = $1 AND shard = $2 RETURNING file";
        for (shard, _) in &rows {
            let files = tx.db.all(sql, &[id, shard], |row| row.get("file"))?;
            freed
                .files
                .extend(files.into_iter().map(Digest32::from_bytes));
        }
    }
    // A job whose client already has every result is closed, not marked as expired.
    let seq = match receipt == Receipt::Expired && !rows.is_empty() {
        true => EXPIRED,
        false => number(wanted.min(arrived).max(deleted_through(tx.db, job)?)),
    };
    let used_ms = (!freed.is_complete).then_some(tx.running.0);
    let sql = "UPDATE job_receipts SET seq = $2, used_ms = $3 WHERE job = $1";
    tx.db.execute(sql, &[id, &seq, &used_ms])?;
    Ok(freed)
}

/// Drops the calls' arguments, up to 8 MiB, and keeps their number. Nothing reads them, as the job cannot be retried.
fn blank_items(db: &mut dyn Sql, job: JobId, owner: &str) -> SqlResult<()> {
    let sql = "SELECT spec FROM jobs WHERE id = $1";
    let Some(before) = db.first(sql, &[job.as_bytes()], |row| row.get::<Vec<u8>>("spec"))? else {
        return Ok(());
    };
    let mut spec = decode_spec(&before)?;
    if let JobSpec::Program(program) = &mut spec
        && let Some(items) = &mut program.inline_items
    {
        *items = InlineItems("\n".repeat(items.count() as usize - 1).into());
    }
    let after = encode_spec(&spec);
    db.execute(
        "UPDATE jobs SET spec = $2 WHERE id = $1",
        &[job.as_bytes(), &after],
    )?;
    if db.is_shared() {
        // No trigger watches `jobs`.
        let change = number(after.len()) - number(before.len());
        db.execute("INSERT INTO job_usage VALUES ($1, $2)", &[&owner, &change])?;
    }
    Ok(())
}
