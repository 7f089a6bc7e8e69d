//! Classification of PostgreSQL errors, and startup errors.

use tokio_postgres::error::SqlState;

use crate::data_dir::DataDirError;
use crate::error::{Corrupt, StoreError};
use crate::sql::SqlError;

#[derive(Debug, thiserror::Error)]
pub enum PostgresError {
    #[error("{}", describe(.0))]
    Database(#[from] tokio_postgres::Error),
    #[error(transparent)]
    Damaged(#[from] Corrupt),
    #[error("this node timed out, and other nodes took over its shards")]
    Taken,
}

/// A failure to open the PostgreSQL database at startup.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// The data directory, which still holds blobs and secrets, cannot be used.
    #[error(transparent)]
    Directory(#[from] DataDirError),
    #[error("invalid DATABASE_URL: {0}; the format is postgres://USER:PASSWORD@HOST/DATABASE")]
    Address(String),
    #[error(
        "a server of an older version is using the database of DATABASE_URL, and this version must upgrade the schema; stop all older servers, then start this one (jobs resume where they were)"
    )]
    InUse,
    #[error(
        "the database has schema {found}, but this version supports up to {known}; use the newer program"
    )]
    Newer { found: i32, known: i32 },
    #[error(
        "DATABASE_URL points to a connection pooler (such as PgBouncer) in transaction or statement mode, which does not keep settings, prepared statements or LISTEN; use the database's direct address, or a pool in session mode"
    )]
    Pooler,
    #[error(
        "the role of DATABASE_URL has no permission to create the schema `cluster`; grant it CREATE on the database, or run `CREATE SCHEMA cluster AUTHORIZATION role` as an administrator"
    )]
    NoSchema,
    #[error("the database is PostgreSQL {0}; version 14 or later is needed")]
    Old(String),
    #[error("cannot use the database of DATABASE_URL: {0}")]
    Database(String),
}

impl From<SqlError> for PostgresError {
    fn from(error: SqlError) -> Self {
        error.into_native()
    }
}

impl From<PostgresError> for OpenError {
    fn from(error: PostgresError) -> Self {
        Self::Database(error.to_string())
    }
}

/// Returns PostgreSQL's message and code, or else the cause of the connection failure.
pub(super) fn describe(error: &tokio_postgres::Error) -> String {
    if let Some(db_error) = error.as_db_error() {
        return format!("{} ({})", db_error.message(), db_error.code().code());
    }
    let cause = std::error::Error::source(error);
    cause.map_or_else(|| error.to_string(), |cause| format!("{error}: {cause}"))
}

impl PostgresError {
    /// Returns whether the transaction conflicted with another node's, so that a retry may succeed.
    pub(super) fn is_collision(&self) -> bool {
        let Self::Database(error) = self else {
            return false;
        };
        let codes = [
            SqlState::T_R_DEADLOCK_DETECTED,
            SqlState::T_R_SERIALIZATION_FAILURE,
            SqlState::UNIQUE_VIOLATION,
        ];
        error.code().is_some_and(|code| codes.contains(code))
    }

    pub(super) fn is_permission_denied(&self) -> bool {
        matches!(self, Self::Database(error) if error.code() == Some(&SqlState::INSUFFICIENT_PRIVILEGE))
    }

    /// Classifies the error for the store's callers.
    pub(super) fn kind(&self) -> StoreError {
        match self {
            Self::Damaged(_) => StoreError::Damaged,
            Self::Taken => StoreError::Taken,
            Self::Database(error) if is_read_only_host(error) => StoreError::ReadOnly,
            Self::Database(error) => error.code().map_or(StoreError::Away, of_code),
        }
    }
}

/// `tokio-postgres` reports a host that fails `target_session_attrs` as an I/O error of its own making.
fn is_read_only_host(error: &tokio_postgres::Error) -> bool {
    let cause = std::error::Error::source(error).and_then(|it| it.downcast_ref::<std::io::Error>());
    cause.is_some_and(|it| {
        it.kind() == std::io::ErrorKind::PermissionDenied && it.raw_os_error().is_none()
    })
}

/// The first two characters of a code are its class: <https://www.postgresql.org/docs/current/errcodes-appendix.html>.
fn of_code(code: &SqlState) -> StoreError {
    if *code == SqlState::DISK_FULL {
        return StoreError::Full;
    }
    if *code == SqlState::READ_ONLY_SQL_TRANSACTION {
        return StoreError::ReadOnly;
    }
    if *code == SqlState::IDLE_IN_TRANSACTION_SESSION_TIMEOUT {
        return StoreError::Away;
    }
    match code.code().get(..2) {
        // Connection exception, operator intervention, insufficient resources (such as too many connections).
        Some("08" | "57" | "53") => StoreError::Away,
        // Data exception, constraint violation, program limit exceeded.
        Some("22" | "23" | "54") => StoreError::Rejected,
        // Transaction rollback (such as a deadlock), object not in prerequisite state (such as a lock timeout).
        Some("40" | "55") => StoreError::Locked,
        Some("58") => StoreError::Disk,
        Some("XX") => StoreError::Damaged,
        _ => StoreError::Failed,
    }
}
