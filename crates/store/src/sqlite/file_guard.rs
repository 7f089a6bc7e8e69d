//! Detection of database files that were moved, replaced, overwritten or found corrupt.
//!
//! SQLite keeps committing to an unlinked or moved file, and notices corruption only in pages that it reads. Without
//! this check, acknowledged writes could be missing at the next start.

use std::io;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use rusqlite::ErrorCode;

use super::errors::classify;
use crate::data_dir;
use crate::data_dir::DataDir;
use crate::error::StoreError;
use crate::platform::Identity;
use crate::sqlite::watermarks::Watermarks;

/// Why nothing may be written.
#[derive(Debug, thiserror::Error)]
pub(super) enum FileError {
    /// The file is not there, or another is in its place.
    #[error("{path} is not the file that was opened")]
    Moved {
        /// Which file.
        path: PathBuf,
        /// It is the log, and the database itself is in its place.
        is_log: bool,
    },
    /// It cannot be told.
    #[error("cannot check {path}: {cause}")]
    Hidden {
        /// Which file.
        path: PathBuf,
        /// What went wrong.
        cause: io::Error,
    },
    /// A page was read that is not what was written.
    #[error("a damaged page was read since the start")]
    Damaged,
    /// It is the file that was opened, but something earlier is in it, or no database.
    #[error("{path} was overwritten by another program")]
    Overwritten {
        /// Which file.
        path: PathBuf,
    },
}

impl FileError {
    /// What it means for who waits for the store.
    pub(super) const fn kind(&self) -> StoreError {
        match self {
            Self::Moved { .. } => StoreError::Moved,
            Self::Hidden { .. } => StoreError::Disk,
            Self::Damaged | Self::Overwritten { .. } => StoreError::Damaged,
        }
    }
}

/// The files of an open database.
#[derive(Debug, Clone)]
pub(super) struct FileGuard {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    /// The log comes last: where only that is gone, everything else is in place.
    files: [Watched; 3],
    marks: Mutex<Watermarks>,
    is_damaged: AtomicBool,
}

#[derive(Debug)]
struct Watched {
    path: PathBuf,
    identity: Identity,
}

impl FileGuard {
    /// The files of a folder whose database is open, with a write-ahead log.
    pub(super) fn of(folder: DataDir<'_>) -> io::Result<Self> {
        let database = folder.database();
        let wal = data_dir::wal(&database);
        let marks = Watermarks::of(&database)?;
        let files = [
            Watched::find(database)?,
            Watched::find(folder.lock_file())?,
            Watched::find(wal)?,
        ];
        Ok(Self {
            shared: Arc::new(Shared {
                files,
                marks: Mutex::new(marks),
                is_damaged: AtomicBool::new(false),
            }),
        })
    }

    /// Asks the file system, which costs a microsecond or two. What was overwritten or damaged stays so.
    pub(super) fn check(&self) -> Result<(), FileError> {
        if self.shared.is_damaged.load(Ordering::Relaxed) {
            return Err(FileError::Damaged);
        }
        self.check_path()?;
        let marks = self.shared.marks.lock();
        if marks.unwrap_or_else(PoisonError::into_inner).went_back() {
            self.shared.is_damaged.store(true, Ordering::Relaxed);
            let [database, lock, _] = &self.shared.files;
            data_dir::mark_overwritten(&lock.path);
            let path = database.path.clone();
            return Err(FileError::Overwritten { path });
        }
        Ok(())
    }

    /// Whether the files are those that were opened.
    pub(super) fn check_path(&self) -> Result<(), FileError> {
        let [database, lock, log] = &self.shared.files;
        database.check(false)?;
        lock.check(false)?;
        log.check(true)
    }

    /// What an error of SQLite means here, which it takes note of: one that says that a page is damaged holds until the
    /// end. SQLite takes a quota that is used up, and an index that cannot grow, for faults of the disk.
    pub(super) fn classify_error(&self, error: &rusqlite::Error) -> StoreError {
        self.note(error);
        let [database, ..] = &self.shared.files;
        let kind = classify(error);
        if kind == StoreError::Disk && data_dir::is_full(&database.path) {
            return StoreError::Full;
        }
        kind
    }

    fn note(&self, error: &rusqlite::Error) {
        if let Some(ErrorCode::DatabaseCorrupt | ErrorCode::NotADatabase) =
            error.sqlite_error_code()
        {
            self.shared.is_damaged.store(true, Ordering::Relaxed);
        }
    }
}

impl Watched {
    fn find(path: PathBuf) -> io::Result<Self> {
        let identity = Identity::of(&path)?;
        Ok(Self { path, identity })
    }

    fn check(&self, is_log: bool) -> Result<(), FileError> {
        let path = || self.path.clone();
        match Identity::of(&self.path) {
            Ok(found) if found == self.identity => Ok(()),
            Err(cause) if cause.kind() != io::ErrorKind::NotFound => Err(FileError::Hidden {
                path: path(),
                cause,
            }),
            Ok(_) | Err(_) => Err(FileError::Moved {
                path: path(),
                is_log,
            }),
        }
    }
}
