//! What people store for their jobs, as it lies on the disk: files by their hashes, and data sets.
//!
//! Lives here: receiving it, within a budget (`room`), and letting go of what nobody needs. Not here: the
//! rows that say whose it is and what needs it (`store`), reading people's files (the crate `datasets`),
//! and HTTP (`api`). Bytes are in place before their row is stored, and go after it: so what a row names
//! is whole, and what has no row is removed at the next start.

mod budget;
mod common;
mod copies;
mod datasets;
mod draft;
mod error;
mod files;
mod folder;
mod handle;
mod holdings;
pub(crate) mod items;
mod results;
mod room;
pub(crate) mod settings;
pub(crate) mod slices;
mod stock;
mod unused;

pub(crate) use budget::Exhausted;
pub(crate) use draft::{Draft, FileDraft, Receive};
pub(crate) use error::StorageError;
pub(crate) use folder::StoredFolder;
pub(crate) use handle::Storage;
pub(crate) use holdings::Account;
