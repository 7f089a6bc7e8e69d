//! Classification of PostgreSQL errors, and startup errors.

use tokio_postgres::error::SqlState;

use crate::data_dir::DataDirError;
use crate::error::{Corrupt, StoreError};
use crate::sql::SqlError;

/// Something went wrong between us and the database.
#[derive(Debug, thiserror::Error)]
pub enum PostgresError {
    #[error("{}", describe(.0))]
    Database(#[from] tokio_postgres::Error),
    #[error(transparent)]
    Damaged(#[from] Corrupt),
    /// Other servers have given back what this one had.
    #[error("this node timed out, and other nodes took over its shards")]
    Taken,
}

/// Why the database cannot be used. The texts say what to do.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// The data folder, where files and secrets are.
    #[error(transparent)]
    Folder(#[from] DataDirError),
    /// Not the address of a database.
    #[error("invalid DATABASE_URL: {0}; the format is postgres://USER:PASSWORD@HOST/DATABASE")]
    Address(String),
    /// A server of before, which does not share, runs on it.
    #[error(
        "a server of an older version is using the database of DATABASE_URL, and this version must upgrade the schema; stop all older servers, then start this one (jobs resume where they were)"
    )]
    InUse,
    /// Written by a later version of this program.
    #[error(
        "the database has schema {found}, but this version supports up to {known}; use the newer program"
    )]
    Newer {
        /// In the database.
        found: i32,
        /// Known here.
        known: i32,
    },
    /// Server connections are shared between clients.
    #[error(
        "DATABASE_URL points to a connection pooler (such as PgBouncer) in transaction or statement mode, which does not keep settings, prepared statements or LISTEN; use the database's direct address, or a pool in session mode"
    )]
    Pooler,
    /// The role may not create the schema.
    #[error(
        "the role of DATABASE_URL has no permission to create the schema `cluster`; grant it CREATE on the database, or run `CREATE SCHEMA cluster AUTHORIZATION role` as an administrator"
    )]
    NoSchema,
    /// It lacks what we need.
    #[error("the database is PostgreSQL {0}; version 14 or later is needed")]
    Old(String),
    /// Anything else that it says.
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

/// What the server said, or else why there is no connection to it.
pub(super) fn describe(error: &tokio_postgres::Error) -> String {
    if let Some(said) = error.as_db_error() {
        return format!("{} ({})", said.message(), said.code().code());
    }
    let cause = std::error::Error::source(error);
    cause.map_or_else(|| error.to_string(), |cause| format!("{error}: {cause}"))
}

impl PostgresError {
    /// Another server has written the same at the same moment: once more, it may be taken.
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

    /// What it means for who waits for the store.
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
        // Connections; an operator; resources, of which connections are one.
        Some("08" | "57" | "53") => StoreError::Away,
        // Values, rules, limits of the program.
        Some("22" | "23" | "54") => StoreError::Refused,
        // Deadlocks; locks.
        Some("40" | "55") => StoreError::Locked,
        Some("58") => StoreError::Disk,
        Some("XX") => StoreError::Damaged,
        _ => StoreError::Failed,
    }
}
