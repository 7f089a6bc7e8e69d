//! Node registration and fencing.
//!
//! Each server start inserts a row that serves as its fencing token. Every transaction first renews that row, and fails
//! if another node has retired it. So a node whose shards were taken over never writes again.

// A connection's locks would not do: they end with the connection, and the node could not know for how long it was
// gone.

use std::path::Path;

use shared::ids::Digest32;

use super::connection::{Columns, PgConnection};
use super::errors::{OpenError, PostgresError};
use crate::clock::Clock;
use crate::data_dir::DataDir;
use crate::nodes::NodeId;
use crate::sql::number;

/// The time without a heartbeat after which other nodes take over a node's shards. It is much longer than a commit
/// takes on a busy disk.
pub(super) const LEASE_SEC: f64 = 5.0;

/// The prefix of `application_name`. The node id follows, so that a dead node's connections can be terminated.
pub(super) const APPLICATION: &str = "cluster-server";

/// Returns the name of a node's connections. PostgreSQL truncates names after 63 bytes.
pub(super) fn application_name(node: NodeId) -> String {
    format!("{APPLICATION} {node}")
}

/// Attempts at registering. It locks rows that other nodes write too, so PostgreSQL may pick it as a deadlock's victim.
const ENTER_ATTEMPTS: u32 = 5;

/// Registers this node, and takes over the shards of the previous node on the same data directory, which has ended.
pub(super) fn enter(
    connection: &mut PgConnection,
    node: NodeId,
    directory: [u8; 16],
    clock: Clock,
    schema_version: i32,
) -> Result<(), PostgresError> {
    let mut attempts = 1;
    loop {
        match try_enter(connection, node, directory, clock, schema_version) {
            Err(error) if error.is_collision() && attempts < ENTER_ATTEMPTS => {
                connection.run("ROLLBACK")?
            }
            outcome => return outcome,
        }
        attempts += 1;
    }
}

fn try_enter(
    connection: &mut PgConnection,
    node: NodeId,
    directory: [u8; 16],
    clock: Clock,
    schema_version: i32,
) -> Result<(), PostgresError> {
    let (node, directory) = (node.0.as_slice(), directory.as_slice());
    let name = machine_name();
    connection.run("BEGIN")?;
    let sql = "INSERT INTO nodes (node, folder, name, started_ms, settings, schema_version) \
               VALUES ($1, $2, $3, $4, '[]', $5)";
    connection.execute(
        sql,
        &[
            &node,
            &directory,
            &name,
            &number(clock.wall().0),
            &schema_version,
        ],
    )?;
    // If a snapshot of the directory runs beside the original with the same id, the later start wins.
    let sql = "UPDATE nodes SET retired = true WHERE folder = $1 AND node <> $2 AND NOT retired \
               RETURNING node";
    let before = connection.all(sql, &[&directory, &node], |row| {
        Ok(row.try_get::<_, Vec<u8>>("node")?)
    })?;
    if let Some(before) = before.last() {
        let sql = "UPDATE job_parts SET node = $1, changed = pg_current_xact_id() WHERE node = $2";
        connection.execute(sql, &[&node, before])?;
    }
    // Rows of nodes that were retired long ago are no longer needed.
    let sql = "DELETE FROM nodes WHERE retired AND seen < clock_timestamp() - interval '1 day'";
    connection.execute(sql, &[])?;
    connection.run("COMMIT")
}

/// Renews the node's lease as the first statement of every transaction, and returns this transaction's number. Fails if
/// the node was retired, or if the database has fewer than `commits` of its commits: a promoted standby may have lost
/// some, which leaves the node's memory ahead of it for good.
pub(super) fn fence(
    connection: &mut PgConnection,
    node: NodeId,
    commits: i64,
) -> Result<i64, PostgresError> {
    let sql = "UPDATE nodes SET commits = commits + 1, seen = clock_timestamp(), since = CASE \
               WHEN seen < clock_timestamp() - make_interval(secs => $2) THEN clock_timestamp() ELSE since END \
               WHERE node = $1 AND NOT retired AND commits >= $3 RETURNING commits";
    let number = connection.first(sql, &[&node.0.as_slice(), &LEASE_SEC, &commits], |row| {
        row.value("commits")
    })?;
    number.ok_or(PostgresError::Taken)
}

/// Returns whether another node has a current lease.
pub(super) fn has_others(
    connection: &mut PgConnection,
    node: NodeId,
) -> Result<bool, PostgresError> {
    let sql = "SELECT 1 FROM nodes WHERE NOT retired AND node <> $1 \
               AND seen > clock_timestamp() - make_interval(secs => $2)";
    connection.has(sql, &[&node.0.as_slice(), &LEASE_SEC])
}

/// Retires this node and releases its shards, if other nodes are live. Otherwise the next start on its data directory
/// inherits them.
pub(super) fn leave(connection: &mut PgConnection, node: NodeId) -> Result<(), PostgresError> {
    if !has_others(connection, node)? {
        return Ok(());
    }
    let sql = "UPDATE nodes SET retired = true WHERE node = $1";
    connection.execute(sql, &[&node.0.as_slice()])?;
    release(connection, node).map(|_| ())
}

/// Frees the shards of a retired node, and returns the number of jobs affected.
pub(super) fn release(connection: &mut PgConnection, node: NodeId) -> Result<u64, PostgresError> {
    let key = node.0.as_slice();
    let sql = "UPDATE job_states s SET free = s.free + p.open, changed = pg_current_xact_id() FROM job_parts p \
               WHERE p.node = $1 AND p.job = s.job AND NOT isempty(p.open)";
    let jobs = connection.execute(sql, &[&key])?;
    let sql = "UPDATE job_parts SET open = '{}', changed = pg_current_xact_id() \
               WHERE node = $1 AND NOT isempty(open)";
    connection.execute(sql, &[&key])?;
    Ok(jobs)
}

/// Returns the id of a data directory.
pub(super) fn of_dir(directory: &Path) -> Result<[u8; 16], OpenError> {
    let directory = DataDir(directory);
    let (known, file) = directory
        .node()
        .map_err(|cause| directory.unusable(cause))?;
    let digest = Digest32::of(&[&known[..], &file.to_le_bytes()].concat());
    let mut short = [0; 16];
    short.copy_from_slice(&digest.as_bytes()[..16]);
    Ok(short)
}

fn machine_name() -> String {
    whoami::hostname().unwrap_or_default()
}
