//! Votes in transit from a node that has no device to confirm them to a node that has one.

use range_set_blaze::RangeSetBlaze;
use scheduler::ShardVotes;
use shared::ids::JobId;

use super::connection::{Columns, PgConnection};
use super::errors::PostgresError;
use crate::nodes::NodeId;
use crate::sql::number;

/// The time for which a node does not reclaim shards that it gave away for confirmation. Later it may have new devices.
const COOLDOWN_SEC: f64 = 5.0;
/// Once this many of a node's shards wait for confirmation elsewhere, it claims no further shards.
const MAX_WAITING: u128 = 1 << 16;

/// Stores the votes that a node gives away, and deletes those of its previous grant. It has received those, or it would
/// not claim again.
pub(super) fn give(
    connection: &mut PgConnection,
    (job, node): (JobId, NodeId),
    shard_votes: &ShardVotes,
) -> Result<(), PostgresError> {
    let (job, node) = (job.as_bytes().as_slice(), node.0.as_slice());
    let sql = "DELETE FROM job_ballots b USING job_parts p \
               WHERE b.job = $1 AND p.job = $1 AND p.node = $2 AND p.claimed @> b.shard";
    connection.execute(sql, &[&job, &node])?;
    if shard_votes.is_empty() {
        return Ok(());
    }
    let each = shard_votes
        .iter()
        .map(|(shard, vote_set)| (number(*shard), vote_set.as_slice()));
    let (shards, shard_votes): (Vec<i64>, Vec<&[u8]>) = each.unzip();
    let sql = "INSERT INTO job_ballots (job, node, shard, ballot) \
               SELECT $1::bytea, $2::bytea, * FROM unnest($3::bigint[], $4::bytea[]) ON CONFLICT (job, shard) \
               DO UPDATE SET node = excluded.node, ballot = excluded.ballot, given = excluded.given";
    connection.execute(sql, &[&job, &node, &shards, &shard_votes])?;
    Ok(())
}

/// Returns the `free` shards that a node may claim: not those that it has just given away.
pub(super) fn without_own(
    connection: &mut PgConnection,
    (job, node): (JobId, NodeId),
    free: RangeSetBlaze<u64>,
) -> Result<RangeSetBlaze<u64>, PostgresError> {
    let sql = "SELECT coalesce(range_agg(int8range(shard, shard + 1)), '{}')::text AS own FROM job_ballots \
               WHERE job = $1 AND node = $2 AND given > clock_timestamp() - make_interval(secs => $3)";
    let (job, node) = (job.as_bytes().as_slice(), node.0.as_slice());
    let own = connection.first(sql, &[&job, &node, &COOLDOWN_SEC], |row| row.set("own"))?;
    let own = own.unwrap_or_default() & &free;
    Ok(match own.len() < MAX_WAITING {
        true => free - own,
        false => RangeSetBlaze::new(),
    })
}

/// Returns the votes on the shards that a node was last granted.
pub(super) fn granted(
    connection: &mut PgConnection,
    (job, node): (JobId, NodeId),
) -> Result<ShardVotes, PostgresError> {
    let sql = "SELECT shard, ballot FROM job_ballots b JOIN job_parts p USING (job) \
               WHERE job = $1 AND p.node = $2 AND p.claimed @> b.shard ORDER BY shard";
    let (job, node) = (job.as_bytes().as_slice(), node.0.as_slice());
    connection.all(sql, &[&job, &node], |row| {
        Ok((row.count("shard")?, row.value("ballot")?))
    })
}

/// Deletes the votes of a job that has ended.
pub(super) fn forget(connection: &mut PgConnection, job: JobId) -> Result<(), PostgresError> {
    connection.execute(
        "DELETE FROM job_ballots WHERE job = $1",
        &[&job.as_bytes().as_slice()],
    )?;
    Ok(())
}
