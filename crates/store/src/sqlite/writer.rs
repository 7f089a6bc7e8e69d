//! The writer's transactions in SQLite, each guarded by a check of the files.

use std::time::{Duration, Instant};

use rusqlite::Connection;

use super::batch::WriterState;
use super::shrink;
use crate::clock_state::SaveInterval;
use crate::error::StoreError;
use crate::queue::{Queue, Write};
use crate::sqlite::context::Sqlite;
use crate::sqlite::file_guard::{FileError, FileGuard};
use crate::sqlite::sql::Db;
use crate::sweeper::Sweeper;
use crate::write_health::Health;
use crate::writer;
use crate::writer::{CommitOutcome, Transactor};

/// The interval at which the page cache is dropped.
const REFRESH_INTERVAL: Duration = Duration::from_secs(1);

/// Starts the writer thread.
pub(super) fn start(
    connection: Connection,
    guard: FileGuard,
    writer_state: WriterState,
    sweeper: Sweeper,
) -> Queue<Sqlite> {
    writer::start(Writer {
        connection,
        guard,
        refreshed: Instant::now(),
        writer_state,
        health: Health::default(),
        sweeper,
    })
}

struct Writer {
    connection: Connection,
    guard: FileGuard,
    /// The time at which the page cache was last dropped.
    refreshed: Instant,
    writer_state: WriterState,
    health: Health,
    sweeper: Sweeper,
}

impl Writer {
    /// Saves the clocks if due. After a failure they are saved later, or with the next write.
    fn save_clocks(&mut self, interval: SaveInterval) {
        if self.guard.check().is_err() {
            return;
        }
        if let Err(error) = self
            .writer_state
            .times
            .save(interval, &mut Db(&self.connection))
            .map_err(rusqlite::Error::from)
        {
            tracing::debug!(%error, "cannot save the clocks");
        }
    }

    /// Checks the files before and after `write`, so that a write which the next start would not find counts as failed.
    fn guarded<T>(
        &mut self,
        write: impl FnOnce(&mut Self) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        self.check_path()?;
        let written = write(self)?;
        self.check_path()?;
        Ok(written)
    }

    fn check_path(&mut self) -> Result<(), StoreError> {
        let found = self.guard.check();
        found.map_err(|file_error| self.file_error(&file_error))
    }

    /// Reports a problem with the files. If only the WAL is gone, checkpoints the still open log into the database, so
    /// that no acknowledged write is lost.
    fn file_error(&mut self, file_error: &FileError) -> StoreError {
        let kind = file_error.kind();
        if self.health.failed(&kind, file_error)
            && let FileError::Moved { is_log: true, .. } = file_error
        {
            match empty_log(&self.connection) {
                Ok(()) => tracing::warn!("checkpointed the write-ahead log into the database"),
                Err(error) => tracing::error!(%error, "cannot checkpoint the write-ahead log"),
            }
        }
        kind
    }

    /// Drops the page cache periodically, so that corruption on disk is noticed before more is written.
    fn refresh(&mut self) {
        if self.refreshed.elapsed() < REFRESH_INTERVAL {
            return;
        }
        self.refreshed = Instant::now();
        if let Err(error) = self.connection.execute_batch("PRAGMA shrink_memory") {
            tracing::debug!(%error, "cannot drop the page cache");
        }
    }

    fn failed(&mut self, error: &rusqlite::Error, writes: usize) -> StoreError {
        let kind = self.guard.classify_error(error);
        if kind == StoreError::Rejected {
            tracing::error!(%error, writes, "a transaction failed: {kind}");
        } else {
            let _ = self.health.failed(&kind, error);
        }
        kind
    }
}

impl Transactor<Sqlite> for Writer {
    fn sweeper(&mut self) -> &mut Sweeper {
        &mut self.sweeper
    }

    fn sweep(&mut self) {
        if self.guard.check().is_err() {
            self.sweeper.postpone();
            return;
        }
        let now = self.writer_state.times.clock.running();
        self.sweeper.sweep(&mut self.connection, now);
    }

    fn rest(&mut self) {
        self.save_clocks(SaveInterval::Alone);
    }

    fn finish(mut self) {
        self.save_clocks(SaveInterval::Now);
    }

    fn try_commit(
        &mut self,
        writes: &mut [Write<Sqlite>],
    ) -> Result<Vec<CommitOutcome>, StoreError> {
        let attempt = self.guarded(|writer| {
            writer.refresh();
            let applied = writer.writer_state.apply(&mut writer.connection, writes);
            applied.map_err(|error| {
                writer.writer_state.forget();
                writer.failed(&error, writes.len())
            })
        });
        self.health
            .note(attempt.as_ref().map(|_| ()).map_err(Clone::clone));
        if attempt.is_ok() && shrink::is_due(&self.connection).unwrap_or(false) {
            self.sweeper.wake_to_shrink();
        }
        if self.writer_state.deltas.take_garbage() {
            self.sweeper.wake();
        }
        attempt
    }

    /// Reuses the outcome of a recent transaction, or else tests by rewriting the schema version, which writes one
    /// page.
    fn probe(&mut self) -> Result<(), StoreError> {
        self.check_path()?;
        if let Some(outcome) = self.health.known() {
            return outcome;
        }
        let written = self
            .guarded(|writer| touch(&writer.connection).map_err(|error| writer.failed(&error, 0)));
        self.health.note(written.clone());
        written
    }
}

fn touch(connection: &Connection) -> rusqlite::Result<()> {
    const VERSION: &str = "user_version";
    let version: u32 = connection.pragma_query_value(None, VERSION, |row| row.get(0))?;
    connection.pragma_update(None, VERSION, version)
}

/// Checkpoints the whole WAL into the database.
fn empty_log(connection: &Connection) -> rusqlite::Result<()> {
    let is_busy = connection.query_row("PRAGMA wal_checkpoint(TRUNCATE)", (), |row| row.get(0))?;
    if is_busy {
        let code = rusqlite::ffi::Error::new(rusqlite::ffi::SQLITE_BUSY);
        return Err(rusqlite::Error::SqliteFailure(code, None));
    }
    Ok(())
}
