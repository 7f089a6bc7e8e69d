//! Each node's part of an unfinished job: claiming shards, releasing them, and ending the job.
//!
//! A shard is free, open on one node, or completed. Only that node can complete it, and only once, because the commit
//! that counts the shard also removes it from the open set. Lock order: the job's row, then its parts.

use range_set_blaze::RangeSetBlaze;
use scheduler::{Claim, Ending, Granted, JobEnd, RemoteState};
use shared::browser::Incompatibility;
use shared::ids::JobId;
use shared::job::JobSpec;
use shared::reduce::{ReduceError, Reducer, ReducerState};
use shared::time::UnixMillis;
use tokio_postgres::Row;

use super::connection::{Columns, PgConnection};
use super::errors::PostgresError;
use super::node::LEASE_SEC;
use super::{ranges, shard_votes};
use crate::error::corrupt;
use crate::findings::Findings;
use crate::nodes::{NodeId, SharedJobEnd};
use crate::outcomes;
use crate::outcomes::Written;
use crate::records::{decode_spec, decode_state, encode_state};
use crate::sql::number;
use crate::tables::blob_refs;

/// A claim gets at least 1/`FINEST` of the shards it asks for, if that many are free, because each claim costs a
/// commit.
const FINEST: u64 = 8;

/// The shards of job `$1` that are reserved for nodes other than `$2`, because workers that hold them have moved there.
const RESERVED: &str = "(SELECT coalesce(range_agg(r), '{}') FROM job_parts o, unnest(o.wanted) r \
                        WHERE o.job = $1 AND o.node <> $2 AND o.wanted_until > clock_timestamp())";

/// One node's part of a job. The job's own row is read as a part without open shards.
#[derive(Debug, Default)]
pub(super) struct Part {
    pub(super) node: Option<NodeId>,
    pub(super) seq: u64,
    pub(super) open: RangeSetBlaze<u64>,
    /// Shards that are open on other nodes, but held by this node's workers.
    pub(super) wanted: RangeSetBlaze<u64>,
    pub(super) completed: u64,
    pub(super) failed: u64,
    pub(super) state: Option<ReducerState>,
    pub(super) findings: Findings,
}

pub(super) fn of_job(
    connection: &mut PgConnection,
    job: JobId,
) -> Result<Vec<Part>, PostgresError> {
    let sql = "SELECT node, seq, open::text AS open, completed, failed_shards, reducer_state, checks, \
               CASE WHEN wanted_until > clock_timestamp() THEN wanted::text ELSE '{}' END AS wanted \
               FROM job_parts WHERE job = $1 ORDER BY node";
    connection.all(sql, &[&job.as_bytes().as_slice()], |row| {
        Ok(Part {
            node: Some(NodeId(row.id("node")?)),
            open: row.set("open")?,
            wanted: row.set("wanted")?,
            ..done(row)?
        })
    })
}

/// Reads a row's progress: its counts, reducer state and checks.
pub(super) fn done(row: &Row) -> Result<Part, PostgresError> {
    let state: Option<&[u8]> = row.try_get("reducer_state")?;
    let checks: Option<&[u8]> = row.try_get("checks")?;
    Ok(Part {
        seq: row.count("seq")?,
        completed: row.count("completed")?,
        failed: row.count("failed_shards")?,
        state: state.map(decode_state).transpose()?,
        findings: Findings::decode(checks).map_err(corrupt)?,
        ..Part::default()
    })
}

/// Adds up several parts. Merging their reducer states needs the job's `reducer`.
pub(super) fn sum<'p>(
    parts: impl IntoIterator<Item = &'p Part>,
    reducer: Option<&Reducer>,
) -> Result<Part, ReduceError> {
    let mut sum = Part::default();
    for part in parts {
        sum.seq = sum.seq.max(part.seq);
        sum.open |= &part.open;
        sum.completed += part.completed;
        sum.failed += part.failed;
        match (&mut sum.state, &part.state, reducer) {
            (Some(sum), Some(own), Some(reducer)) => reducer.merge(sum, own)?,
            (none @ None, Some(own), _) => *none = Some(own.clone()),
            (_, Some(_) | None, _) => {}
        }
        sum.findings.add_errors(&part.findings.errors);
        // Only the job's own row has these.
        if part.node.is_none() {
            sum.findings.record.clone_from(&part.findings.record);
            sum.findings.failure.clone_from(&part.findings.failure);
        }
        Incompatibility::merge(&mut sum.findings.incompatible, &part.findings.incompatible);
        match (&mut sum.findings.checked, &part.findings.checked) {
            (Some(sum), Some(own)) => sum.merge(own.clone()),
            (none @ None, own) => none.clone_from(own),
            (Some(_), None) => {}
        }
    }
    Ok(sum)
}

