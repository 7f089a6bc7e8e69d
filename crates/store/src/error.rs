//! Errors of the database, and the future that carries them.

use std::future::Future;
use std::pin::Pin;

/// Answer of a store.
pub(crate) type StoreFuture<T> = Pin<Box<dyn Future<Output = Result<T, StoreError>> + Send>>;

/// Why something is not stored or cannot be read. The texts are shown to clients.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StoreError {
    /// No room.
    #[error("the disk is full")]
    Full,
    /// Somebody else holds the database.
    #[error("the database is locked")]
    Locked,
    /// The file is not what was written.
    #[error("the database is damaged")]
    Damaged,
    /// What is written would be gone at the next start.
    #[error("a file of the database was moved, removed or replaced")]
    Moved,
    /// It cannot be reached.
    #[error("the database cannot be reached")]
    Away,
    /// Other servers that share it have gone on without this one, which begins anew.
    #[error("this node timed out, and other nodes took over its shards")]
    Taken,
    /// A change breaks a rule of the database: it is never taken, whatever becomes of others.
    #[error("the database rejected the change")]
    Refused,
    /// The disk fails or may not be written.
    #[error("the disk cannot be used")]
    Disk,
    /// It is a standby, or was made read-only.
    #[error("the database is read-only")]
    ReadOnly,
    /// Too much waits for it already; what was asked does not happen.
    #[error("the database's write queue is full")]
    Busy,
    /// It has not answered yet; what was asked may still happen.
    #[error("the database did not respond in time; the change may still be applied")]
    Slow,
    /// A delta came before its predecessor.
    #[error("delta {seq} does not follow {stored}")]
    Gap {
        /// What is stored.
        stored: u64,
        /// What came.
        seq: u64,
    },
    /// The job that a delta belongs to is not stored, or has ended.
    #[error("the job has ended or does not exist")]
    JobNotOpen,
    /// No such job, or none any more.
    #[error("the job is no longer stored")]
    UnknownJob,
    /// The store was closed.
    #[error("the server is stopping")]
    Closed,
    /// Anything else; it is logged where it happens.
    #[error("the database failed; see the server log")]
    Failed,
}

impl StoreError {
    /// Whether a delta that follows those that are stored fares so for good, while others may fare
    /// well.
    pub const fn is_refusal(&self) -> bool {
        match self {
            Self::Refused | Self::Gap { .. } | Self::JobNotOpen => true,
            Self::Full
            | Self::Locked
            | Self::Damaged
            | Self::Moved
            | Self::Away
            | Self::Taken
            | Self::Disk
            | Self::ReadOnly
            | Self::Busy
            | Self::Slow
            | Self::UnknownJob
            | Self::Closed
            | Self::Failed => false,
        }
    }
}

/// A column does not hold a valid value.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Corrupt(Box<dyn std::error::Error + Send + Sync>);

pub(crate) fn corrupt(cause: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> Corrupt {
    Corrupt(cause.into())
}
