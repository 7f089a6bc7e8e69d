//! Classification of SQLite errors, and startup errors.

use rusqlite::ErrorCode;

use crate::data_dir::{DATABASE, DataDirError};
use crate::error::{Corrupt, StoreError};

/// A failure to open the SQLite database at startup.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    #[error(transparent)]
    Directory(#[from] DataDirError),
    #[error(
        "{DATABASE} in the data directory is not a database of this program; set DATA_DIR to another directory"
    )]
    Foreign,
    #[error(
        "the database has schema {found}, but this version supports up to {known}; use the newer program"
    )]
    Newer { found: usize, known: usize },
    #[error(
        "the database {DATABASE} in the data directory is damaged; restore a backup (`cluster-server restore FILE`), or set DATA_DIR to another directory"
    )]
    Damaged,
    #[error("cannot open the database {DATABASE} in the data directory: {0}")]
    Sqlite(rusqlite::Error),
}

impl From<Corrupt> for rusqlite::Error {
    fn from(corrupt: Corrupt) -> Self {
        Self::FromSqlConversionFailure(0, rusqlite::types::Type::Blob, corrupt.into())
    }
}

impl From<rusqlite::Error> for OpenError {
    fn from(error: rusqlite::Error) -> Self {
        if classify(&error) == StoreError::Damaged {
            Self::Damaged
        } else {
            Self::Sqlite(error)
        }
    }
}

/// Classifies a SQLite error for the store's callers.
pub(super) fn classify(error: &rusqlite::Error) -> StoreError {
    match error.sqlite_error_code() {
        Some(ErrorCode::DiskFull) => StoreError::Full,
        Some(ErrorCode::DatabaseBusy | ErrorCode::DatabaseLocked) => StoreError::Locked,
        Some(ErrorCode::DatabaseCorrupt | ErrorCode::NotADatabase) => StoreError::Damaged,
        Some(
            ErrorCode::SystemIoFailure
            | ErrorCode::ReadOnly
            | ErrorCode::CannotOpen
            | ErrorCode::PermissionDenied,
        ) => StoreError::Disk,
        Some(ErrorCode::ConstraintViolation | ErrorCode::TooBig | ErrorCode::TypeMismatch) => {
            StoreError::Rejected
        }
        None if is_unreadable(error) => StoreError::Damaged,
        None if is_unwritable(error) => StoreError::Rejected,
        _ => StoreError::Failed,
    }
}

/// Returns whether a stored value could not be decoded.
const fn is_unreadable(error: &rusqlite::Error) -> bool {
    matches!(
        error,
        rusqlite::Error::FromSqlConversionFailure(..)
            | rusqlite::Error::InvalidColumnType(..)
            | rusqlite::Error::IntegralValueOutOfRange(..)
    )
}

/// Returns whether a parameter could not be converted to an SQL value.
const fn is_unwritable(error: &rusqlite::Error) -> bool {
    matches!(error, rusqlite::Error::ToSqlConversionFailure(_))
}
