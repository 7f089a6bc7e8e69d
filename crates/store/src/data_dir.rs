//! The data directory: file names, permissions and the lock.
//!
//! A database that is missing or empty where one existed is an error, never a fresh start. So is one that a restore was
//! about to replace.

use std::fs::{File, OpenOptions, TryLockError};
use std::io::{self, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};

use tempfile::NamedTempFile;

use crate::platform::{self, Identity};
use crate::random;

pub const DATABASE: &str = "cluster.db";
const SECRETS: &str = "secrets.env";
const LOCK: &str = "lock";
/// The file with the random id that identifies this directory among nodes that share a database.
const NODE: &str = "node";
/// The temporary name of a database that is being created.
const NEW: &str = "cluster.db.new";
/// The temporary name of a backup that is being copied in.
const RESTORING: &str = "cluster.db.restoring";
/// The prefix and suffix around a timestamp in the name of a restored database that is about to be swapped in.
const PLACING: (&str, &str) = ("cluster-restoring-", ".db");
/// The prefix and suffix around a timestamp in the name of a database that a restore has replaced.
const REPLACED: (&str, &str) = ("cluster-replaced-", ".db");

/// The content of [`LOCK`] once a database has been created.
const MADE: &[u8] = b"A database was made in this folder.\n";
/// The line appended to [`LOCK`] when the database was overwritten while in use.
const OVERWRITTEN: &[u8] = b"It was written over.\n";

#[derive(Debug, thiserror::Error)]
pub enum DataDirError {
    #[error("cannot use the data directory {path}: {cause}; set DATA_DIR to a writable directory")]
    Unusable { path: PathBuf, cause: io::Error },
    #[error(
        "another server uses the data directory {0}; stop it, or choose another directory (DATA_DIR, --data-dir)"
    )]
    InUse(PathBuf),
    #[error(
        "{DATABASE} in the data directory is empty, so it was truncated; restore a backup (`cluster-server restore FILE`), or remove it and the file `lock` to start again without its jobs"
    )]
    Empty,
    #[error(
        "{DATABASE} is missing in the data directory, where it existed before; move it back, restore a backup (`cluster-server restore FILE`), or remove {DATABASE}-wal, {DATABASE}.restoring and lock to start again without its jobs"
    )]
    Missing,
    #[error(
        "{DATABASE} in the data directory was being replaced by a backup when the restore was interrupted; run it again: `cluster-server restore FILE`"
    )]
    HalfRestored,
    #[error(
        "{DATABASE} in the data directory was overwritten while a server was using it and is inconsistent; stop the server and restore a backup (`cluster-server restore FILE`)"
    )]
    Overwritten,
}

/// The path of a data directory. Having one does not imply holding its lock.
#[derive(Debug, Clone, Copy)]
pub struct DataDir<'p>(pub &'p Path);

