//! Replication of blobs between nodes. The database holds their bytes too, and each node copies the ones it needs to
//! its own disk. Blobs are immutable, so copies never go stale.

use std::fs::File;
use std::io::{Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use shared::job::JobSpec;

use super::draft::Draft;
use super::error::BlobError;
use super::handle::{BlobStore, blocking};
use super::items;
use super::usage::Account;
use crate::blobs::directory::{disk_bytes, in_blocks};
use crate::{BlobChunk, Stored};

/// The size of the chunks in which the database stores a blob.
const CHUNK_BYTES: u64 = 1 << 20;

impl BlobStore {
    /// Copies a local blob into the database, for the other nodes.
    pub(super) async fn share(&self, stored: Stored) -> Result<(), BlobError> {
        if !self.store.may_be_shared() {
            return Ok(());
        }
        for (part, path) in self.parts(stored) {
            for piece in 0.. {
                let path = path.clone();
                let bytes = blocking(move || read_chunk(&path, piece)).await?;
                let is_last = (bytes.len() as u64) < CHUNK_BYTES;
                let chunk = BlobChunk {
                    stored,
                    part,
                    piece,
                };
                self.store.put_chunk(chunk, bytes).await?;
                if is_last {
                    break;
                }
            }
        }
        Ok(())
    }

    /// Restores the chunks that another node deleted, with an identical blob, before this one had its row.
    pub(super) async fn share_again_if_deleted(&self, stored: Stored) -> Result<(), BlobError> {
        let first = BlobChunk {
            stored,
            part: 0,
            piece: 0,
        };
        if self.store.may_be_shared() && self.store.get_chunk(first).await?.is_none() {
            self.share(stored).await?;
        }
        Ok(())
    }

    /// Copies a blob from the database to the local disk, unless it is there already. An unknown blob is no error.
    pub async fn bring(self: &Arc<Self>, stored: Stored) -> Result<(), BlobError> {
        let is_here = || self.directory.path_of(stored).exists();
        if !self.store.may_be_shared() || is_here() {
            return Ok(());
        }
        // All workers of a job request the blob at the same moment; only one request copies it.
        let _exclusive = self.copying.acquire(stored).await;
        if is_here() {
            return Ok(());
        }
        let mut drafts = Vec::new();
        for (part, path) in self.parts(stored) {
            let storage = Arc::clone(self);
            let mut draft = blocking(move || Draft::new(&storage, Account::for_copy())).await?;
            for piece in 0.. {
                let chunk = BlobChunk {
                    stored,
                    part,
                    piece,
                };
                let Some(bytes) = self.store.get_chunk(chunk).await? else {
                    return Ok(());
                };
                let is_last = (bytes.len() as u64) < CHUNK_BYTES;
                draft = blocking(move || {
                    draft.write_all(&bytes)?;
                    Ok(draft)
                })
                .await?;
                if is_last {
                    break;
                }
            }
            drafts.push((draft, path));
        }
        let _no_deletions = self.changes.read().await;
        self.budget.remove_remote(&[stored]);
        let directory = self.directory.clone();
        blocking(move || match stored {
            Stored::File(hash) => {
                for (draft, _) in drafts {
                    let bytes = in_blocks(draft.bytes);
                    if directory.publish_file(draft.file, hash)? {
                        draft.reservation.keep(bytes);
                    }
                }
                Ok(())
            }
            Stored::Dataset(dataset) => {
                let whole = directory.draft_dir()?;
                let mut reservations = Vec::new();
                for (draft, path) in drafts {
                    let name = path.file_name().unwrap_or_default();
                    draft.file.as_file().sync_all()?;
                    let file = draft.file.persist(whole.path().join(name));
                    file.map_err(|error| error.error)?;
                    reservations.push(draft.reservation);
                }
                // The blocking task of a cancelled request may have published the dataset first.
                if directory.publish_dataset(whole, dataset).is_ok() {
                    let mut left = disk_bytes(&directory.path_of(stored))?;
                    for reservation in reservations {
                        left = reservation.keep_of(left);
                    }
                }
                Ok(())
            }
        })
        .await
    }

    /// Calls [`Self::bring`] and logs any error, which leaves the blob missing.
    pub async fn bring_if_it_can(self: &Arc<Self>, stored: Stored) {
        if let Err(error) = self.bring(stored).await {
            tracing::warn!(%error, "cannot copy a file or dataset that was uploaded to another node");
        }
    }

    /// Copies a job's dataset, if it has one, to the local disk.
    pub async fn bring_items(self: &Arc<Self>, spec: &JobSpec) {
        if let Some(data) = spec.program().and_then(|program| program.data) {
            self.bring_if_it_can(Stored::Dataset(data.dataset)).await;
        }
    }

    /// Returns a blob's files with their part numbers. The numbers are stored, so the order must never change.
    fn parts(&self, stored: Stored) -> Vec<(i16, PathBuf)> {
        let root = self.directory.path_of(stored);
        match stored {
            Stored::File(_) => vec![(0, root)],
            Stored::Dataset(_) => (0..)
                .zip(items::FILES.map(|name| root.join(name)))
                .collect(),
        }
    }
}

fn read_chunk(path: &Path, piece: u32) -> Result<Vec<u8>, BlobError> {
    let mut file = File::open(path)?;
    file.seek(SeekFrom::Start(u64::from(piece) * CHUNK_BYTES))?;
    let mut bytes = Vec::new();
    file.take(CHUNK_BYTES).read_to_end(&mut bytes)?;
    Ok(bytes)
}