/// Sums the `parts` of other nodes into a job's remote progress. `free` counts the shards that no node has.
pub(super) fn elsewhere<'p>(
    parts: impl IntoIterator<Item = &'p Part>,
    reducer: Option<&Reducer>,
    free: u64,
) -> RemoteState {
    // If the merged state exceeds a limit, `end` fails the job later.
    let sum = sum(parts, reducer).unwrap_or_default();
    RemoteState {
        has_servers: false,
        workers: 0,
        slots: 0,
        checked: sum.findings.checked,
        incompatible: sum.findings.incompatible,
        wanted: RangeSetBlaze::new(),
        free,
        open: u64::try_from(sum.open.len()).unwrap_or(u64::MAX),
        completed: sum.completed,
        failed: sum.failed,
        reducer_state: sum.state.unwrap_or_default(),
        is_paused: false,
    }
}

/// Locks a job's row and returns its free shards, or `None` if the job has ended.
pub(super) fn lock(
    connection: &mut PgConnection,
    job: JobId,
) -> Result<Option<RangeSetBlaze<u64>>, PostgresError> {
    let sql =
        "SELECT free::text AS free FROM job_states WHERE job = $1 AND outcome IS NULL FOR UPDATE";
    connection.first(sql, &[&job.as_bytes().as_slice()], |row| row.set("free"))
}

/// Assigns `shards` to a node in response to its delta `seq`. The job must be locked.
pub(super) fn take(
    connection: &mut PgConnection,
    (job, node): (JobId, NodeId),
    shards: &RangeSetBlaze<u64>,
    seq: u64,
) -> Result<(), PostgresError> {
    let (job, node, text) = (
        job.as_bytes().as_slice(),
        node.0.as_slice(),
        ranges::to_text(shards),
    );
    if !shards.is_empty() {
        let sql = "UPDATE job_states SET free = free - $2::text::int8multirange, \
                   changed = pg_current_xact_id() WHERE job = $1";
        connection.execute(sql, &[&job, &text])?;
    }
    let sql = "UPDATE job_parts SET open = open + $3::text::int8multirange, claim = $4, \
               claimed = $3::text::int8multirange, changed = pg_current_xact_id() WHERE job = $1 AND node = $2";
    connection.execute(sql, &[&job, &node, &text, &number(seq)])?;
    Ok(())
}

/// Applies the claim in a node's delta `seq`. The job must be locked, and `free` must be its free shards.
pub(super) fn claim(
    connection: &mut PgConnection,
    (job, node): (JobId, NodeId),
    mut free: RangeSetBlaze<u64>,
    (seq, claim): (u64, &Claim),
) -> Result<(), PostgresError> {
    let (key, own) = (job.as_bytes().as_slice(), node.0.as_slice());
    if !claim.gives.is_empty() {
        let sql = "WITH given AS (UPDATE job_parts SET open = open - $3::text::int8multirange \
                   WHERE job = $1 AND node = $2 AND open @> $3::text::int8multirange RETURNING job) \
                   UPDATE job_states SET free = free + $3::text::int8multirange, changed = pg_current_xact_id() \
                   WHERE job IN (SELECT job FROM given)";
        if connection.execute(sql, &[&key, &own, &ranges::to_text(&claim.gives)])? == 0 {
            return Err(PostgresError::Taken);
        }
        free |= &claim.gives;
    }
    if !claim.held.is_empty() {
        let sql = "UPDATE job_parts SET wanted_until = clock_timestamp() + make_interval(secs => $4), \
                   wanted = $3::text::int8multirange * (SELECT coalesce(range_agg(r), '{}') \
                   FROM job_parts o, unnest(o.open) r WHERE o.job = $1 AND o.node <> $2) WHERE job = $1 AND node = $2";
        connection.execute(
            sql,
            &[&key, &own, &ranges::to_text(&claim.held), &LEASE_SEC],
        )?;
    }
    shard_votes::give(connection, (job, node), &claim.shard_votes)?;
    let held = &free & &claim.held;
    let free = shard_votes::without_own(connection, (job, node), free - &held)?;
    let any = share(connection, (job, node), free, claim.wanted)?;
    take(connection, (job, node), &(held | any), seq)
}

