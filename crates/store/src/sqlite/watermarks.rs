//! Two values in the database file that never decrease, used to detect that an older copy was written over it. Such a
//! copy is valid, so SQLite would continue without the writes acknowledged since.
//!
//! SQLite changes the file only at a checkpoint. The values are read from the file itself, ignoring the WAL.

use std::fs::File;
use std::io;
use std::path::Path;
use std::time::SystemTime;

use rusqlite::{Connection, OpenFlags, OptionalExtension};

use crate::platform::read_exact_at;

/// The first bytes of every database (SQLite, "Database File Format", 1.3).
const MAGIC: [u8; 16] = *b"SQLite format 3\0";
/// The bytes of the header's file change counter, which starts again in a backup.
const CHANGES: std::ops::Range<usize> = 24..28;

/// The highest values seen in an open database file.
#[derive(Debug)]
pub(super) struct Watermarks {
    /// Kept open as long as the connections, because closing it would release their locks (SQLite, "How To Corrupt",
    /// 2.2).
    file: File,
    /// A URI that makes SQLite open the file without its WAL.
    uri: String,
    /// The file's modification time at the last check.
    last_modified: Option<SystemTime>,
    last: Option<Seen>,
}

#[derive(Debug, Clone, Copy)]
struct Seen {
    changes: u32,
    /// The saved running time, in milliseconds.
    running_ms: u64,
}

impl Watermarks {
    pub(super) fn of(database: &Path) -> io::Result<Self> {
        let path = database.canonicalize()?;
        let escaped = path.to_string_lossy().replace('%', "%25");
        let escaped = escaped.replace('?', "%3f").replace('#', "%23");
        let mut marks = Self {
            file: File::open(database)?,
            uri: format!("file:{escaped}?immutable=1"),
            last_modified: None,
            last: None,
        };
        marks.went_back();
        Ok(marks)
    }

    /// Returns whether the file now holds an older database, or none at all. Costs one `stat` if it is unchanged.
    ///
    /// A database that cannot be queried proves nothing: while a reader is active, a checkpoint copies only part of the
    /// WAL, and skips pages that were changed again later.
    pub(super) fn went_back(&mut self) -> bool {
        let modified = self.file.metadata().and_then(|found| found.modified()).ok();
        if modified.is_some() && modified == self.last_modified {
            return false;
        }
        self.last_modified = modified;
        let seen = match self.read() {
            Ok(seen) => seen,
            Err(unreadable) => return matches!(unreadable, Unreadable::NoDatabase),
        };
        let is_earlier =
            |last: Seen| seen.changes < last.changes || seen.running_ms < last.running_ms;
        if self.last.is_some_and(is_earlier) {
            return true;
        }
        self.last = Some(seen);
        false
    }

    fn read(&self) -> Result<Seen, Unreadable> {
        let mut header = [0; CHANGES.end];
        let is_whole = read_exact_at(&self.file, &mut header, 0).is_ok();
        if !(is_whole && header.starts_with(&MAGIC)) {
            return Err(Unreadable::NoDatabase);
        }
        let mut changes = [0; 4];
        changes.copy_from_slice(&header[CHANGES]);
        let flags = OpenFlags::SQLITE_OPEN_READ_ONLY
            | OpenFlags::SQLITE_OPEN_URI
            | OpenFlags::SQLITE_OPEN_NO_MUTEX;
        let connection = Connection::open_with_flags(&self.uri, flags)?;
        let sql = "SELECT running_ms FROM own_times WHERE id = 1";
        let running_ms = connection.query_row(sql, (), |row| row.get(0)).optional()?;
        Ok(Seen {
            changes: u32::from_be_bytes(changes),
            running_ms: running_ms.unwrap_or_default(),
        })
    }
}

/// The reason why a file's watermarks cannot be read.
#[derive(Debug, thiserror::Error)]
enum Unreadable {
    #[error("it is not a database")]
    NoDatabase,
    #[error(transparent)]
    Sqlite(#[from] rusqlite::Error),
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Regression test: this happened when thousands of workers joined while a client was listing them.
    #[test]
    fn partial_wal_checkpoint_is_not_mistaken_for_overwrite() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("cluster.db");
        let writer = Connection::open(&path).unwrap();
        writer.pragma_update(None, "journal_mode", "WAL").unwrap();
        let tables = "CREATE TABLE own_times (id INTEGER PRIMARY KEY, running_ms INTEGER); \
                      INSERT INTO own_times VALUES (1, 7); \
                      CREATE TABLE workers (id INTEGER PRIMARY KEY, name BLOB); \
                      PRAGMA wal_checkpoint(TRUNCATE)";
        writer.execute_batch(tables).unwrap();
        let mut marks = Watermarks::of(&path).unwrap();

        let join = "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 100) \
                    INSERT INTO workers SELECT i, zeroblob(1000) FROM n";
        writer.execute_batch(join).unwrap();
        let reader = Connection::open(&path).unwrap();
        let look = "BEGIN; SELECT count(*) FROM workers";
        reader.execute_batch(look).unwrap();
        let change = "UPDATE workers SET name = zeroblob(999) WHERE id = 100; \
                      PRAGMA wal_checkpoint(PASSIVE)";
        writer.execute_batch(change).unwrap();
        assert!(marks.read().is_err());
        assert!(!marks.went_back());

        reader.execute_batch("COMMIT").unwrap();
        writer
            .execute_batch("PRAGMA wal_checkpoint(PASSIVE)")
            .unwrap();
        assert!(marks.read().is_ok());
        assert!(!marks.went_back());
    }
}
