//! Application of merged scheduler deltas to a job's rows, with compaction of its completed shards.

use std::collections::HashMap;

use rusqlite::{OptionalExtension, Transaction, params};
use scheduler::Delta;
use shared::ids::{JobId, ShardIndex};
use shared::time::UnixMillis;
use shared::wire::ShardResult;

use super::arrivals;
use super::shard_sets::{self, delete_completed, insert_completed, insert_skipped};
use super::sql::Db;
use super::usage::ROW_OVERHEAD_BYTES;
use crate::findings::Findings;
use crate::merged_deltas::{Found, MergedDelta, MergedDeltas};
use crate::outcomes::Written;
use crate::ranges;
use crate::records::{encode_result, encode_state};
use crate::tables::blob_refs;
use crate::writer::CommitOutcome;

/// A job's completed-shard rows are compacted only after more than this many bytes were added.
const MIN_COMPACTED_BYTES: u64 = 64 * 1024;
/// The overhead of a completed-shard row, beyond its encoded ranges.
const ROW_BYTES: u64 = 64;

/// A cache of the unfinished jobs being written. It can be cleared at any time.
#[derive(Debug, Default)]
pub(super) struct Deltas {
    open: HashMap<JobId, OpenJob>,
    /// Whether a job has left rows that can never be read, for the sweeper to delete.
    has_garbage: bool,
}

#[derive(Debug, Clone, Copy)]
struct OpenJob {
    /// The sequence number of the last delta.
    seq: u64,
    completed: Growth,
}

/// The size of a job's completed-shard rows. They are compacted into one whenever they have doubled since the last
/// compaction. So each byte is rewritten a bounded number of times, and at most about half the space is wasted.
#[derive(Debug, Clone, Copy, Default)]
struct Growth {
    bytes: u64,
    compacted_bytes: u64,
}

impl Growth {
    /// Counts a new row, and returns whether a compaction is due.
    const fn add(&mut self, ranges_bytes: u64) -> bool {
        self.bytes += ranges_bytes + ROW_BYTES;
        let added = self.bytes - self.compacted_bytes;
        added > self.compacted_bytes && added > MIN_COMPACTED_BYTES
    }

    /// Returns the size just after a compaction into one row.
    const fn compacted(ranges_bytes: u64) -> Self {
        let bytes = ranges_bytes + ROW_BYTES;
        Self {
            bytes,
            compacted_bytes: bytes,
        }
    }
}

impl Deltas {
    /// Returns whether a job has left unreadable rows since the previous call.
    pub(super) const fn take_garbage(&mut self) -> bool {
        std::mem::replace(&mut self.has_garbage, false)
    }

    /// Merges a delta into its job's if it is the next in sequence.
    pub(super) fn fold<'d>(
        &mut self,
        transaction: &Transaction<'_>,
        delta: &'d Delta,
        folds: &mut MergedDeltas<'d>,
    ) -> rusqlite::Result<CommitOutcome> {
        folds.fold(delta, || self.find(transaction, delta.job))
    }

    fn find(&mut self, transaction: &Transaction<'_>, job: JobId) -> rusqlite::Result<Found> {
        if let Some(open) = self.open.get(&job) {
            return Ok(Found::Open(open.seq));
        }
        let sql = "SELECT seq, outcome IS NULL, \
                   (SELECT count(*) FROM job_completed c WHERE c.job = s.job), \
                   (SELECT coalesce(sum(length(ranges)), 0) FROM job_completed c WHERE c.job = s.job) \
                   FROM job_states s WHERE job = ?1";
        let found: Option<(u64, bool, u64, u64)> = transaction
            .prepare_cached(sql)?
            .query_row((job.as_bytes(),), |row| {
                Ok((row.get(0)?, row.get(1)?, row.get(2)?, row.get(3)?))
            })
            .optional()?;
        Ok(match found {
            None => Found::Unknown,
            Some((seq, false, ..)) => Found::Ended(seq),
            Some((seq, true, rows, bytes)) => {
                // The size after the last compaction is unknown, so the next one may come early.
                let completed = match rows {
                    0 => Growth::default(),
                    1 => Growth::compacted(bytes),
                    rows => Growth {
                        bytes: bytes + rows * ROW_BYTES,
                        compacted_bytes: 0,
                    },
                };
                self.open.insert(job, OpenJob { seq, completed });
                Found::Open(seq)
            }
        })
    }

    /// Writes the merged deltas. `at` is wall time and running time.
    pub(super) fn write(
        &mut self,
        transaction: &Transaction<'_>,
        folds: MergedDeltas<'_>,
        at: (UnixMillis, UnixMillis),
    ) -> rusqlite::Result<()> {
        let mut folds = folds.into_iter();
        folds.try_for_each(|(job, folded)| self.write_folded(transaction, job, &folded, at))
    }

    fn write_folded(
        &mut self,
        transaction: &Transaction<'_>,
        job: JobId,
        folded: &MergedDelta<'_>,
        at: (UnixMillis, UnixMillis),
    ) -> rusqlite::Result<()> {
        let is_readable = folded.is_readable();
        let mut row_bytes = 0;
        if is_readable && folded.rows.iter().any(|rows| !rows.is_empty()) {
            row_bytes = insert_rows(transaction, job, &folded.rows)?;
            arrivals::note(transaction, job, &folded.completed)?;
        }
        self.has_garbage |= !is_readable;
        if !folded.skipped.is_empty() {
            insert_skipped(transaction, job, folded.last.seq, &folded.skipped)?;
        }
        update_state(transaction, folded, at, is_readable, row_bytes)?;
        if let Some(open) = self.open.get_mut(&job) {
            open.seq = folded.last.seq;
        }
        if folded.last.end.is_some() {
            self.open.remove(&job);
            blob_refs::release(&mut Db(transaction), job, at.1)?;
            delete_completed(transaction, job)
        } else if folded.completed.is_empty() {
            Ok(())
        } else {
            let ranges = ranges::encode(&folded.completed);
            insert_completed(transaction, job, folded.last.seq, &ranges)?;
            self.compact_if_due(transaction, job, ranges.len() as u64)
        }
    }

    fn compact_if_due(
        &mut self,
        transaction: &Transaction<'_>,
        job: JobId,
        added_bytes: u64,
    ) -> rusqlite::Result<()> {
        let Some(open) = self.open.get_mut(&job) else {
            return Ok(());
        };
        if open.completed.add(added_bytes) {
            let all = shard_sets::completed(transaction, job)?.into_bytes();
            delete_completed(transaction, job)?;
            insert_completed(transaction, job, open.seq, &all)?;
            open.completed = Growth::compacted(all.len() as u64);
        }
        Ok(())
    }
}

