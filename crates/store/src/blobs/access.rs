//! The check that stands before every use of a stored file. Knowing a hash grants nothing.
//!
//! Outside the blob store, only a [`ReadableFile`] leads to a file's bytes, and only [`BlobStore::file`] makes one.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use shared::ids::Digest32;

use super::error::BlobError;
use super::handle::BlobStore;
use crate::viewer::Viewer;
use crate::{StoreError, Stored};

/// Far below the time for which a use protects a file from eviction.
const RECENT: Duration = Duration::from_secs(60);
/// Well below the length of the database's write queue.
const LOOKUPS_AT_ONCE: usize = 64;

/// The party that names a hash. Strings are owners, as in [`crate::NewFile`].
#[derive(Debug, Clone)]
pub enum Reader {
    /// A key, for its own uploads.
    Owner(String),
    /// The same for a new job. It needs no commit if the file was used so recently that it cannot be evicted before
    /// the job is stored. From then on the job keeps the file, and marks it as used when it ends.
    NewJob(String),
    /// A key, for its own uploads and the files of the results that it may see.
    Viewer(String, Viewer),
    /// A worker whose assignments need the file. Only the dispatcher knows that, so the caller must have asked it.
    AssignedWorker,
}

/// A file on this node's disk that has passed the check.
#[derive(Debug, Clone)]
pub struct ReadableFile {
    hash: Digest32,
    bytes: u64,
    path: PathBuf,
}

impl ReadableFile {
    pub const fn hash(&self) -> Digest32 {
        self.hash
    }

    pub const fn bytes(&self) -> u64 {
        self.bytes
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The handle stays readable even if the file is deleted.
    pub fn open(&self) -> io::Result<File> {
        File::open(&self.path)
    }
}

/// The checked files of one request.
#[derive(Debug, Default)]
pub struct ReadableFiles(BTreeMap<Digest32, ReadableFile>);

impl ReadableFiles {
    /// A file that was not checked counts as missing.
    pub fn get(&self, hash: Digest32) -> Result<&ReadableFile, BlobError> {
        self.0
            .get(&hash)
            .ok_or_else(|| BlobError::Missing(vec![hash]))
    }

    pub fn insert(&mut self, file: ReadableFile) {
        self.0.insert(file.hash, file);
    }

    pub fn sizes(&self) -> BTreeMap<Digest32, u64> {
        self.0.values().map(|it| (it.hash, it.bytes)).collect()
    }
}

impl BlobStore {
    /// Returns `None` both for an unknown file and for one that `reader` may not use. A key's upload is marked as used,
    /// which postpones its eviction.
    pub async fn file(
        self: &Arc<Self>,
        hash: Digest32,
        reader: &Reader,
    ) -> Result<Option<ReadableFile>, StoreError> {
        if !self.allows(hash, reader).await? {
            return Ok(None);
        }
        self.bring_if_it_can(Stored::File(hash)).await;
        let path = self.directory.path_of(Stored::File(hash));
        // A backup may have been restored without its files.
        let bytes = path.metadata().ok().map(|it| it.len());
        Ok(bytes.map(|bytes| ReadableFile { hash, bytes, path }))
    }

    /// Checks several files, and fails with all that are missing. Concurrent lookups share one commit.
    pub async fn require_files(
        self: &Arc<Self>,
        hashes: BTreeSet<Digest32>,
        reader: &Reader,
    ) -> Result<ReadableFiles, BlobError> {
        let (mut files, mut missing) = (ReadableFiles::default(), Vec::new());
        for hashes in Vec::from_iter(hashes).chunks(LOOKUPS_AT_ONCE) {
            let found = try_join_all(hashes.iter().map(|hash| self.file(*hash, reader))).await?;
            for (hash, file) in hashes.iter().zip(found) {
                match file {
                    Some(file) => files.insert(file),
                    None => missing.push(*hash),
                }
            }
        }
        match missing.is_empty() {
            true => Ok(files),
            false => Err(BlobError::Missing(missing)),
        }
    }

    async fn allows(&self, hash: Digest32, reader: &Reader) -> Result<bool, StoreError> {
        let store = &self.store;
        let (owner, is_allowed) = match reader {
            Reader::AssignedWorker => return Ok(true),
            Reader::Owner(owner) => (owner, false),
            Reader::Viewer(owner, viewer) => {
                (owner, store.is_result_file(hash, viewer.clone()).await?)
            }
            Reader::NewJob(owner) => {
                let retention = self.settings.retention;
                let within = retention.map_or(RECENT, |it| RECENT.min(it / 2));
                let recent = store.recent_file(hash, owner.clone(), within.as_millis() as u64);
                (owner, recent.await?.is_some())
            }
        };
        Ok(is_allowed || store.use_file(hash, owner.clone()).await?.is_some())
    }
}
