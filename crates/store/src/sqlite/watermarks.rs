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

/// How every database begins (SQLite, "Database File Format", 1.3).
const MAGIC: [u8; 16] = *b"SQLite format 3\0";
/// Where the header has the number of changes, which a backup begins anew, and where that ends.
const CHANGES: std::ops::Range<usize> = 24..28;

/// The marks of a file that is open.
#[derive(Debug)]
pub(super) struct Watermarks {
    /// As long as the connections: closing it would end their locks (SQLite, "How To Corrupt", 2.2).
    file: File,
    /// What SQLite calls it without its log.
    uri: String,
    /// When the file had been changed as it was last looked at.
    looked_at: Option<SystemTime>,
    last: Option<Seen>,
}

#[derive(Debug, Clone, Copy)]
struct Seen {
    changes: u32,
    /// The running time that was noted, in milliseconds.
    noted: u64,
}

impl Watermarks {
    pub(super) fn of(database: &Path) -> io::Result<Self> {
        let path = database.canonicalize()?;
        let escaped = path.to_string_lossy().replace('%', "%25");
        let escaped = escaped.replace('?', "%3f").replace('#', "%23");
        let mut marks = Self {
            file: File::open(database)?,
            uri: format!("file:{escaped}?immutable=1"),
            looked_at: None,
            last: None,
        };
        marks.went_back();
        Ok(marks)
    }

    /// Whether the file is an earlier one than before, or no database any more. Costs next to nothing where it
    /// was not changed.
    ///
    /// One that cannot be read tells nothing. While somebody reads, SQLite brings only a part of the log into the
    /// file: of pages that were changed again since, not even what they were before.
    pub(super) fn went_back(&mut self) -> bool {
        let modified = self.file.metadata().and_then(|found| found.modified()).ok();
        if modified.is_some() && modified == self.looked_at {
            return false;
        }
        self.looked_at = modified;
        let seen = match self.read() {
            Ok(seen) => seen,
            Err(unreadable) => return matches!(unreadable, Unreadable::NoDatabase),
        };
        let is_earlier = |last: Seen| seen.changes < last.changes || seen.noted < last.noted;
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
        let noted = connection.query_row(sql, (), |row| row.get(0)).optional()?;
        Ok(Seen {
            changes: u32::from_be_bytes(changes),
            noted: noted.unwrap_or_default(),
        })
    }
}

/// Why a file has no marks.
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

    /// Happened where thousands of workers joined while somebody asked for their list.
    #[test]
    fn a_file_that_has_a_part_of_its_log_is_not_an_earlier_one() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("cluster.db");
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
