//! What people store for their jobs, as it lies on the disk: files by their hashes, and data sets.
//!
//! Lives here: receiving it, within a budget (`room`), and letting go of what nobody needs. Not here: the
//! rows that say whose it is and what needs it (`store`), reading people's files (the crate `datasets`),
//! and HTTP (`api`). Bytes are in place before their row is stored, and go after it: so what a row names
//! is whole, and what has no row is removed at the next start.

mod account;
mod backup;
mod budget;
mod datasets;
mod directory;
mod draft;
mod error;
mod eviction;
mod files;
mod handle;
mod inventory;
pub mod items;
mod replication;
mod reservation;
mod results;
pub mod slices;
mod usage;

pub use crate::blobs::directory::BlobDir;
pub use budget::Exhausted;
pub use draft::{Draft, FileDraft, Receive};
pub use error::BlobError;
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
