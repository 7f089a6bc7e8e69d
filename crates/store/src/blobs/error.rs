//! Errors of the blob store.

use std::io;

use shared::ids::Digest32;

use super::budget::Exhausted;
use crate::StoreError;

/// An error of the blob store. It is wrapped in an [`io::Error`] to pass through [`io::Write`].
#[derive(Debug, thiserror::Error)]
pub enum BlobError {
    #[error("the file exceeds the limit of {max} bytes")]
    TooLarge { max: u64 },
    /// The blob does not fit now, but would once enough space has been freed.
    #[error(transparent)]
    Exhausted(#[from] Exhausted),
    /// The blob would not fit even if nothing else were stored.
    #[error(transparent)]
    LargerThanQuota(Exhausted),
    /// The hashes of files that are referred to but not stored.
    #[error("{} files are missing", .0.len())]
    Missing(Vec<Digest32>),
    #[error("the items refer to more than {max} files")]
    TooManyFiles { max: usize },
    /// An item that may refer to files is not valid JSON.
    #[error("item {number} cannot be read: {cause}")]
    Item {
        number: u64,
        cause: serde_json::Error,
    },
    /// The upload cannot be parsed as a dataset.
    #[error(transparent)]
    Dataset(datasets::ReadError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("the disk cannot be used: {0}")]
    Io(io::Error),
}

impl From<io::Error> for BlobError {
    fn from(error: io::Error) -> Self {
        error.downcast().unwrap_or_else(Self::Io)
    }
}

impl From<BlobError> for io::Error {
    fn from(error: BlobError) -> Self {
        Self::other(error)
    }
}

impl From<datasets::ReadError> for BlobError {
    fn from(error: datasets::ReadError) -> Self {
        if let datasets::DatasetError::Io(error) = error.cause {
            error.into()
        } else {
            Self::Dataset(error)
        }
    }
}