/// Picks the lowest free shards, leaving enough for the other nodes so that all finish at about the same time.
fn share(
    connection: &mut PgConnection,
    (job, node): (JobId, NodeId),
    free: RangeSetBlaze<u64>,
    wanted: u64,
) -> Result<RangeSetBlaze<u64>, PostgresError> {
    let sql = format!(
        "SELECT count(*) AS nodes, {RESERVED}::text AS reserved FROM nodes WHERE NOT retired \
         AND seen > clock_timestamp() - make_interval(secs => $3)"
    );
    let (job, node) = (job.as_bytes().as_slice(), node.0.as_slice());
    let found = connection.first(&sql, &[&job, &node, &LEASE_SEC], |row| {
        Ok((row.count("nodes")?, row.set("reserved")?))
    })?;
    let (nodes, reserved) = found.unwrap_or_default();
    let free = free - reserved;
    let left = u64::try_from(free.len()).unwrap_or(u64::MAX);
    let most = match nodes {
        0 | 1 => left,
        nodes => left.div_ceil(2 * nodes).max(wanted.div_ceil(FINEST)),
    };
    Ok(first(&free, wanted.min(most)))
}

/// Returns the lowest `most` elements of a set.
fn first(set: &RangeSetBlaze<u64>, most: u64) -> RangeSetBlaze<u64> {
    let mut left = most;
    let ranges = set.ranges().map_while(|range| {
        let (start, end) = range.into_inner();
        let taken = left.min(end - start + 1);
        left -= taken;
        (taken > 0).then(|| start..=start + taken - 1)
    });
    ranges.collect()
}

/// Releases all of a node's open shards. The job must be locked.
pub(super) fn leave(
    connection: &mut PgConnection,
    (job, node): (JobId, NodeId),
    seq: u64,
) -> Result<(), PostgresError> {
    let (job, node) = (job.as_bytes().as_slice(), node.0.as_slice());
    let sql = "UPDATE job_states s SET free = s.free + p.open, changed = pg_current_xact_id() \
               FROM job_parts p WHERE s.job = $1 AND p.job = $1 AND p.node = $2";
    connection.execute(sql, &[&job, &node])?;
    let sql = "UPDATE job_parts SET open = '{}', wanted = '{}', claim = $3, claimed = '{}', \
               changed = pg_current_xact_id() WHERE job = $1 AND node = $2";
    connection.execute(sql, &[&job, &node, &number(seq)])?;
    Ok(())
}

/// Returns the shards granted to a node's delta `seq`, or `None` if that was not its latest claim.
pub(super) fn granted(
    connection: &mut PgConnection,
    (job, node): (JobId, NodeId),
    seq: u64,
) -> Result<Option<Granted>, PostgresError> {
    let sql = format!(
        "SELECT claimed::text AS claimed, wanted::text AS wanted, (free - {RESERVED})::text AS free \
         FROM job_parts JOIN job_states USING (job) WHERE job = $1 AND node = $2 AND claim = $3"
    );
    let values = (job.as_bytes().as_slice(), node.0.as_slice());
    let found = connection.first(&sql, &[&values.0, &values.1, &number(seq)], |row| {
        Ok((row.set("claimed")?, row.set("free")?, row.set("wanted")?))
    })?;
    let Some((shards, free, pending)) = found else {
        return Ok(None);
    };
    let free = shard_votes::without_own(connection, (job, node), free)?;
    Ok(Some(Granted {
        shards,
        free: u64::try_from(free.len()).unwrap_or(u64::MAX),
        pending,
        shard_votes: shard_votes::granted(connection, (job, node))?,
    }))
}

/// Returns how a job ended, or `None` while it is open. A deleted job is reported as cancelled.
pub(super) fn over(
    connection: &mut PgConnection,
    job: JobId,
) -> Result<Option<SharedJobEnd>, PostgresError> {
    let sql = "SELECT outcome, completed, failed_shards FROM job_states WHERE job = $1";
    let found = connection.first(sql, &[&job.as_bytes().as_slice()], |row| {
        let outcome: Option<i16> = row.value("outcome")?;
        Ok((
            outcome,
            row.count("completed")?,
            row.count("failed_shards")?,
        ))
    })?;
    let Some((outcome, completed, failed)) = found else {
        return Ok(Some(SharedJobEnd {
            ending: Ending::Cancelled,
            completed: 0,
            failed: 0,
        }));
    };
    Ok(outcome.map(|outcome| SharedJobEnd {
        ending: outcomes::ending(outcome).unwrap_or(Ending::Cancelled),
        completed,
        failed,
    }))
}

