//! Application of merged scheduler deltas to a job's rows.

use range_set_blaze::RangeSetBlaze;
use shared::ids::JobId;
use shared::time::UnixMillis;

use super::connection::{Columns, PgConnection};
use super::errors::PostgresError;
use super::{parts, ranges, rows};
use crate::findings::Findings;
use crate::merged_deltas::{Found, MergedDelta};
use crate::nodes::NodeId;
use crate::ranges::between;
use crate::records::encode_state;
use crate::sql::number;

/// The effects of writing a job's deltas.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct Written {
    pub(super) has_ended: bool,
    /// The job has left rows that can never be read, for the sweeper to delete.
    pub(super) has_garbage: bool,
}

/// The result when another node has already ended the job.
const OVER: Written = Written {
    has_ended: true,
    has_garbage: false,
};

/// Looks up whether a job is open, and the last sequence number that this node stored for it.
pub(super) fn find(
    connection: &mut PgConnection,
    (job, node): (JobId, NodeId),
) -> Result<Found, PostgresError> {
    let sql = "SELECT s.seq AS last, p.seq AS own, outcome IS NULL AS open FROM job_states s \
               LEFT JOIN job_parts p ON p.job = s.job AND p.node = $2 WHERE s.job = $1";
    let (key, own) = (job.as_bytes().as_slice(), node.0.as_slice());
    let found = connection.first(sql, &[&key, &own], |row| {
        let last = row.count("last")?;
        let own: Option<i64> = row.value("own")?;
        Ok(match row.value("open")? {
            true => Found::Open(own.map_or(last, i64::unsigned_abs)),
            false => Found::Ended(last),
        })
    })?;
    Ok(found.unwrap_or(Found::Unknown))
}

/// Writes a job's merged deltas. `now` is wall time and running time.
pub(super) fn write(
    connection: &mut PgConnection,
    (job, node): (JobId, NodeId),
    folded: &MergedDelta<'_>,
    now: (UnixMillis, UnixMillis),
) -> Result<Written, PostgresError> {
    let last = folded.last;
    let is_alone = last.claim.is_none();
    let has_rows = folded.rows.iter().any(|rows| !rows.is_empty());
    let hit = last.claim.as_ref().and_then(|claim| claim.hit);
    let changes_job = is_alone
        || hit.is_some()
        || has_rows
        || !folded.skipped.is_empty()
        || folded.has_reports()
        || folded.asks.is_some()
        || folded.pause_request.is_some()
        || last.end.is_some();
    let mut free = RangeSetBlaze::new();
    if changes_job {
        match parts::lock(connection, job)? {
            Some(found) => free = found,
            // Another node has ended the job since `find`, so the deltas are discarded.
            None => return Ok(OVER),
        }
    }
    if is_alone {
        let taken = &free & &between(0, last.high_water);
        ensure_part(connection, (job, node), last.seq, now.0)?;
        if !taken.is_empty() {
            parts::take(connection, (job, node), &taken, 0)?;
        }
    }
    if folded.is_readable() {
        rows::add(connection, job, &folded.rows)?;
    }
    let Some(is_done) = update_part(connection, (job, node), folded, now.0)? else {
        return Ok(OVER);
    };
    if !folded.skipped.is_empty() || folded.pause_request.is_some() {
        let sql = "UPDATE job_states SET skipped = skipped + $2::text::int8multirange, \
                   paused = coalesce($3, paused), changed = pg_current_xact_id() WHERE job = $1";
        let skipped = ranges::to_text(&folded.skipped);
        let key = job.as_bytes().as_slice();
        connection.execute(sql, &[&key, &skipped, &folded.pause_request])?;
    }
    if folded.has_reports() {
        Findings::update(connection, job, |it| it.add_reports(folded))?;
    }
    if let Some((seq, claim)) = folded.asks.filter(|_| last.end.is_none()) {
        if claim.leaves {
            parts::leave(connection, (job, node), seq)?;
        } else {
            parts::claim(connection, (job, node), free, (seq, claim))?;
        }
    }
    if let Some(end) = &last.end {
        parts::end(connection, job, end, last.seq, now)?;
        return Ok(Written {
            has_ended: true,
            has_garbage: !folded.is_readable(),
        });
    }
    let may_be_complete = (is_done || hit.is_some()) && !is_alone;
    let is_open = may_be_complete && (changes_job || parts::lock(connection, job)?.is_some());
    Ok(Written {
        has_ended: is_open && parts::end_if_complete(connection, job, (last.seq, hit), now)?,
        has_garbage: false,
    })
}

/// Creates this node's part of a job, unless it exists.
fn ensure_part(
    connection: &mut PgConnection,
    (job, node): (JobId, NodeId),
    seq: u64,
    now: UnixMillis,
) -> Result<(), PostgresError> {
    let sql = "INSERT INTO job_parts (job, node, seq, updated_ms) VALUES ($1, $2, $3, $4) \
               ON CONFLICT (job, node) DO NOTHING";
    let (job, node) = (job.as_bytes().as_slice(), node.0.as_slice());
    connection.execute(sql, &[&job, &node, &number(seq), &number(now.0)])?;
    Ok(())
}

/// Records completed shards, all of which must be open on this node. Returns whether the node has no open shards left,
/// or `None` if the job has ended.
fn update_part(
    connection: &mut PgConnection,
    (job, node): (JobId, NodeId),
    folded: &MergedDelta<'_>,
    now: UnixMillis,
) -> Result<Option<bool>, PostgresError> {
    let last = folded.last;
    let sql = "UPDATE job_parts SET seq = $3, updated_ms = $4, open = open - $5::text::int8multirange, \
               completed = completed + $6, failed_shards = $7, reducer_state = coalesce($8, reducer_state), \
               checks = coalesce($9, checks), changed = pg_current_xact_id() \
               WHERE job = $1 AND node = $2 AND open @> $5::text::int8multirange RETURNING isempty(open) AS done";
    let completed = ranges::to_text(&folded.completed);
    // The errors and misses of all nodes are in the job's own row.
    let findings = Findings {
        checked: last.checked.as_deref().cloned(),
        incompatible: last.incompatible.clone(),
        ..Findings::default()
    };
    let checks = findings.encode().map(String::into_bytes);
    let state = folded.reducer_state.map(encode_state);
    let (key, own) = (job.as_bytes().as_slice(), node.0.as_slice());
    for is_first in [true, false] {
        let done = connection.first(
            sql,
            &[
                &key,
                &own,
                &number(last.seq),
                &number(now.0),
                &completed,
                &i64::try_from(folded.completed.len()).unwrap_or(i64::MAX),
                &number(last.failed_shards),
                &state,
                &checks,
            ],
            |row| row.value("done"),
        )?;
        match done {
            Some(done) => return Ok(Some(done)),
            None if parts::over(connection, job)?.is_some() => return Ok(None),
            None if is_first && folded.completed.is_empty() => {
                ensure_part(connection, (job, node), last.seq, now)?;
            }
            None => break,
        }
    }
    tracing::error!(job.id = %job, "this node completed shards that are not assigned to it");
    Err(PostgresError::Taken)
}
