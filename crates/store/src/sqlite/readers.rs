//! SQLite connection settings, and the pool's read-only connections.

use std::path::{Path, PathBuf};
use std::time::Duration;

use rusqlite::config::DbConfig;
use rusqlite::{Connection, OpenFlags};

use crate::error::StoreError;
use crate::pool::Connector;
use crate::sqlite::file_guard::FileGuard;

/// The size to which a larger write-ahead log is truncated after a checkpoint.
const MAX_LOG_BYTES: u32 = 16 * 1024 * 1024;
/// The time that a statement waits for another connection's lock.
pub(super) const BUSY_TIMEOUT: Duration = Duration::from_secs(2);
/// More than the store has. With the default of 16, the statements of one job evict each other.
const CACHED_STATEMENTS: usize = 512;

/// Connects to an existing database, with the settings for durability.
pub(super) fn connect(path: &Path) -> rusqlite::Result<Connection> {
    let flags = OpenFlags::SQLITE_OPEN_READ_WRITE | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let connection = Connection::open_with_flags(path, flags)?;
    connection.busy_timeout(BUSY_TIMEOUT)?;
    connection.set_prepared_statement_cache_capacity(CACHED_STATEMENTS);
    // Otherwise a statement is compiled again for each run if a parameter, such as a LIMIT, could affect its plan.
    connection.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_QPSG, true)?;
    connection.pragma_update(None, "journal_mode", "wal")?;
    connection.pragma_update(None, "synchronous", "full")?;
    // On macOS a plain fsync leaves the data in the drive's cache. Other systems ignore this.
    connection.pragma_update(None, "fullfsync", true)?;
    connection.pragma_update(None, "checkpoint_fullfsync", true)?;
    connection.pragma_update(None, "foreign_keys", true)?;
    connection.pragma_update(None, "journal_size_limit", MAX_LOG_BYTES)?;
    Ok(connection)
}

/// Opens the pool's read-only connections.
#[derive(Debug)]
pub(super) struct Readers {
    pub(super) path: PathBuf,
    pub(super) guard: FileGuard,
}

impl Connector for Readers {
    type Connection = Connection;
    type Error = rusqlite::Error;

    /// Opens a connection. Only new connections need the files in place; open ones keep reading after a move.
    fn open(&self) -> Result<Connection, StoreError> {
        self.guard.check_path().map_err(|file_error| {
            tracing::debug!("a query cannot begin: {file_error}");
            file_error.kind()
        })?;
        let open = || {
            let connection = connect(&self.path)?;
            connection.pragma_update(None, "query_only", true)?;
            Ok(connection)
        };
        open().map_err(|error| self.report(&error))
    }

    fn classify(&self, error: &rusqlite::Error) -> StoreError {
        self.guard.classify_error(error)
    }
}