/// Ends a locked job if all its shards are completed, or all before a search's `hit`, and returns whether it did.
pub(super) fn end_if_complete(
    connection: &mut PgConnection,
    job: JobId,
    (seq, hit): (u64, Option<u64>),
    now: (UnixMillis, UnixMillis),
) -> Result<bool, PostgresError> {
    // A separate statement, so that it sees what was committed during the wait for the lock.
    let sql = "SELECT 1 FROM job_states s WHERE job = $1 AND NOT free && int8range(0, $2) \
               AND NOT EXISTS (SELECT 1 FROM job_parts p WHERE p.job = s.job AND p.open && int8range(0, $2))";
    let is_complete = connection.has(sql, &[&job.as_bytes().as_slice(), &hit.map(number)])?;
    if is_complete {
        end(connection, job, &JobEnd::Reduced, seq, now)?;
    }
    Ok(is_complete)
}

/// Ends a locked job with the merged progress of all nodes. `seq` is that of the delta that ends it.
pub(super) fn end(
    connection: &mut PgConnection,
    job: JobId,
    end: &JobEnd,
    seq: u64,
    (now, running): (UnixMillis, UnixMillis),
) -> Result<(), PostgresError> {
    let key = job.as_bytes().as_slice();
    let mut parts = of_job(connection, job)?;
    let sql = "SELECT seq, completed, failed_shards, reducer_state, checks FROM job_states WHERE job = $1";
    parts.extend(connection.first(sql, &[&key], done)?);
    let has_states = parts.iter().filter(|part| part.state.is_some()).count() > 1;
    let spec = match has_states || parts.iter().any(|part| part.failed > 0) {
        true => connection.first("SELECT spec FROM jobs WHERE id = $1", &[&key], |row| {
            Ok(decode_spec(row.try_get("spec")?)?)
        })?,
        false => None,
    };
    let reducer = spec.as_ref().and_then(JobSpec::reducer);
    let too_much;
    let (whole, end) = match sum(&parts, reducer) {
        Ok(whole) => (whole, end),
        Err(error) => {
            too_much = JobEnd::Failed(format!("reducer_error:{error}"));
            (counts_only(&parts), &too_much)
        }
    };
    // The nodes can finish a job before they learn of each other's failures.
    let hit = reducer
        .zip(whole.state.as_ref())
        .and_then(|(it, state)| it.hit(state));
    let finished = spec
        .as_ref()
        .filter(|_| *end == JobEnd::Reduced && hit.is_none());
    let at_limit =
        finished.and_then(|it| JobEnd::at_failure_limit(it.policy(), whole.failed, String::new));
    let end = at_limit.as_ref().unwrap_or(end);
    let is_readable = !matches!(end, JobEnd::Failed(_));
    let checks = whole.findings.encode().map(String::into_bytes);
    let Written {
        outcome,
        result,
        error,
    } = Written::of(Some(end));
    let sql = "UPDATE job_states SET updated_ms = $2, seq = $3, free = '{}', completed = $4, failed_shards = $5, \
               reducer_state = $6, checks = $7, outcome = $8, result = $9, error = $10, ended_ms = $11, \
               sweep = ($12 AND EXISTS (SELECT 1 FROM job_rows r WHERE r.job = $1)), \
               changed = pg_current_xact_id() WHERE job = $1";
    connection.execute(
        sql,
        &[
            &key,
            &number(now.0),
            &number(seq),
            &number(whole.completed),
            &number(whole.failed),
            &whole.state.as_ref().map(encode_state),
            &checks,
            &outcome,
            &result,
            &error.map(str::as_bytes),
            &number(running.0),
            &!is_readable,
        ],
    )?;
    connection.execute("DELETE FROM job_parts WHERE job = $1", &[&key])?;
    shard_votes::forget(connection, job)?;
    Ok(blob_refs::release(connection, job, running)?)
}

fn counts_only(parts: &[Part]) -> Part {
    Part {
        completed: parts.iter().map(|part| part.completed).sum(),
        failed: parts.iter().map(|part| part.failed).sum(),
        ..Part::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_takes_lowest_shards_across_gaps() {
        let set: RangeSetBlaze<u64> = [0..=2, 5..=5, 10..=20].into_iter().collect();
        for (most, taken) in [
            (0, vec![]),
            (2, vec![0..=1]),
            (3, vec![0..=2]),
            (5, vec![0..=2, 5..=5, 10..=10]),
            (99, vec![0..=2, 5..=5, 10..=20]),
        ] {
            assert_eq!(first(&set, most), taken.into_iter().collect(), "{most}");
        }
    }
}
