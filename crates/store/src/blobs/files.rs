//! Upload, listing and removal of files.

use std::sync::Arc;

use http_api::{FileList, FileRow, FileStored, IsoTime};
use shared::ids::{Digest32, JobId, ShardIndex};

use super::draft::FileDraft;
use super::error::BlobError;
use super::handle::{BlobStore, blocking};
use crate::blobs::directory::in_blocks;
use crate::{IdempotencyRecord, NewFile, Page, Removal, StoreError, Stored};

impl BlobStore {
    /// Stores an uploaded file. The flag in the result says whether it is new to `owner`.
    pub async fn add_file(
        self: Arc<Self>,
        file: FileDraft,
        owner: String,
        idempotency: Option<IdempotencyRecord>,
    ) -> Result<(FileStored, bool), BlobError> {
        let FileStored { hash, bytes } = file.stored();
        // The lock prevents deletions while the file is on disk but has no row yet.
        let _no_deletions = self.changes.read().await;
        self.publish_file(file).await?;
        // The chunks precede the row, because a client that finds the row skips its upload.
        self.share(Stored::File(hash)).await?;
        let new = NewFile {
            hash,
            bytes,
            owner: owner.clone(),
            idempotency,
        };
        let is_new = self.store.add_file(new).await?;
        self.count_file(&owner, hash, bytes);
        self.share_again_if_deleted(Stored::File(hash)).await?;
        Ok((FileStored { hash, bytes }, is_new))
    }

    /// Stores a part of a job's result, which counts against the quota of the job's `owner`.
    pub async fn add_result_file(
        self: Arc<Self>,
        file: FileDraft,
        (job, shard): (JobId, ShardIndex),
        owner: String,
    ) -> Result<FileStored, BlobError> {
        let result = (job, Some(shard));
        let FileStored { hash, bytes } = file.stored();
        let _no_deletions = self.changes.read().await;
        self.publish_file(file).await?;
        // The rows precede the chunks, so that no other node deletes those with an identical result. If sharing fails,
        // so does the upload, and no result names the file until a repeated upload has completed it.
        self.store.add_result_file(result, hash, bytes).await?;
        self.count_file(&owner, hash, bytes);
        if self.store.may_be_shared() {
            let shared = self.share(Stored::File(hash)).await;
            // Another attempt's result may have been freed meanwhile, and chunks without a row would never be deleted.
            self.store.add_result_file(result, hash, bytes).await?;
            shared?;
        }
        Ok(FileStored { hash, bytes })
    }

    async fn publish_file(self: &Arc<Self>, file: FileDraft) -> Result<(), BlobError> {
        let FileStored { hash, bytes } = file.stored();
        let directory = self.directory.clone();
        blocking(move || {
            let draft = file.draft;
            if directory.publish_file(draft.file, hash)? {
                draft.reservation.keep(in_blocks(bytes));
            }
            Ok(())
        })
        .await
    }

    fn count_file(&self, owner: &str, hash: Digest32, bytes: u64) {
        self.usage.add(owner, Stored::File(hash), in_blocks(bytes));
        self.budget.remove_remote(&[Stored::File(hash)]);
        self.changed.notify_one();
    }

    pub async fn files(&self, owner: String, page: Page) -> Result<FileList, StoreError> {
        let mut stored = self.store.files(owner, page.and_one()).await?;
        let next = page.cut(&mut stored, |file| file.removability);
        let rows = stored.into_iter().map(|file| FileRow {
            hash: file.hash,
            bytes: file.bytes,
            created_at: IsoTime(file.created_at),
            expires_at: self.expiry(file.removability),
            jobs: file.removability.jobs,
        });
        Ok(FileList {
            files: rows.collect(),
            next,
        })
    }

    pub async fn remove_file(&self, hash: Digest32, owner: String) -> Result<Removal, StoreError> {
        let _exclusive = self.changes.write().await;
        let removal = self.store.remove_file(hash, owner.clone()).await?;
        if removal == Removal::Shared {
            self.usage.remove(&owner, Stored::File(hash));
            self.changed.notify_one();
        }
        if removal == Removal::Last {
            self.remove_bytes(vec![Stored::File(hash)]).await;
        }
        Ok(removal)
    }
}
