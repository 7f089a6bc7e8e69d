//! Errors of the blob store.

use std::io;

use shared::ids::Digest32;

use super::budget::Exhausted;
use crate::StoreError;

/// It travels inside of [`io::Error`] where bytes are written through others.
#[derive(Debug, thiserror::Error)]
pub enum BlobError {
    #[error("the file exceeds the limit of {max} bytes")]
    TooLarge { max: u64 },
    #[error(transparent)]
    Exhausted(#[from] Exhausted),
    /// The items of a data set name files that are not there.
    #[error("{} files are missing", .0.len())]
    Missing(Vec<Digest32>),
    #[error("the items refer to more than {max} files")]
    TooManyFiles { max: usize },
    /// An item that may name files cannot be looked through.
    #[error("item {number} cannot be read: {cause}")]
    Item {
        number: u64,
        cause: serde_json::Error,
    },
    /// The file cannot be understood.
    #[error(transparent)]
    Dataset(datasets::DatasetError),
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

impl From<datasets::DatasetError> for BlobError {
    fn from(error: datasets::DatasetError) -> Self {
        if let datasets::DatasetError::Io(error) = error {
            error.into()
        } else {
            Self::Dataset(error)
        }
    }
}
