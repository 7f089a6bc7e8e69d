//! The interface that each database provides to the shared tables.

use shared::ids::JobId;
use shared::time::UnixMillis;

use crate::blob_index::DatabaseUsage;
use crate::error::StoreFuture;
use crate::sql::{Sql, SqlResult};
use crate::tables::worker_ids::WorkerIds;

/// Counters in PostgreSQL's `changes` table, one for each thing that nodes cache.
pub(crate) const ADMIN_ACTIONS: &str = "orders";
pub(crate) const KEYS: &str = "keys";
pub(crate) const INVITES: &str = "invites";

/// Deletes a job's result rows up to a position in their order of arrival. Returns the position of the job's latest
/// result, and the shard and size of each deleted row.
pub(crate) type DeleteRows = fn(&mut dyn Sql, JobId, u64) -> SqlResult<(u64, Vec<(u64, u64)>)>;

pub(crate) trait SqlStore {
    const DELETE_ROWS: DeleteRows;

    /// Returns the current running time.
    fn running(&self) -> UnixMillis;

    fn usage(&self) -> StoreFuture<DatabaseUsage>;

    /// Runs a query on a pooled connection.
    fn query<T: Send + 'static>(
        &self,
        query: impl FnOnce(&mut dyn Sql) -> SqlResult<T> + Send + 'static,
    ) -> StoreFuture<T>;

    /// Returns a function that queues a change for the writer thread.
    fn prepare_update<T: Send + 'static>(
        &self,
        change: impl Fn(&mut Tx<'_>) -> SqlResult<T> + Send + 'static,
    ) -> Box<dyn FnOnce() -> StoreFuture<T> + Send>;

    /// Queues a change, which may be run more than once but is committed at most once.
    fn update<T: Send + 'static>(
        &self,
        change: impl Fn(&mut Tx<'_>) -> SqlResult<T> + Send + 'static,
    ) -> StoreFuture<T> {
        self.prepare_update(change)()
    }
}

/// An open write transaction.
pub(crate) struct Tx<'t> {
    pub(crate) db: &'t mut dyn Sql,
    /// The wall clock.
    pub(crate) now: UnixMillis,
    pub(crate) running: UnixMillis,
    pub(crate) worker_ids: &'t mut WorkerIds,
}

impl Tx<'_> {
    /// Makes other nodes reload their cache of `subject`.
    pub(super) fn announce(&mut self, subject: &str) -> SqlResult<()> {
        if self.db.is_shared() {
            let sql = "UPDATE changes SET number = number + 1 WHERE subject = $1";
            self.db.execute(sql, &[&subject])?;
        }
        Ok(())
    }
}
