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
/// What the folder is called among those of servers that share a database.
const NODE: &str = "node";
/// A new database before it takes its place.
const NEW: &str = "cluster.db.new";
/// A restored database before it takes its place.
const RESTORING: &str = "cluster.db.restoring";
/// A restored database that is about to take its place; the time stands between them.
const PLACING: (&str, &str) = ("cluster-restoring-", ".db");
/// A database that a restored one has replaced; the time stands between them.
const REPLACED: (&str, &str) = ("cluster-replaced-", ".db");

/// What stands in [`LOCK`] once a database was made.
const MADE: &[u8] = b"A database was made in this folder.\n";
/// What stands after it while the database is a mixture of two.
const OVERWRITTEN: &[u8] = b"It was written over.\n";

/// Why the folder cannot be used. The texts say what to do.
#[derive(Debug, thiserror::Error)]
pub enum DataDirError {
    /// It cannot be read or written.
    #[error("cannot use the data directory {path}: {cause}; set DATA_DIR to a writable directory")]
    Unusable {
        /// Which folder.
        path: PathBuf,
        /// What went wrong.
        cause: io::Error,
    },
    /// Another server runs on it.
    #[error(
        "another server uses the data directory {0}; stop it, or choose another directory (DATA_DIR, --data-dir)"
    )]
    InUse(PathBuf),
    /// The database has lost what was in it.
    #[error(
        "{DATABASE} in the data directory is empty, so it was truncated; restore a backup (`cluster-server restore FILE`), or remove it and the file `lock` to start again without its jobs"
    )]
    Empty,
    /// A database was there, but not any more.
    #[error(
        "{DATABASE} is missing in the data directory, where it existed before; move it back, restore a backup (`cluster-server restore FILE`), or remove {DATABASE}-wal, {DATABASE}.restoring and lock to start again without its jobs"
    )]
    Missing,
    /// Putting a backup in its place was cut short.
    #[error(
        "{DATABASE} in the data directory was being replaced by a backup when the restore was interrupted; run it again: `cluster-server restore FILE`"
    )]
    HalfRestored,
    /// Another was copied over it under a server.
    #[error(
        "{DATABASE} in the data directory was overwritten while a server was using it and is inconsistent; stop the server and restore a backup (`cluster-server restore FILE`)"
    )]
    Overwritten,
}