fn update_state(
    transaction: &Transaction<'_>,
    folded: &MergedDelta<'_>,
    (now, running): (UnixMillis, UnixMillis),
    is_readable: bool,
    added_row_bytes: u64,
) -> rusqlite::Result<()> {
    let last = folded.last;
    let Written {
        outcome,
        result,
        error,
    } = Written::of(last.end.as_ref());
    let sql = "UPDATE job_states SET updated_ms = ?2, seq = ?3, high_water = ?4, \
               completed = completed + ?5, failed_shards = ?6, \
               reducer_state = coalesce(?7, reducer_state), outcome = ?8, result = ?9, error = ?10, \
               paused = ?11, sweep = (?12 AND EXISTS (SELECT 1 FROM job_rows r WHERE r.job = ?1)), \
               ended_ms = ?13, row_bytes = row_bytes + ?14 \
               WHERE job = ?1";
    transaction.prepare_cached(sql)?.execute(params![
        last.job.as_bytes(),
        now.0,
        last.seq,
        last.high_water,
        u64::try_from(folded.completed.len()).unwrap_or(u64::MAX),
        last.failed_shards,
        folded.reducer_state.map(encode_state),
        outcome,
        result,
        error,
        last.is_paused,
        !is_readable,
        last.end.as_ref().map(|_| running.0),
        added_row_bytes,
    ])?;
    if last.checked.is_some() || !last.incompatible.is_empty() || folded.has_reports() {
        Findings::update(&mut Db(transaction), last.job, |findings| {
            findings.checked = last.checked.as_deref().cloned();
            findings.incompatible.clone_from(&last.incompatible);
            findings.add_reports(folded);
        })?;
    }
    Ok(())
}

/// Inserts a job's result rows, and returns the bytes that they count against the quota.
fn insert_rows(
    transaction: &Transaction<'_>,
    job: JobId,
    rows: &[&[(ShardIndex, ShardResult)]],
) -> rusqlite::Result<u64> {
    let sql = "INSERT INTO job_rows (job, shard, result) VALUES (?1, ?2, ?3)";
    let mut statement = transaction.prepare_cached(sql)?;
    let mut bytes = 0;
    for (shard, result) in rows.iter().copied().flatten() {
        let record = encode_result(result);
        bytes += ROW_OVERHEAD_BYTES + record.len() as u64;
        statement.execute(params![job.as_bytes(), shard.0, record])?;
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn compaction_writes_each_byte_a_bounded_number_of_times() {
        // The percentage of bytes that survive a compaction.
        for kept_share in [0, 1, 10, 50, 90, 100] {
            let mut growth = Growth::default();
            let (mut added, mut rewritten) = (0, 0);
            for _ in 0..100_000 {
                added += 300 + ROW_BYTES;
                if growth.add(300) {
                    growth = Growth::compacted(growth.bytes * kept_share / 100);
                    rewritten += growth.bytes;
                }
            }
            assert!(
                rewritten <= 2 * added,
                "{kept_share} %: {rewritten} of {added}"
            );
            let bound = 2 * growth.compacted_bytes.max(MIN_COMPACTED_BYTES) + 1024;
            assert!(growth.bytes <= bound, "{kept_share} %: {}", growth.bytes);
        }
    }
}
