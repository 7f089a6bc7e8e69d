//! Connections, and queries that run on their own.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rusqlite::{Connection, OpenFlags};
use tokio::sync::Semaphore;

use super::anchor::Anchor;
use crate::error::{StoreError, StoreFuture};

/// Queries that run at the same time.
const MAX_READERS: usize = 4;
/// Bytes that the write-ahead log keeps on the disk after it was large.
const MAX_LOG_BYTES: u32 = 64 * 1024 * 1024;
/// How long a statement waits for another program that holds the database.
pub(super) const BUSY_TIMEOUT: Duration = Duration::from_secs(2);

/// A connection to a database that is there.
pub(super) fn connect(path: &Path) -> rusqlite::Result<Connection> {
    let flags = OpenFlags::SQLITE_OPEN_READ_WRITE | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let connection = Connection::open_with_flags(path, flags)?;
    connection.busy_timeout(BUSY_TIMEOUT)?;
    connection.pragma_update(None, "journal_mode", "wal")?;
    connection.pragma_update(None, "synchronous", "full")?;
    // macOS keeps what was synchronised in the disk's own memory unless it is asked for more. Elsewhere it means nothing.
    connection.pragma_update(None, "fullfsync", true)?;
    connection.pragma_update(None, "checkpoint_fullfsync", true)?;
    connection.pragma_update(None, "foreign_keys", true)?;
    connection.pragma_update(None, "journal_size_limit", MAX_LOG_BYTES)?;
    Ok(connection)
}

/// Connections that only read.
#[derive(Debug, Clone)]
pub(super) struct Readers {
    path: Arc<PathBuf>,
    idle: Arc<Mutex<Vec<Connection>>>,
    /// Comes after the connections: it has the database open, too, and their locks end with it.
    anchor: Anchor,
    permits: Arc<Semaphore>,
}

impl Readers {
    pub(super) fn new(path: PathBuf, anchor: Anchor) -> Self {
        Self {
            path: Arc::new(path),
            anchor,
            idle: Arc::default(),
            permits: Arc::new(Semaphore::new(MAX_READERS)),
        }
    }

    /// Runs a query on a thread that may block.
    pub(super) fn read<T: Send + 'static>(
        &self,
        query: impl FnOnce(&Connection) -> rusqlite::Result<T> + Send + 'static,
    ) -> StoreFuture<T> {
        let readers = self.clone();
        Box::pin(async move {
            let permit = Arc::clone(&readers.permits).acquire_owned().await;
            let answer = tokio::task::spawn_blocking(move || {
                let _permit = permit;
                readers.run(query)
            });
            answer.await.unwrap_or(Err(StoreError::Failed))
        })
    }

    fn run<T>(
        &self,
        query: impl FnOnce(&Connection) -> rusqlite::Result<T>,
    ) -> Result<T, StoreError> {
        let connection = self.connection()?;
        let answer = query(&connection).map_err(|error| self.failed(&error))?;
        self.lock().push(connection);
        Ok(answer)
    }

    /// One that is open reads on, wherever the files are.
    fn connection(&self) -> Result<Connection, StoreError> {
        if let Some(connection) = self.lock().pop() {
            return Ok(connection);
        }
        self.anchor.check_place().map_err(|adrift| {
            tracing::debug!("a query cannot begin: {adrift}");
            adrift.kind()
        })?;
        let open = || {
            let connection = connect(&self.path)?;
            connection.pragma_update(None, "query_only", true)?;
            Ok(connection)
        };
        open().map_err(|error| self.failed(&error))
    }

    fn failed(&self, error: &rusqlite::Error) -> StoreError {
        let kind = self.anchor.judge(error);
        tracing::error!(%error, "a query failed: {kind}");
        kind
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Connection>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
