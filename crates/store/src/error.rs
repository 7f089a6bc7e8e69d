//! Errors of the database, and the future that carries them.

use std::future::Future;
use std::pin::Pin;

pub(crate) type StoreFuture<T> = Pin<Box<dyn Future<Output = Result<T, StoreError>> + Send>>;

/// A failed database read or write. The messages are shown to clients.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StoreError {
    #[error("the disk is full")]
    Full,
    /// Another connection holds a lock.
    #[error("the database is locked")]
    Locked,
    #[error("the database is damaged")]
    Damaged,
    /// Anything written now would be missing at the next start.
    #[error("a file of the database was moved, removed or replaced")]
    Moved,
    #[error("the database cannot be reached")]
    Away,
    /// The other nodes have retired this one, which must restart.
    #[error("this node timed out, and other nodes took over its shards")]
    Taken,
    /// The change itself violates a constraint, so a retry cannot succeed.
    #[error("the database rejected the change")]
    Rejected,
    /// An I/O error, or missing write permission.
    #[error("the disk cannot be used")]
    Disk,
    /// The database is a standby, or was made read-only.
    #[error("the database is read-only")]
    ReadOnly,
    /// The write was not queued, and will not happen.
    #[error("the database's write queue is full")]
    Busy,
    #[error("the database did not respond in time; the change may still be applied")]
    Slow,
    /// A delta arrived before its predecessor.
    #[error("delta {seq} does not follow {stored}")]
    Gap {
        /// The sequence number of the last stored delta.
        stored: u64,
        /// The sequence number of the rejected delta.
        seq: u64,
    },
    /// A delta belongs to a job that has ended or does not exist.
    #[error("the job has ended or does not exist")]
    JobNotOpen,
    #[error("the job is no longer stored")]
    UnknownJob,
    /// The store was closed.
    #[error("the server is stopping")]
    Closed,
    /// Any other error. Its cause is logged where it occurs.
    #[error("the database failed; see the server log")]
    Failed,
}

impl StoreError {
    /// Returns whether the error permanently rejects this one write, while other writes may succeed.
    pub const fn is_rejection(&self) -> bool {
        match self {
            Self::Rejected | Self::Gap { .. } | Self::JobNotOpen => true,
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
