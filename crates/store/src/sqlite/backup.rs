//! Online backup and restore of the SQLite database.
//!
//! A backup counts only after it has been read back in full. Blobs are in a directory beside it, named after it.
//! Secrets are not included.

mod swap;
mod target;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fmt, io};

use rusqlite::{Connection, OpenFlags, params};
use tempfile::{NamedTempFile, PersistError};

use super::errors::{OpenError, classify};
use super::readers::BUSY_TIMEOUT;
use super::schema;
use super::sql::Db;
use crate::blob_index::Stored;
use crate::blobs::BlobDir;
use crate::data_dir;
use crate::data_dir::{DataDir, DataDirError};
use crate::error::StoreError;
use crate::tables::all_blobs;
use target::Target;

/// A failed backup or restore.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    #[error(
        "there is no database in the data directory {0}; set DATA_DIR (--data-dir) to that of the server"
    )]
    NoDatabase(PathBuf),
    #[error("there is no file {0}")]
    NoFile(PathBuf),
    #[error("{0} exists; choose another name, or replace it with --force")]
    Exists(PathBuf),
    #[error("{0} is in the data directory, or is one of its files; choose a path elsewhere")]
    InDataDir(PathBuf),
    /// Not even `--force` replaces such a path.
    #[error("{0} exists and is not a file; choose another name")]
    NotAFile(PathBuf),
    /// A WAL or journal file lies beside the destination.
    #[error("{0} would be mistaken for a part of the backup; remove it, or choose another name")]
    Beside(PathBuf),
    /// The source is the temporary file that a restore overwrites first.
    #[error("{0} was left by an interrupted restore; restore the backup itself")]
    Draft(PathBuf),
    #[error("{0} is not a database of this program")]
    Foreign(PathBuf),
    #[error(
        "{path} has schema {found}, but this version supports up to {known}; use the newer program"
    )]
    Newer {
        path: PathBuf,
        found: usize,
        known: usize,
    },
    #[error("{path} is damaged: {what}; nothing was changed")]
    Damaged {
        path: PathBuf,
        /// SQLite's description of the damage.
        what: String,
    },
    /// SQLite accepts only UTF-8 paths.
    #[error("the name {0} is not UTF-8; choose another")]
    Name(PathBuf),
    #[error("cannot write {path}: {cause}")]
    Write { path: PathBuf, cause: io::Error },
    /// Any other SQLite error.
    #[error("cannot copy {from} to {to}: {cause}")]
    Copy {
        from: PathBuf,
        to: PathBuf,
        cause: rusqlite::Error,
    },
    #[error(transparent)]
    Directory(#[from] DataDirError),
}

/// A summary of a backup's database.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Content {
    schema: usize,
    jobs: u64,
    unfinished: u64,
}

impl fmt::Display for Content {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            schema,
            jobs,
            unfinished,
        } = self;
        write!(f, "schema {schema}, jobs: {jobs} ({unfinished} unfinished)")
    }
}

/// A summary of the blob directory beside a database.
#[derive(Debug)]
struct Beside {
    directory: PathBuf,
    /// The number of blobs that the database refers to.
    known: usize,
    /// The number of those that exist in the directory.
    there: usize,
}

impl fmt::Display for Beside {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (directory, there) = (self.directory.display(), self.there);
        let missing = self.known.saturating_sub(there);
        if there > 0 {
            writeln!(f, "Files and datasets are in {directory}: {there}.")?;
        }
        if missing > 0 {
            writeln!(
                f,
                "Files and datasets are missing in {directory}: {missing}. Upload them again if they are needed."
            )?;
        }
        Ok(())
    }
}

/// A summary of a finished backup, displayed to the operator.
#[derive(Debug)]
pub struct Backup {
    file: PathBuf,
    content: Content,
    beside: Beside,
}

impl fmt::Display for Backup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (file, content) = (self.file.display(), &self.content);
        writeln!(f, "Wrote {file}: {content}.")?;
        self.beside.fmt(f)?;
        if self.beside.there > 0 {
            writeln!(
                f,
                "That directory is a part of the backup: keep both together."
            )?;
        }
        writeln!(
            f,
            "Secrets are not in it: keep those of the server as well."
        )
    }
}

/// A summary of a finished restore, displayed to the operator.
#[derive(Debug)]
pub struct Restored {
    file: PathBuf,
    content: Content,
    beside: Beside,
    replaced: Option<PathBuf>,
}

