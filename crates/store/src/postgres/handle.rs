//! The handle of an open PostgreSQL database, and the context of a write.

use std::sync::Arc;

use shared::time::UnixMillis;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use super::connect::Database;
use super::connection::PgConnection;
use super::errors::PostgresError;
use super::reducers::Reducers;
use super::{rows, usage};
use crate::blob_index::DatabaseUsage;
use crate::change::Backend;
use crate::clock::Clock;
use crate::data_dir::Held;
use crate::error::StoreFuture;
use crate::nodes::NodeId;
use crate::pool::Pool;
use crate::queue::Queue;
use crate::sql::{Sql, SqlResult};
use crate::tables::{DeleteRows, SqlStore, Tx, WorkerIds};

/// The marker type of the PostgreSQL backend.
#[derive(Debug)]
pub(super) enum Postgres {}

impl Backend for Postgres {
    type WriteContext<'w> = WriteContext<'w>;
    type Error = PostgresError;
}

/// An open transaction, with the times and caches that writes need.
#[derive(Debug)]
pub(super) struct WriteContext<'w> {
    pub(super) connection: &'w mut PgConnection,
    /// Wall time.
    pub(super) now: UnixMillis,
    pub(super) running: UnixMillis,
    pub(super) worker_ids: &'w mut WorkerIds,
    pub(super) node: NodeId,
}

/// An open PostgreSQL database.
#[derive(Debug)]
pub struct PostgresStore {
    pub(super) writes: Queue<Postgres>,
    pub(super) readers: Arc<Pool<Database>>,
    pub(super) clock: Clock,
    pub(super) node: NodeId,
    /// See [`NodeStore::lost`](crate::nodes::NodeStore::lost).
    pub(super) lost: CancellationToken,
    pub(super) doorbell: Arc<Notify>,
    pub(super) reducers: Arc<Reducers>,
    pub(super) _lock: Held,
}

impl PostgresStore {
    /// Returns the clocks, resumed from their readings saved in this database.
    pub const fn clock(&self) -> Clock {
        self.clock
    }

    /// Queues a change for the writer thread, and resolves after its commit. The function may be called more than once,
    /// but only one call is committed.
    pub(super) fn write<T: Send + 'static>(
        &self,
        change: impl Fn(&mut WriteContext<'_>) -> Result<T, PostgresError> + Send + 'static,
    ) -> StoreFuture<T> {
        self.writes.write(change)
    }

    /// Runs a query on a blocking thread.
    pub(super) fn read<T: Send + 'static>(
        &self,
        query: impl FnOnce(&mut PgConnection) -> Result<T, PostgresError> + Send + 'static,
    ) -> StoreFuture<T> {
        self.readers.read(query)
    }
}

impl SqlStore for PostgresStore {
    const DELETE_ROWS: DeleteRows = rows::delete_through;

    fn running(&self) -> UnixMillis {
        self.clock.running()
    }

    fn usage(&self) -> StoreFuture<DatabaseUsage> {
        self.read(usage::by_key)
    }

    fn query<T: Send + 'static>(
        &self,
        query: impl FnOnce(&mut dyn Sql) -> SqlResult<T> + Send + 'static,
    ) -> StoreFuture<T> {
        self.read(|connection| Ok(query(connection)?))
    }

    fn prepare_update<T: Send + 'static>(
        &self,
        change: impl Fn(&mut Tx<'_>) -> SqlResult<T> + Send + 'static,
    ) -> Box<dyn FnOnce() -> StoreFuture<T> + Send> {
        let queue = self.writes.clone();
        Box::new(move || {
            queue.write(move |context| {
                Ok(change(&mut Tx {
                    db: context.connection,
                    now: context.now,
                    running: context.running,
                    worker_ids: context.worker_ids,
                })?)
            })
        })
    }
}