impl DataDir<'_> {
    pub fn database(self) -> PathBuf {
        self.0.join(DATABASE)
    }

    pub fn secrets(self) -> PathBuf {
        self.0.join(SECRETS)
    }

    pub fn lock_file(self) -> PathBuf {
        self.0.join(LOCK)
    }

    /// Returns the path of a restored database whose swap began at `time`.
    pub fn placing_since(self, time: &str) -> PathBuf {
        let (before, after) = PLACING;
        self.0.join(format!("{before}{time}{after}"))
    }

    /// Returns the path of a database that was replaced at `time`.
    pub fn replaced_at(self, time: &str) -> PathBuf {
        let (before, after) = REPLACED;
        self.0.join(format!("{before}{time}{after}"))
    }

    /// Returns the directory's random id, creating it on first use, and the inode of the id's file. The inode tells a
    /// copy of the directory from the original.
    pub fn node(self) -> io::Result<([u8; 16], u64)> {
        let path = self.0.join(NODE);
        if let Ok(known) = std::fs::read(&path)
            && let Ok(known) = <[u8; 16]>::try_from(known)
        {
            return Ok((known, Identity::of(&path)?.number));
        }
        let new = random::bytes();
        let mut file = platform::open_private(&path, true)?;
        file.write_all(&new)?;
        file.sync_all()?;
        Ok((new, Identity::of(&path)?.number))
    }

    /// Creates the directory and its parents, accessible only to their owner.
    pub fn make(self) -> io::Result<()> {
        platform::create_private_dir(self.0)
    }

    /// Locks the directory for this process, or fails with [`DataDirError::InUse`].
    pub fn hold(self) -> Result<Held, DataDirError> {
        let file = platform::open_private(&self.lock_file(), false)
            .map_err(|cause| self.unusable(cause))?;
        match file.try_lock() {
            Ok(()) => Ok(Held(file)),
            Err(TryLockError::WouldBlock) => Err(DataDirError::InUse(self.0.into())),
            Err(TryLockError::Error(cause)) => Err(self.unusable(cause)),
        }
    }

    pub fn unusable(self, cause: io::Error) -> DataDirError {
        DataDirError::Unusable {
            path: self.0.into(),
            cause,
        }
    }

    /// Returns the path of the database. If there never was one, `make` first creates it in an empty file.
    pub fn find_or_make<E: From<DataDirError>>(
        self,
        held: &Held,
        make: impl FnOnce(&Path) -> Result<(), E>,
    ) -> Result<PathBuf, E> {
        if !self.has_database(held)? {
            let draft = self.draft(NEW).map_err(|cause| self.unusable(cause))?;
            make(draft.path())?;
            self.publish(draft).map_err(|cause| self.unusable(cause))?;
        }
        held.mark_created().map_err(|cause| self.unusable(cause))?;
        Ok(self.database())
    }

    /// Returns false if there never was a database, and an error if it has gone missing.
    fn has_database(self, held: &Held) -> Result<bool, DataDirError> {
        self.check_whole()?;
        let path = self.database();
        match path.metadata() {
            Ok(found) if found.len() > 0 => return Ok(true),
            Ok(_) => return Err(DataDirError::Empty),
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                return Err(self.unusable(error));
            }
            Err(_) => {}
        }
        let remains = [wal(&path), self.0.join(RESTORING)];
        let lock = held.0.metadata().map_err(|cause| self.unusable(cause))?;
        let was_made = lock.len() > 0;
        if was_made || path.is_symlink() || remains.iter().any(|remains| remains.exists()) {
            return Err(DataDirError::Missing);
        }
        Ok(false)
    }

    /// Gives a new database its name only once it is complete, so an empty file of that name always means truncation.
    fn publish(self, draft: NamedTempFile) -> io::Result<()> {
        draft.as_file().sync_all()?;
        draft.persist_noclobber(self.database())?;
        sync_dir(&self.database())
    }

    /// Fails if a restore was interrupted, or if the database was overwritten while in use.
    pub fn check_whole(self) -> Result<(), DataDirError> {
        match self.placing() {
            Ok(Some(_)) => return Err(DataDirError::HalfRestored),
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                return Err(self.unusable(error));
            }
            Ok(None) | Err(_) => {}
        }
        let noted = self.lock_file().metadata();
        let is_overwritten = noted.is_ok_and(|lock| lock.len() > MADE.len() as u64);
        if is_overwritten {
            return Err(DataDirError::Overwritten);
        }
        Ok(())
    }

    /// Returns the timestamp of an unfinished restore, if there is one.
    pub fn placing(self) -> io::Result<Option<String>> {
        let (before, after) = PLACING;
        for entry in std::fs::read_dir(self.0)? {
            let name = entry?.file_name();
            let time = name
                .to_str()
                .and_then(|name| name.strip_circumfix(before, after));
            if let Some(time) = time {
                return Ok(Some(time.to_owned()));
            }
        }
        Ok(None)
    }

    /// Creates the empty file into which a backup is copied.
    pub fn restoring(self) -> io::Result<NamedTempFile> {
        self.draft(RESTORING)
    }

    /// Returns whether `file` is the one that [`Self::restoring`] would replace.
    pub fn is_restoring(self, file: &Path) -> bool {
        let same = |draft: PathBuf| Some(file.canonicalize().ok()? == draft);
        let draft = self.0.join(RESTORING).canonicalize().ok();
        draft.and_then(same).unwrap_or(false)
    }

    /// Creates an empty private file, replacing any left by an earlier attempt.
    fn draft(self, name: &str) -> io::Result<NamedTempFile> {
        let left = self.0.join(name);
        for left in [journal(&left), left] {
            match std::fs::remove_file(left) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                Err(_) | Ok(()) => {}
            }
        }
        tempfile::Builder::new()
            .prefix(name)
            .rand_bytes(0)
            .tempfile_in(self.0)
    }

    /// Returns whether `path` is inside the data directory, or is one of the server's files under another name. `path`
    /// and its parent `directory` must be canonical.
    pub fn works_with(self, directory: &Path, path: &Path) -> io::Result<bool> {
        let database = self.database().canonicalize()?;
        let beside = [wal(&database), wal_index(&database)];
        if directory.starts_with(self.0.canonicalize()?) || beside.iter().any(|it| it == path) {
            return Ok(true);
        }
        let Ok(found) = Identity::of(path) else {
            return Ok(false);
        };
        let same = |other: &Path| Identity::of(other).is_ok_and(|other| other == found);
        for entry in self.0.read_dir()? {
            if same(&entry?.path()) {
                return Ok(true);
            }
        }
        Ok(beside.iter().any(|it| same(it)))
    }

    /// Writes the secrets file atomically and durably, readable only by its owner.
    pub fn write_secrets(self, text: &str) -> io::Result<()> {
        let path = self.secrets();
        let draft = path.with_extension("draft");
        let mut file = platform::open_private(&draft, true)?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        std::fs::rename(&draft, &path)?;
        sync_dir(&path)
    }
}

