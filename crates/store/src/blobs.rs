//! The blob store: uploaded files, addressed by hash, and datasets, on the local disk and within a quota.
//!
//! Bytes are written before their index row and deleted after it. So a row always names a complete blob, and a blob
//! without a row is deleted at the next start. Only the copy of a result file for other nodes follows its row.

mod access;
mod account;
mod backpressure;
mod backup;
mod budget;
mod database_rows;
mod datasets;
mod directory;
mod draft;
mod error;
mod eviction;
mod file_names;
mod files;
mod free_space;
mod freeing;
mod fullness;
mod handle;
mod inventory;
pub mod items;
mod replication;
mod reservation;
mod results;
pub mod slices;
mod usage;

pub(crate) use crate::blobs::directory::BlobDir;
pub use access::{ReadableFile, ReadableFiles, Reader};
pub use budget::Exhausted;
pub use database_rows::CheckpointSpace;
pub use draft::{Draft, FileDraft, Receive};
pub use error::BlobError;
pub use free_space::DiskShortage;
pub use fullness::Keys;
pub use handle::BlobStore;
pub use usage::Account;

/// Size and retention limits of the blob store.
#[derive(Debug, Clone, Copy)]
pub struct BlobLimits {
    /// Maximum size of one upload, in bytes.
    pub max_file_bytes: u64,
    /// Quota for all files and datasets, in bytes; 0 derives it from the free disk space.
    pub max_bytes: u64,
    /// How long an unused blob is kept; `None` keeps it until the space is needed.
    pub retention: Option<std::time::Duration>,
    /// Maximum size of one dataset item as JSON, in bytes.
    pub max_item_bytes: usize,
}
