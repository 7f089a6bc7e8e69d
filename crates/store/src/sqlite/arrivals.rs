//! The arrival order of a job's results: one row per commit, with the positions of its shards.
//!
//! A row without ranges stands for all results that no other row covers, in shard order. These predate the table, or
//! were kept when the failed shards were retried.

use range_set_blaze::RangeSetBlaze;
use rusqlite::{Connection, OptionalExtension, Row, Transaction, params};
use shared::ids::{JobId, ShardIndex};

use super::sql::Db;
use super::usage::ROW_OVERHEAD_BYTES;
use crate::error::{Corrupt, corrupt};
use crate::jobs::Arrival;
use crate::outcomes::REMOVED;
use crate::ranges;
use crate::ranges::Union;
use crate::records::decode_result;
use crate::sql::{Sql, SqlResult};
use crate::tables::receipts;

/// A page ends with the row that reaches this size.
pub(super) const PAGE_BYTES: usize = 256 * 1024;

/// Assigns the next arrival positions to the results of `shards`.
pub(super) fn note(
    transaction: &Transaction<'_>,
    job: JobId,
    shards: &RangeSetBlaze<u64>,
) -> rusqlite::Result<()> {
    // A migration from PostgreSQL marks the next position with an empty row.
    let sql =
        "INSERT OR REPLACE INTO job_arrivals (job, first, count, ranges) VALUES (?1, ?2, ?3, ?4)";
    transaction.prepare_cached(sql)?.execute(params![
        job.as_bytes(),
        next_position(transaction, job)?,
        u64::try_from(shards.len()).unwrap_or(u64::MAX),
        ranges::encode(shards)
    ])?;
    Ok(())
}

/// Prepares for a retry of failed shards. The remaining results fall back to shard order, but all earlier positions
/// stay taken, so a client that has read them continues with the retried ones.
pub(super) fn reset_order(transaction: &Transaction<'_>, job: JobId) -> rusqlite::Result<()> {
    let count = next_position(transaction, job)? - 1;
    transaction
        .prepare_cached("DELETE FROM job_arrivals WHERE job = ?1")?
        .execute((job.as_bytes(),))?;
    if count > 0 {
        let sql = "INSERT INTO job_arrivals (job, first, count) VALUES (?1, 1, ?2)";
        transaction
            .prepare_cached(sql)?
            .execute(params![job.as_bytes(), count])?;
    }
    Ok(())
}

/// Implements [`DeleteRows`](crate::tables::DeleteRows). Acknowledged jobs are never retried, so all their rows have
/// ranges.
pub(super) fn delete_through(
    db: &mut dyn Sql,
    job: JobId,
    seq: u64,
) -> SqlResult<(u64, Vec<(u64, u64)>)> {
    let id = job.as_bytes();
    let sql = "SELECT first + count - 1 AS last FROM job_arrivals WHERE job = $1 ORDER BY first DESC LIMIT 1";
    let arrived = db.first(sql, &[id], |row| row.get("last"))?.unwrap_or(0);
    let seq = seq.min(arrived);
    let sql = "SELECT first, ranges FROM job_arrivals WHERE job = $1 AND first <= $2";
    let groups: Vec<(u64, Vec<u8>)> = db.all(sql, &[id, &seq], |row| {
        Ok((row.get("first")?, row.get("ranges")?))
    })?;
    let mut deleted = Vec::new();
    for (first, ranges) in groups {
        let sql =
            "DELETE FROM job_rows WHERE job = $1 AND shard = $2 RETURNING length(result) AS bytes";
        for (_, shard) in (first..=seq).zip(decode_ranges(&ranges)?) {
            let bytes = db.first(sql, &[id, &shard], |row| row.get::<u64>("bytes"))?;
            deleted.extend(bytes.map(|bytes| (shard, bytes)));
        }
    }
    let bytes = deleted.iter().map(|(_, bytes)| ROW_OVERHEAD_BYTES + bytes);
    let sql = "UPDATE job_states SET row_bytes = row_bytes - $2 WHERE job = $1";
    db.execute(sql, &[id, &bytes.sum::<u64>()])?;
    // The last row stays, because it gives the next position.
    let sql = "DELETE FROM job_arrivals WHERE job = $1 AND first <= $2 AND first + count - 1 <= $2 \
               AND first + count - 1 < $3";
    db.execute(sql, &[id, &seq, &arrived])?;
    Ok((arrived, deleted))
}

fn decode_ranges(bytes: &[u8]) -> Result<RangeSetBlaze<u64>, Corrupt> {
    let mut set = Union::default();
    let added = set.add(bytes);
    added.map_err(|_| corrupt("ranges cannot be decoded"))?;
    Ok(set.into_set())
}

pub(super) fn next_position(connection: &Connection, job: JobId) -> rusqlite::Result<u64> {
    let sql = "SELECT first + count FROM job_arrivals WHERE job = ?1 ORDER BY first DESC LIMIT 1";
    let next = connection
        .prepare_cached(sql)?
        .query_row((job.as_bytes(),), |row| row.get(0));
    Ok(next.optional()?.unwrap_or(1))
}

/// The results of one commit.
struct Group {
    /// The position of the first result, counted from 1.
    first: u64,
    count: u64,
    shards: Option<RangeSetBlaze<u64>>,
}

