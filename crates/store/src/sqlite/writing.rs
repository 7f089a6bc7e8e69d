//! What a change of this database is made with.

use rusqlite::Transaction;
use shared::time::UnixMillis;

use crate::change::Medium;
use crate::tables::Names;

/// The database of a file.
#[derive(Debug)]
pub(super) enum Sqlite {}

impl Medium for Sqlite {
    type Writing<'w> = Writing<'w>;
    type Error = rusqlite::Error;
}

/// A transaction, and what goes with it.
#[derive(Debug)]
pub(super) struct Writing<'w> {
    pub(super) transaction: &'w Transaction<'w>,
    /// By the wall clock.
    pub(super) now: UnixMillis,
    pub(super) running: UnixMillis,
    pub(super) names: &'w mut Names,
}
