//! The handle of an open SQLite database.

use std::sync::Arc;

use rusqlite::Connection;
use shared::time::UnixMillis;

use super::readers::Readers;
use super::sql::Db;
use super::{arrivals, usage};
use crate::blob_index::DatabaseUsage;
use crate::clock::Clock;
use crate::data_dir::Held;
use crate::error::StoreFuture;
use crate::pool::Pool;
use crate::queue::Queue;
use crate::sql::{Sql, SqlResult};
use crate::sqlite::context::{Sqlite, WriteContext};
use crate::tables::{DeleteRows, SqlStore, Tx};

/// An open SQLite database.
#[derive(Debug)]
pub struct SqliteStore {
    pub(super) writes: Queue<Sqlite>,
    pub(super) readers: Arc<Pool<Readers>>,
    pub(super) clock: Clock,
    pub(super) _lock: Held,
}

impl SqliteStore {
    /// Returns the clocks, resumed from their readings saved in this database.
    pub const fn clock(&self) -> Clock {
        self.clock
    }

    /// Queues a change for the writer thread, and resolves after its commit. The function may be called more than once,
    /// but only one call is committed.
    pub(super) fn write<T: Send + 'static>(
        &self,
        change: impl Fn(&mut WriteContext<'_>) -> rusqlite::Result<T> + Send + 'static,
    ) -> StoreFuture<T> {
        self.writes.write(change)
    }

    /// Runs a query on a blocking thread. All its statements see the same snapshot.
    pub(super) fn read<T: Send + 'static>(
        &self,
        query: impl FnOnce(&Connection) -> rusqlite::Result<T> + Send + 'static,
    ) -> StoreFuture<T> {
        self.readers.read(|connection| {
            let snapshot = connection.transaction()?;
            query(&snapshot)
        })
    }
}

impl SqlStore for SqliteStore {
    const DELETE_ROWS: DeleteRows = arrivals::delete_through;

    fn running(&self) -> UnixMillis {
        self.clock.running()
    }

    fn usage(&self) -> StoreFuture<DatabaseUsage> {
        self.read(usage::measure)
    }

    fn query<T: Send + 'static>(
        &self,
        query: impl FnOnce(&mut dyn Sql) -> SqlResult<T> + Send + 'static,
    ) -> StoreFuture<T> {
        self.read(|connection| Ok(query(&mut Db(connection))?))
    }

    fn prepare_update<T: Send + 'static>(
        &self,
        change: impl Fn(&mut Tx<'_>) -> SqlResult<T> + Send + 'static,
    ) -> Box<dyn FnOnce() -> StoreFuture<T> + Send> {
        let queue = self.writes.clone();
        Box::new(move || {
            queue.write(move |context| {
                Ok(change(&mut Tx {
                    db: &mut Db(context.transaction),
                    now: context.now,
                    running: context.running,
                    worker_ids: context.worker_ids,
                })?)
            })
        })
    }
}