/// A data folder, whoever uses it.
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

    /// The name of a restored database that is about to take its place since `time`.
    pub fn placing_since(self, time: &str) -> PathBuf {
        let (before, after) = PLACING;
        self.0.join(format!("{before}{time}{after}"))
    }

    /// The name of a database that was replaced at `time`.
    pub fn replaced_at(self, time: &str) -> PathBuf {
        let (before, after) = REPLACED;
        self.0.join(format!("{before}{time}{after}"))
    }

    /// What the folder is called among those of servers that share a database: random, made once. A copy of the folder
    /// is called something else, as the file in it is another.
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

    /// Makes the folder, and those above it, so that only its owner can look into it.
    pub fn make(self) -> io::Result<()> {
        platform::create_private_dir(self.0)
    }

    /// Takes the folder for this process.
    ///
    /// # Errors
    /// [`DataDirError::InUse`], [`DataDirError::Unusable`].
    pub fn hold(self) -> Result<Held, DataDirError> {
        let file = platform::open_private(&self.lock_file(), false)
            .map_err(|cause| self.unusable(cause))?;
        match file.try_lock() {
            Ok(()) => Ok(Held(file)),
            Err(TryLockError::WouldBlock) => Err(DataDirError::InUse(self.0.into())),
            Err(TryLockError::Error(cause)) => Err(self.unusable(cause)),
        }
    }

    /// The error for a folder that cannot be used.
    pub fn unusable(self, cause: io::Error) -> DataDirError {
        DataDirError::Unusable {
            path: self.0.into(),
            cause,
        }
    }

    /// The database; if there never was one, `make` makes it in an empty file.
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

    /// Whether there is one; false where there never was.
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

    /// A database appears under its name only when it is whole, so that an empty file of this name is never
    /// one that was about to be made.
    fn publish(self, draft: NamedTempFile) -> io::Result<()> {
        draft.as_file().sync_all()?;
        draft.persist_noclobber(self.database())?;
        sync_dir(&self.database())
    }

    /// Refuses a folder where a restored database is about to take its place, or where another was written
    /// over the database.
    ///
    /// # Errors
    /// [`DataDirError`]: so it is, or the folder cannot be read.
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

    /// Since when a restored database is about to take its place, if one is.
    pub fn placing(self) -> io::Result<Option<String>> {
        let (before, after) = PLACING;
        for entry in std::fs::read_dir(self.0)? {
            let name = entry?.file_name();
            let time = name
                .to_str()
                .and_then(|name| name.strip_prefix(before)?.strip_suffix(after));
            if let Some(time) = time {
                return Ok(Some(time.to_owned()));
            }
        }
        Ok(None)
    }

    /// An empty file for a database that is going to be restored.
    pub fn restoring(self) -> io::Result<NamedTempFile> {
        self.draft(RESTORING)
    }

    /// Whether a file is what [`Self::restoring`] replaces.
    pub fn is_restoring(self, file: &Path) -> bool {
        let same = |draft: PathBuf| Some(file.canonicalize().ok()? == draft);
        let draft = self.0.join(RESTORING).canonicalize().ok();
        draft.and_then(same).unwrap_or(false)
    }

    /// An empty file for its owner alone, in the place of what an earlier attempt left there.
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

    /// Whether `path` in `folder`, both without links, is a file that a server works with, under
    /// whatever name.
    pub fn works_with(self, folder: &Path, path: &Path) -> io::Result<bool> {
        let database = self.database().canonicalize()?;
        let beside = [wal(&database), wal_index(&database)];
        if folder.starts_with(self.0.canonicalize()?) || beside.iter().any(|it| it == path) {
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

    /// Writes the secrets for their owner alone, all of them or nothing, so that they are there after a power cut.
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

/// Bytes that any change of the database takes, and its index now and then.
const LEAST_ROOM: usize = 64 * 1024;

/// Whether the folder of `path` has no room for more, on its disk or for this user.
pub fn is_full(path: &Path) -> bool {
    let write = || {
        let mut probe = tempfile::tempfile_in(dir_of(path))?;
        probe.write_all(&[0; LEAST_ROOM])?;
        probe.sync_data()
    };
    write().is_err_and(|error: io::Error| has_no_room(&error))
}

/// Whether something was not written for want of room.
pub fn has_no_room(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded
    )
}

/// A data folder that is this process's, as long as this lives.
#[derive(Debug)]
pub struct Held(File);

impl Held {
    /// Makes a missing database known as missing, even where nothing else is left of it.
    fn mark_created(&self) -> io::Result<()> {
        if self.0.metadata()?.len() == 0 {
            write_at(&self.0, MADE, 0)?;
            self.0.sync_all()?;
        }
        Ok(())
    }

    /// The database is a whole again.
    pub fn mark_restored(&self) -> io::Result<()> {
        self.mark_created()?;
        self.0.set_len(MADE.len() as u64)
    }
}

/// Keeps servers from the database until another is restored. `lock` is the path of that file.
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

/// The file beside a database where SQLite keeps what is committed but not yet in it.
pub fn wal(database: &Path) -> PathBuf {
    beside(database, "-wal")
}

/// The index of [`wal`], which can be made of it.
pub fn wal_index(database: &Path) -> PathBuf {
    beside(database, "-shm")
}

/// What SQLite has beside a database without [`wal`] while it writes.
pub fn journal(database: &Path) -> PathBuf {
    beside(database, "-journal")
}

/// The folder beside a database where the files and data sets lie that it tells of.
pub fn files_of(database: &Path) -> PathBuf {
    beside(database, "-files")
}

fn beside(database: &Path, suffix: &str) -> PathBuf {
    let mut name = database.as_os_str().to_owned();
    name.push(suffix);
    name.into()
}

/// The folder that `path` is in.
pub fn dir_of(path: &Path) -> &Path {
    path.parent()
        .filter(|folder| !folder.as_os_str().is_empty())
        .unwrap_or(Path::new("."))
}

/// Makes names in the folder of `path` survive a power cut.
pub fn sync_dir(path: &Path) -> io::Result<()> {
    platform::sync_entries(dir_of(path))
}
