//! The command `cluster-server drain`. It sets a flag in the row of the data directory's node, then waits until that
//! node has handed over its workers and shards and exited.

use std::fmt;
use std::path::Path;
use std::thread::sleep;
use std::time::Duration;

use super::connect::Database;
use super::connection::PgConnection;
use super::errors::{OpenError, PostgresError};
use super::node::{APPLICATION, LEASE_SEC, of_dir};

const POLL_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Debug, thiserror::Error)]
pub enum DrainError {
    #[error(
        "no server runs on this data directory with the database of DATABASE_URL; set DATA_DIR (--data-dir) to that of the server"
    )]
    Nobody,
    #[error(
        "no other server shares the database to take over the workers; start one first, or just stop this one, which loses nothing"
    )]
    Alone,
    #[error(transparent)]
    Database(#[from] OpenError),
}

impl From<PostgresError> for DrainError {
    fn from(error: PostgresError) -> Self {
        Self::Database(error.into())
    }
}

/// The message for the operator after a node has handed over its work and exited.
#[derive(Debug)]
pub struct Drained;

impl fmt::Display for Drained {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            f,
            "Drained: the server has ended, and its devices were sent on. Behind a proxy they go to the others."
        )
    }
}

/// Drains the node that runs on `data_dir`, and returns once it has exited.
pub fn drain(data_dir: &Path, url: &str) -> Result<Drained, DrainError> {
    let directory = of_dir(data_dir)?;
    let mut connection = Database::new(url, APPLICATION)?.connect_checked()?;
    if !is_there(&mut connection, "folder = $1", &directory)? {
        return Err(DrainError::Nobody);
    }
    if !is_there(&mut connection, "folder <> $1 AND NOT draining", &directory)? {
        return Err(DrainError::Alone);
    }
    let sql = "UPDATE nodes SET draining = true WHERE folder = $1 AND NOT retired";
    connection.execute(sql, &[&directory.as_slice()])?;
    while is_there(&mut connection, "folder = $1 AND draining", &directory)? {
        sleep(POLL_INTERVAL);
    }
    Ok(Drained)
}

/// Returns whether a node that matches the SQL condition `what` has a current lease.
fn is_there(
    connection: &mut PgConnection,
    what: &str,
    directory: &[u8; 16],
) -> Result<bool, PostgresError> {
    let sql = format!(
        "SELECT 1 FROM nodes WHERE {what} AND NOT retired \
         AND seen > clock_timestamp() - make_interval(secs => $2)"
    );
    connection.has(&sql, &[&directory.as_slice(), &LEASE_SEC])
}
