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

/// A problem with the database's files that forbids writing.
#[derive(Debug, thiserror::Error)]
pub(super) enum FileError {
    /// The file is missing, or was replaced by another.
    #[error("{path} is not the file that was opened")]
    Moved {
        path: PathBuf,
        /// Only the WAL is affected; the database file is still in place.
        is_log: bool,
    },
    #[error("cannot check {path}: {cause}")]
    Hidden { path: PathBuf, cause: io::Error },
    #[error("a damaged page was read since the start")]
    Damaged,
    /// The file is the one that was opened, but now holds an older database or none.
    #[error("{path} was overwritten by another program")]
    Overwritten { path: PathBuf },
}

impl FileError {
    /// Classifies the error for the store's callers.
    pub(super) const fn kind(&self) -> StoreError {
        match self {
            Self::Moved { .. } => StoreError::Moved,
            Self::Hidden { .. } => StoreError::Disk,
            Self::Damaged | Self::Overwritten { .. } => StoreError::Damaged,
        }
    }
}

/// A monitor of the files of an open database.
#[derive(Debug, Clone)]
pub(super) struct FileGuard {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    /// The database, the lock and the WAL. The WAL is checked last, so an error about it implies that the others are
    /// intact.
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
    /// Starts monitoring a data directory whose database is open in WAL mode.
    pub(super) fn of(directory: DataDir<'_>) -> io::Result<Self> {
        let database = directory.database();
        let wal = data_dir::wal(&database);
        let marks = Watermarks::of(&database)?;
        let files = [
            Watched::find(database)?,
            Watched::find(directory.lock_file())?,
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

    /// Checks the files, which takes a microsecond or two. Once found damaged or overwritten, they fail every later
    /// check.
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

    /// Checks that the paths still lead to the files that were opened.
    pub(super) fn check_path(&self) -> Result<(), FileError> {
        let [database, lock, log] = &self.shared.files;
        database.check(false)?;
        lock.check(false)?;
        log.check(true)
    }

    /// Classifies a SQLite error, and remembers corruption until the process ends. SQLite reports an exhausted disk
    /// quota and a WAL index that cannot grow as I/O errors, so those are checked for a full disk.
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