impl fmt::Display for Restored {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (file, content) = (self.file.display(), &self.content);
        writeln!(f, "Restored {file}: {content}.")?;
        self.beside.fmt(f)?;
        writeln!(
            f,
            "Bans, revocations and uses of invites since it was made are not in it: repeat the bans and revocations that still matter."
        )?;
        match &self.replaced {
            Some(replaced) => writeln!(f, "What was there is kept as {}.", replaced.display()),
            None => writeln!(
                f,
                "Secrets are not in it: copy the server's secrets into the data directory as well."
            ),
        }
    }
}

/// Writes a snapshot of a data directory's database to a file that only its owner can read. A running server is not
/// blocked. An error before the final rename leaves `file` unchanged.
pub fn backup(data_dir: &Path, file: &Path, force: bool) -> Result<Backup, BackupError> {
    let directory = DataDir(data_dir);
    let database = directory.database();
    directory.check_whole()?;
    if !database.exists() {
        return Err(BackupError::NoDatabase(data_dir.into()));
    }
    let target = Target::new(directory, file, force)?;
    let written = writing(file);
    let draft = target.draft().map_err(&written)?;
    let (ours, beside) = (BlobDir::of(&database), BlobDir::of(file));
    // Link the blobs twice: some may be deleted after the snapshot, and others added just before it.
    beside.add_all_of(&ours).map_err(&written)?;
    let (content, known) = copy(&database, &draft, file)?;
    beside.add_all_of(&ours).map_err(&written)?;
    draft.as_file().sync_all().map_err(&written)?;
    if force {
        draft.persist(file).map_err(|error| written(error.error))?;
    } else {
        draft
            .persist_noclobber(file)
            .map_err(|PersistError { error, .. }| {
                if error.kind() == io::ErrorKind::AlreadyExists {
                    BackupError::Exists(file.into())
                } else {
                    written(error)
                }
            })?;
    }
    data_dir::sync_dir(file).map_err(&written)?;
    Ok(Backup {
        file: file.into(),
        content,
        beside: settle(&beside, &known).map_err(written)?,
    })
}

/// Replaces a data directory's database with the backup in `file`. The old database is kept beside it under a name with
/// a timestamp.
///
/// If a server uses the directory or the backup is invalid, nothing is changed. If the swap fails, the restore can be
/// repeated.
pub fn restore(data_dir: &Path, file: &Path) -> Result<Restored, BackupError> {
    if !file.exists() {
        return Err(BackupError::NoFile(file.into()));
    }
    if !file.is_file() {
        return Err(BackupError::NotAFile(file.into()));
    }
    let directory = DataDir(data_dir);
    let unusable = |cause| directory.unusable(cause);
    directory.make().map_err(unusable)?;
    let held = directory.hold()?;
    if directory.is_restoring(file) {
        return Err(BackupError::Draft(file.into()));
    }
    let draft = directory.restoring().map_err(unusable)?;
    let (content, known) = copy(file, &draft, &directory.database())?;
    let (backed_up, ours) = (BlobDir::of(file), BlobDir::of(&directory.database()));
    let replaced = swap::swap_in(directory, draft, &backed_up).map_err(unusable)?;
    held.mark_restored().map_err(unusable)?;
    Ok(Restored {
        file: file.into(),
        content,
        beside: settle(&ours, &known).map_err(unusable)?,
        replaced,
    })
}

/// Deletes the blobs that the database does not refer to, and counts the rest.
fn settle(directory: &BlobDir, known: &BTreeSet<Stored>) -> io::Result<Beside> {
    Ok(Beside {
        directory: directory.path().into(),
        known: known.len(),
        there: directory.keep_only(known)?,
    })
}

fn writing(path: &Path) -> impl Fn(io::Error) -> BackupError {
    move |cause| BackupError::Write {
        path: path.into(),
        cause,
    }
}

