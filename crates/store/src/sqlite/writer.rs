//! The writing thread. Not here: how it goes through what waits (`store::writer`).

use std::time::{Duration, Instant};

use rusqlite::Connection;

use super::anchor::{Adrift, Anchor};
use super::batch::Ledger;
use super::times;
use super::writing::Sqlite;
use crate::error::StoreError;
use crate::outage::Health;
use crate::queue::{Queue, Write};
use crate::sweeper::Sweeper;
use crate::times::Noting;
use crate::writer;
use crate::writer::{Transactor, Verdict};

/// Pages are read again that were read longer ago.
const REFRESH_INTERVAL: Duration = Duration::from_secs(1);

/// Starts the thread.
pub(super) fn start(
    connection: Connection,
    anchor: Anchor,
    ledger: Ledger,
    sweeper: Sweeper,
) -> Queue<Sqlite> {
    writer::start(Writer {
        connection,
        anchor,
        refreshed: Instant::now(),
        ledger,
        health: Health::default(),
        sweeper,
    })
}

struct Writer {
    connection: Connection,
    anchor: Anchor,
    /// When pages that were read before were forgotten last.
    refreshed: Instant,
    ledger: Ledger,
    health: Health,
    sweeper: Sweeper,
}

impl Writer {
    /// If this fails, they are noted later, or with the next change.
    fn note_times(&mut self, noting: Noting) {
        if self.anchor.check().is_err() {
            return;
        }
        if let Err(error) = times::note(&mut self.ledger.times, noting, &self.connection) {
            tracing::debug!(%error, "the clocks cannot be noted");
        }
    }

    /// Writes where the next start finds it: what could not be found there counts as not written.
    fn anchored<T>(
        &mut self,
        write: impl FnOnce(&mut Self) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        self.check_place()?;
        let written = write(self)?;
        self.check_place()?;
        Ok(written)
    }

    fn check_place(&mut self) -> Result<(), StoreError> {
        let found = self.anchor.check();
        found.map_err(|adrift| self.adrift(&adrift))
    }

    /// Nothing is written. Where only the log is gone, what is in it is brought into the database,
    /// which is in its place, so that nothing that was acknowledged goes with it.
    fn adrift(&mut self, adrift: &Adrift) -> StoreError {
        let kind = adrift.kind();
        if self.health.failed(&kind, adrift)
            && let Adrift::Moved { is_log: true, .. } = adrift
        {
            match empty_log(&self.connection) {
                Ok(()) => tracing::warn!("what was in the log of the database is saved in it"),
                Err(error) => tracing::error!(%error, "the log of the database cannot be saved"),
            }
        }
        kind
    }

    /// Has pages read again that were read long ago, so that damage is met before more is written.
    fn refresh(&mut self) {
        if self.refreshed.elapsed() < REFRESH_INTERVAL {
            return;
        }
        self.refreshed = Instant::now();
        if let Err(error) = self.connection.execute_batch("PRAGMA shrink_memory") {
            tracing::debug!(%error, "no memory can be freed");
        }
    }

    fn failed(&mut self, error: &rusqlite::Error, writes: usize) -> StoreError {
        let kind = self.anchor.judge(error);
        if kind == StoreError::Refused {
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
        if self.anchor.check().is_err() {
            self.sweeper.postpone();
            return;
        }
        let now = self.ledger.times.clock.running();
        self.sweeper.sweep(&mut self.connection, now);
    }

    fn rest(&mut self) {
        self.note_times(Noting::Alone);
    }

    fn finish(mut self) {
        self.note_times(Noting::Now);
    }

    fn try_commit(&mut self, writes: &mut [Write<Sqlite>]) -> Result<Vec<Verdict>, StoreError> {
        let attempt = self.anchored(|writer| {
            writer.refresh();
            let applied = writer.ledger.apply(&mut writer.connection, writes);
            applied.map_err(|error| {
                writer.ledger.forget();
                writer.failed(&error, writes.len())
            })
        });
        self.health
            .note(attempt.as_ref().map(|_| ()).map_err(Clone::clone));
        if self.ledger.deltas.take_litter() {
            self.sweeper.wake();
        }
        attempt
    }

    /// Whether a transaction can be written. It is tried where none was just now: setting the
    /// version of the schema to what it is writes a page.
    fn probe(&mut self) -> Result<(), StoreError> {
        self.check_place()?;
        if let Some(outcome) = self.health.known() {
            return outcome;
        }
        let written = self
            .anchored(|writer| touch(&writer.connection).map_err(|error| writer.failed(&error, 0)));
        self.health.note(written.clone());
        written
    }
}

fn touch(connection: &Connection) -> rusqlite::Result<()> {
    const VERSION: &str = "user_version";
    let version: u32 = connection.pragma_query_value(None, VERSION, |row| row.get(0))?;
    connection.pragma_update(None, VERSION, version)
}

/// Brings everything that is in the log into the database.
fn empty_log(connection: &Connection) -> rusqlite::Result<()> {
    let is_busy = connection.query_row("PRAGMA wal_checkpoint(TRUNCATE)", (), |row| row.get(0))?;
    if is_busy {
        let code = rusqlite::ffi::Error::new(rusqlite::ffi::SQLITE_BUSY);
        return Err(rusqlite::Error::SqliteFailure(code, None));
    }
    Ok(())
}
