//! Migration of all data from SQLite to PostgreSQL, and back.
//!
//! Each direction is one transaction, so an interrupted run changes nothing. Counts and sums are compared on both sides
//! before the commit. Blobs stay where they are.

mod jobs;
mod tables;

use std::fmt;
use std::path::{Path, PathBuf};

use rusqlite::{Connection, OpenFlags};

use super::postgres::{self, PostgresError};
use super::sqlite;
use crate::data_dir::{DataDir, DataDirError};
use jobs::Sums;

/// A failed migration. Nothing was changed.
#[derive(Debug, thiserror::Error)]
pub enum MoveError {
    /// The data directory is in use or unusable.
    #[error(transparent)]
    Directory(#[from] DataDirError),
    #[error(
        "there is no database in the data directory {0}; set DATA_DIR (--data-dir) to that of the server"
    )]
    Nothing(PathBuf),
    #[error(
        "the database of DATABASE_URL already contains jobs, workers or invites; use an empty database"
    )]
    Taken,
    #[error("{0} exists; choose another name")]
    Exists(PathBuf),
    /// The PostgreSQL database cannot be opened.
    #[error(transparent)]
    Server(#[from] postgres::OpenError),
    /// The SQLite database cannot be opened.
    #[error(transparent)]
    File(#[from] sqlite::OpenError),
    #[error("migration failed: {0}; nothing was changed")]
    Failed(String),
    #[error(
        "migration check failed for {what}: read {read}, but wrote {written}; nothing was changed"
    )]
    Differs {
        /// The name of the count that differs.
        what: String,
        read: u64,
        written: u64,
    },
}

impl From<PostgresError> for MoveError {
    fn from(error: PostgresError) -> Self {
        Self::Failed(error.to_string())
    }
}

impl From<rusqlite::Error> for MoveError {
    fn from(error: rusqlite::Error) -> Self {
        Self::Failed(error.to_string())
    }
}

/// A summary of a migration, displayed to the operator.
#[derive(Debug)]
pub struct Moved {
    sums: Sums,
    rows: u64,
    /// The destination, if it is a SQLite file.
    file: Option<PathBuf>,
}

impl fmt::Display for Moved {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { sums, rows, file } = self;
        writeln!(
            f,
            "Moved {} jobs with {} completed shards and {} results, and {rows} other entries; both sides agree.",
            sums.jobs, sums.completed, sums.results
        )?;
        match file {
            None => writeln!(
                f,
                "Start the server with the same DATABASE_URL and DATA_DIR. The SQLite file is unchanged; delete it once the server works."
            ),
            Some(file) => writeln!(
                f,
                "Put it in place with `cluster-server restore {}`, without DATABASE_URL.",
                file.display()
            ),
        }
    }
}

/// Copies the SQLite database of a data directory, which no server may be using, into an empty PostgreSQL database at
/// `url`. An error changes nothing.
pub fn into_server(data_dir: &Path, url: &str) -> Result<Moved, MoveError> {
    let directory = DataDir(data_dir);
    if !directory.database().exists() {
        return Err(MoveError::Nothing(data_dir.into()));
    }
    let _held = directory.hold()?;
    directory.check_whole()?;
    let mut file = Connection::open(directory.database())?;
    sqlite::migrate(&mut file)?;
    let mut connection = postgres::connect(url)?;
    for table in ["jobs", "workers", "invites"] {
        if connection.has(&format!("SELECT 1 FROM {table} LIMIT 1"), &[])? {
            return Err(MoveError::Taken);
        }
    }
    let transaction = file.transaction()?;
    connection.run("BEGIN")?;
    let rows = tables::to_server(&transaction, &mut connection)?;
    let sums = jobs::to_server(&transaction, &mut connection)?;
    sums.check(&Sums::of_server(&mut connection)?)?;
    connection.run("COMMIT")?;
    Ok(Moved {
        sums,
        rows,
        file: None,
    })
}

/// Writes a snapshot of the PostgreSQL database at `url` to a new SQLite file. Servers may keep running. An error
/// leaves no file.
pub fn into_file(url: &str, path: &Path) -> Result<Moved, MoveError> {
    if path.exists() {
        return Err(MoveError::Exists(path.into()));
    }
    let mut connection = postgres::connect(url)?;
    connection.run("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY")?;
    let directory = crate::data_dir::dir_of(path);
    let failed = |error: std::io::Error| MoveError::Failed(error.to_string());
    let draft = tempfile::NamedTempFile::new_in(directory).map_err(failed)?;
    let mut file = Connection::open_with_flags(draft.path(), OpenFlags::SQLITE_OPEN_READ_WRITE)?;
    sqlite::migrate(&mut file)?;
    let transaction = file.transaction()?;
    let rows = tables::to_file(&mut connection, &transaction)?;
    let sums = jobs::to_file(&mut connection, &transaction)?;
    sums.check(&Sums::of_file(&transaction)?)?;
    transaction.commit()?;
    file.close().map_err(|(_, error)| error)?;
    draft.as_file().sync_all().map_err(failed)?;
    draft
        .persist_noclobber(path)
        .map_err(|error| failed(error.error))?;
    Ok(Moved {
        sums,
        rows,
        file: Some(path.into()),
    })
}

#[cfg(test)]
mod tests;