/// Copies a snapshot of a database into `draft` and verifies it. `to` is used only in error messages.
fn copy(
    from: &Path,
    draft: &NamedTempFile,
    to: &Path,
) -> Result<(Content, BTreeSet<Stored>), BackupError> {
    let failed = |cause: rusqlite::Error| {
        if classify(&cause) == StoreError::Damaged {
            return damaged(from, cause);
        }
        BackupError::Copy {
            from: from.into(),
            to: to.into(),
            cause,
        }
    };
    let path = draft.path();
    let name = path
        .to_str()
        .ok_or_else(|| BackupError::Name(path.into()))?;
    let source = open(from).map_err(failed)?;
    known_schema(&source, from)?;
    // One compact snapshot. SQLite's backup API would restart on every write by another process.
    let written = source.execute("VACUUM INTO ?1", params![name]);
    drop(source);
    // A full disk leaves the journal behind.
    let _ = std::fs::remove_file(data_dir::journal(path));
    written.map_err(failed)?;
    let copy = open(path).map_err(failed)?;
    check(&copy, from)
}

fn open(path: &Path) -> rusqlite::Result<Connection> {
    let flags = OpenFlags::SQLITE_OPEN_READ_ONLY | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let connection = Connection::open_with_flags(path, flags)?;
    connection.busy_timeout(BUSY_TIMEOUT)?;
    Ok(connection)
}

/// Runs an integrity check on a copy of `original`, and returns its summary and the blobs that it refers to.
fn check(copy: &Connection, original: &Path) -> Result<(Content, BTreeSet<Stored>), BackupError> {
    let schema = known_schema(copy, original)?;
    let found = || -> rusqlite::Result<_> {
        let verdict: String = copy.query_row("PRAGMA integrity_check(1)", (), |row| row.get(0))?;
        let sql =
            "SELECT count(*), count(*) - count(outcome) FROM job_states WHERE outcome IS NOT 5";
        let (jobs, unfinished) = copy.query_row(sql, (), |row| Ok((row.get(0)?, row.get(1)?)))?;
        let content = Content {
            schema,
            jobs,
            unfinished,
        };
        let known = if schema >= schema::WITH_FILES {
            all_blobs(&mut Db(copy)).map_err(rusqlite::Error::from)?
        } else {
            Vec::new()
        };
        Ok((verdict, content, known.into_iter().collect()))
    };
    let (verdict, content, known) = found().map_err(|cause| damaged(original, cause))?;
    if verdict == "ok" {
        Ok((content, known))
    } else {
        Err(damaged(original, verdict))
    }
}

/// Returns the schema version, or an error if the file is not a Cluster database that this release supports.
fn known_schema(connection: &Connection, path: &Path) -> Result<usize, BackupError> {
    match schema::version(connection) {
        Ok(0) | Err(OpenError::Foreign) => Err(BackupError::Foreign(path.into())),
        Ok(version) => Ok(version),
        Err(OpenError::Newer { found, known }) => Err(BackupError::Newer {
            path: path.into(),
            found,
            known,
        }),
        Err(OpenError::Damaged) => Err(damaged(path, "it is truncated or not a database")),
        Err(error) => Err(damaged(path, error)),
    }
}

fn damaged(path: &Path, what: impl fmt::Display) -> BackupError {
    BackupError::Damaged {
        path: path.into(),
        what: what.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Store;
    use crate::data_dir::DATABASE;
    use crate::sqlite::SqliteStore;

    /// Opens and closes the store, as a server does that starts and stops.
    pub(super) fn open_and_close(data_dir: &Path) -> Result<(), OpenError> {
        let store = SqliteStore::open(data_dir, None, crate::nobody())?;
        let runtime = tokio::runtime::Builder::new_current_thread()
            .build()
            .unwrap();
        runtime.block_on(store.close()).unwrap();
        Ok(())
    }

    #[test]
    fn restore_errors_name_the_backup_file() {
        let directory = tempfile::tempdir().unwrap();
        let (data, backup_file) = (directory.path().join("data"), directory.path().join("b.db"));
        open_and_close(&data).unwrap();
        backup(&data, &backup_file, false).unwrap();
        let whole = std::fs::read(&backup_file).unwrap();
        let before = std::fs::read(data.join(DATABASE)).unwrap();
        for kept in [30_000, 5] {
            std::fs::write(&backup_file, &whole[..kept]).unwrap();
            let message = restore(&data, &backup_file).unwrap_err().to_string();
            assert!(
                message.contains("b.db") && message.contains("truncated"),
                "{message}"
            );
            assert!(!message.contains("data directory"), "{message}");
        }
        let message = restore(&data, directory.path()).unwrap_err().to_string();
        assert!(message.contains("is not a file"), "{message}");
        assert_eq!(std::fs::read(data.join(DATABASE)).unwrap(), before);
    }
}
