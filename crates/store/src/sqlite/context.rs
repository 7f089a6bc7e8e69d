//! The context of a write in SQLite.

use rusqlite::Transaction;
use shared::time::UnixMillis;

use crate::change::Backend;
use crate::tables::WorkerIds;

/// The database of a file.
#[derive(Debug)]
pub(super) enum Sqlite {}

impl Backend for Sqlite {
    type WriteContext<'w> = WriteContext<'w>;
    type Error = rusqlite::Error;
}

/// A transaction, and what goes with it.
#[derive(Debug)]
pub(super) struct WriteContext<'w> {
    pub(super) transaction: &'w Transaction<'w>,
    /// By the wall clock.
    pub(super) now: UnixMillis,
    pub(super) running: UnixMillis,
    pub(super) names: &'w mut WorkerIds,
}
