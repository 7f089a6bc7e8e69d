//! The SQLite database in `DATA_DIR`, in WAL mode with full synchronisation.
//!
//! One thread writes with group commit (`writer`, `batch`), and readers use a connection pool. `file_guard` detects
//! files that were moved or overwritten, and [`backup`] makes and restores backups.

mod archive;
mod arrivals;
pub mod backup;
mod batch;
mod context;
mod deltas;
mod errors;
mod file_guard;
mod handle;
mod jobs;
mod readers;
mod reuse;
mod schema;
mod shard_sets;
mod shrink;
mod single_node;
mod sql;
mod sweep;
mod transfer;
mod usage;
mod watermarks;
mod writer;

use std::path::Path;
use std::time::Duration;

use rusqlite::Connection;

use crate::Store;
use crate::clock_state::{self, ClockSaver};
use crate::data_dir::DataDir;
use crate::error::StoreFuture;
use crate::pool::Pool;
use crate::sqlite::file_guard::FileGuard;
pub(super) use crate::sqlite::transfer::{
    add_arrivals, add_completed, add_skipped, arrivals, arrived, completed, migrate, skipped, spec,
};
pub(super) use crate::sqlite::usage::recount_rows;
use crate::sweeper::Sweeper;
use crate::tables::WorkerIds;
use crate::workers::IsHere;
use batch::WriterState;
pub use errors::OpenError;
pub use handle::SqliteStore;
use readers::{Readers, connect};

impl SqliteStore {
    /// Opens the database of a data directory, creating what is missing (directory 0700, files 0600) and migrating the
    /// schema. Ended jobs are kept for `retention`, or forever if that is `None`. The ids of connected workers are
    /// never evicted.
    ///
    /// A file that is damaged or belongs to another program is left unchanged.
    pub fn open(
        data_dir: &Path,
        retention: Option<Duration>,
        is_here: IsHere,
    ) -> Result<Self, OpenError> {
        let directory = DataDir(data_dir);
        directory
            .make()
            .map_err(|cause| directory.unusable(cause))?;
        let held = directory.hold()?;
        let path = directory.find_or_make(&held, |draft| {
            schema::migrate(&mut Connection::open(draft)?)
        })?;
        let mut connection = connect(&path)?;
        schema::migrate(&mut connection)?;
        let clock =
            clock_state::resume(&mut sql::Db(&connection)).map_err(rusqlite::Error::from)?;
        let guard = FileGuard::of(directory).map_err(|cause| directory.unusable(cause))?;
        let readers = Pool::new(Readers {
            path,
            guard: guard.clone(),
        });
        let writer_state = WriterState::new(ClockSaver::new(clock), WorkerIds::new(is_here));
        Ok(Self {
            writes: writer::start(connection, guard, writer_state, Sweeper::new(retention)),
            readers,
            clock,
            _lock: held,
        })
    }
}

impl Store for SqliteStore {
    fn check_writable(&self) -> StoreFuture<()> {
        self.writes.probe()
    }

    fn close(&self) -> StoreFuture<()> {
        self.writes.close()
    }
}

#[cfg(test)]
mod tests;