/// The free space that any database write needs, including occasional growth of the WAL index.
const MIN_FREE_BYTES: usize = 64 * 1024;

/// Returns whether a test write beside `path` fails because the disk or the user's quota is full.
pub fn is_full(path: &Path) -> bool {
    let write = || {
        let mut probe = tempfile::tempfile_in(dir_of(path))?;
        probe.write_all(&[0; MIN_FREE_BYTES])?;
        probe.sync_data()
    };
    write().is_err_and(|error: io::Error| is_disk_full(&error))
}

/// Returns whether an error means that the disk or the user's quota is full.
pub fn is_disk_full(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded
    )
}

/// The lock on a data directory, released on drop.
#[derive(Debug)]
pub struct Held(File);

impl Held {
    /// Records in the lock file that a database exists, so that its loss is noticed even if no other trace remains.
    fn mark_created(&self) -> io::Result<()> {
        if self.0.metadata()?.len() == 0 {
            write_at(&self.0, MADE, 0)?;
            self.0.sync_all()?;
        }
        Ok(())
    }

    /// Clears the mark set by [`mark_overwritten`].
    pub fn mark_restored(&self) -> io::Result<()> {
        self.mark_created()?;
        self.0.set_len(MADE.len() as u64)
    }
}

/// Marks the lock file at `lock` so that no server opens the database until a backup is restored.
pub fn mark_overwritten(lock: &Path) {
    let noted = OpenOptions::new().write(true).open(lock).and_then(|lock| {
        // The length is the mark. The text is for people, and Windows refuses it while the file is locked.
        lock.set_len((MADE.len() + OVERWRITTEN.len()) as u64)?;
        let _ = write_at(&lock, OVERWRITTEN, MADE.len() as u64);
        lock.sync_all()
    });
    if let Err(error) = noted {
        tracing::error!(%error, "cannot record that the database was overwritten");
    }
}

fn write_at(mut file: &File, text: &[u8], offset: u64) -> io::Result<()> {
    file.seek(SeekFrom::Start(offset))?;
    file.write_all(text)
}

/// Returns the path of SQLite's write-ahead log, which holds commits that are not yet in the database file.
pub fn wal(database: &Path) -> PathBuf {
    beside(database, "-wal")
}

/// Returns the path of the index of [`wal`], which SQLite can rebuild.
pub fn wal_index(database: &Path) -> PathBuf {
    beside(database, "-shm")
}

/// Returns the path of the rollback journal, which SQLite uses when it writes without a [`wal`].
pub fn journal(database: &Path) -> PathBuf {
    beside(database, "-journal")
}

/// Returns the path of the blob directory that belongs to a database file.
pub fn files_of(database: &Path) -> PathBuf {
    beside(database, "-files")
}

fn beside(database: &Path, suffix: &str) -> PathBuf {
    let mut name = database.as_os_str().to_owned();
    name.push(suffix);
    name.into()
}

/// Returns the parent directory of `path`, or `.` if it names none.
pub fn dir_of(path: &Path) -> &Path {
    path.parent()
        .filter(|directory| !directory.is_empty())
        .unwrap_or(Path::new("."))
}

/// Syncs the parent directory of `path`, so that its entries survive a power cut.
pub fn sync_dir(path: &Path) -> io::Result<()> {
    platform::sync_entries(dir_of(path))
}
