//! The store as its users hold it. What it does for them stands in a file each subject: `jobs`,
//! `workers`, `invites`, `admin_actions`.

use rusqlite::Connection;

use super::readers::Readers;
use super::writing::{Sqlite, Writing};
use crate::clock::Clock;
use crate::data_dir::Held;
use crate::error::StoreFuture;
use crate::queue::Queue;

/// A database that is open.
#[derive(Debug)]
pub struct SqliteStore {
    pub(super) writes: Queue<Sqlite>,
    pub(super) readers: Readers,
    pub(super) clock: Clock,
    pub(super) _folder: Held,
}

impl SqliteStore {
    /// Clocks that go on from where those of the last server on this store were.
    pub const fn clock(&self) -> Clock {
        self.clock
    }

    /// Has the writing thread make a change; its answer comes once that is stored. The function may be
    /// called more than once, and what it does counts once.
    pub(super) fn write<T: Send + 'static>(
        &self,
        change: impl Fn(&mut Writing<'_>) -> rusqlite::Result<T> + Send + 'static,
    ) -> StoreFuture<T> {
        self.writes.write(change)
    }

    /// Runs a query on a thread that may block.
    pub(super) fn read<T: Send + 'static>(
        &self,
        query: impl FnOnce(&Connection) -> rusqlite::Result<T> + Send + 'static,
    ) -> StoreFuture<T> {
        self.readers.read(query)
    }
}