/// Returns the group that contains `position`, or else the next group.
fn group_at(connection: &Connection, job: JobId, position: u64) -> rusqlite::Result<Option<Group>> {
    let sql = "SELECT first, count, ranges FROM job_arrivals WHERE job = ?1 AND first <= ?2 \
               ORDER BY first DESC LIMIT 1";
    let found = connection
        .prepare_cached(sql)?
        .query_row(params![job.as_bytes(), position], group)
        .optional()?;
    if let Some(group) = found.filter(|group| group.first + group.count > position) {
        return Ok(Some(group));
    }
    let sql = "SELECT first, count, ranges FROM job_arrivals WHERE job = ?1 AND first > ?2 \
               ORDER BY first LIMIT 1";
    connection
        .prepare_cached(sql)?
        .query_row(params![job.as_bytes(), position], group)
        .optional()
}

fn group(row: &Row<'_>) -> rusqlite::Result<Group> {
    let ranges = row.get_ref("ranges")?.as_blob_or_null()?;
    Ok(Group {
        first: row.get("first")?,
        count: row.get("count")?,
        shards: ranges.map(decode_ranges).transpose()?,
    })
}

/// Returns a page of results in arrival order, starting after position `after`, or `None` if the job was deleted.
pub(super) fn page(
    connection: &Connection,
    job: JobId,
    after: u64,
) -> rusqlite::Result<Option<Vec<Arrival>>> {
    let mut page = Page {
        connection,
        job,
        arrivals: Vec::new(),
        bytes: 0,
    };
    let deleted = receipts::deleted_through(&mut Db(connection), job)?;
    let mut next = after.max(deleted).saturating_add(1);
    while !page.is_full()
        && let Some(group) = group_at(connection, job, next)?
    {
        let skipped = next.saturating_sub(group.first);
        match &group.shards {
            Some(shards) => page.add_ranges(shards, group.first, skipped)?,
            None => page.add_others(group.first, skipped)?,
        }
        next = group.first + group.count;
    }
    Ok(is_known(connection, job)?.then_some(page.arrivals))
}

struct Page<'c> {
    connection: &'c Connection,
    job: JobId,
    arrivals: Vec<Arrival>,
    bytes: usize,
}

impl Page<'_> {
    const fn is_full(&self) -> bool {
        self.bytes >= PAGE_BYTES
    }

    /// Adds the results of `shards`, except the first `skipped`.
    fn add_ranges(
        &mut self,
        shards: &RangeSetBlaze<u64>,
        first: u64,
        mut skipped: u64,
    ) -> rusqlite::Result<()> {
        let mut position = first;
        for range in shards.ranges() {
            let length = range.end() - range.start() + 1;
            let passed = skipped.min(length);
            skipped -= passed;
            if passed < length && !self.is_full() {
                self.add(
                    range.start() + passed,
                    *range.end(),
                    position + passed,
                    0,
                    |_| true,
                )?;
            }
            position += length;
        }
        Ok(())
    }

    /// Adds the results that belong to no other group, except the first `skipped`.
    fn add_others(&mut self, first: u64, skipped: u64) -> rusqlite::Result<()> {
        let sql = "SELECT ranges FROM job_arrivals WHERE job = ?1 AND ranges IS NOT NULL";
        let mut statement = self.connection.prepare_cached(sql)?;
        let mut rows = statement.query((self.job.as_bytes(),))?;
        let mut others = Union::default();
        while let Some(row) = rows.next()? {
            let added = others.add(row.get_ref(0)?.as_blob()?);
            added.map_err(|_| corrupt("ranges cannot be decoded"))?;
        }
        let others = others.into_set();
        let last = i64::MAX as u64;
        self.add(0, last, first, skipped, |shard| !others.contains(shard))
    }

    /// Adds the results of the `wanted` shards in `start..=end`, except the first `skipped`. The first wanted one,
    /// skipped or not, is at `position`.
    fn add(
        &mut self,
        start: u64,
        end: u64,
        mut position: u64,
        mut skipped: u64,
        wanted: impl Fn(u64) -> bool,
    ) -> rusqlite::Result<()> {
        let sql = "SELECT shard, result FROM job_rows WHERE job = ?1 AND shard BETWEEN ?2 AND ?3 \
                   ORDER BY shard";
        let mut statement = self.connection.prepare_cached(sql)?;
        let mut rows = statement.query(params![self.job.as_bytes(), start, end])?;
        while !self.is_full()
            && let Some(row) = rows.next()?
        {
            let shard = row.get(0)?;
            if !wanted(shard) {
                continue;
            }
            if skipped > 0 {
                skipped -= 1;
            } else {
                let encoded = row.get_ref(1)?.as_blob()?;
                self.bytes += encoded.len();
                self.arrivals.push(Arrival {
                    position,
                    shard: ShardIndex(shard),
                    result: decode_result(encoded)?,
                });
            }
            position += 1;
        }
        Ok(())
    }
}

pub(super) fn is_known(connection: &Connection, job: JobId) -> rusqlite::Result<bool> {
    connection
        .prepare_cached("SELECT 1 FROM job_states WHERE job = ?1 AND outcome IS NOT ?2")?
        .exists(params![job.as_bytes(), REMOVED])
}
