//! The context of a write in SQLite.

use rusqlite::Transaction;
use shared::time::UnixMillis;

use crate::change::Backend;
use crate::tables::WorkerIds;

/// The marker type of the SQLite backend.
#[derive(Debug)]
pub(super) enum Sqlite {}

impl Backend for Sqlite {
    type WriteContext<'w> = WriteContext<'w>;
    type Error = rusqlite::Error;
}

/// An open transaction, with the times and caches that writes need.
#[derive(Debug)]
pub(super) struct WriteContext<'w> {
    pub(super) transaction: &'w Transaction<'w>,
    /// Wall time.
    pub(super) now: UnixMillis,
    pub(super) running: UnixMillis,
    pub(super) worker_ids: &'w mut WorkerIds,
}
