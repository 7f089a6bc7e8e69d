//! Deletion of jobs and results together with their files, so that their quota is free when the call returns.

use shared::ids::JobId;
use shared::time::UnixMillis;

use super::handle::BlobStore;
use crate::{JobRemoval, Receipt, StoreError, Stored};

impl BlobStore {
    /// Deletes a job that has ended, with the inputs that only it has kept from expiring.
    pub async fn remove_job(&self, job: JobId) -> Result<JobRemoval, StoreError> {
        let removal = self.store.remove_job(job).await?;
        if let JobRemoval::Removed(stored, files) = &removal {
            let results = files.iter().copied().map(Stored::File);
            let blobs = results.chain(Stored::kept_by(&stored.spec));
            self.remove_orphans(blobs.collect()).await;
        }
        Ok(removal)
    }

    /// Deletes results of a call job of `owner`. Returns whether there were any.
    pub async fn acknowledge(
        &self,
        job: JobId,
        owner: String,
        receipt: Receipt,
    ) -> Result<bool, StoreError> {
        let freed = self.store.acknowledge(job, owner, receipt).await?;
        let files = freed.files.into_iter().map(Stored::File);
        self.remove_orphans(files.collect()).await;
        Ok(freed.row_bytes > 0)
    }

    /// Deletes the results of some call jobs that have been abandoned since `before`. Returns the number of jobs.
    pub(super) async fn expire_results(&self, before: UnixMillis) -> Result<usize, StoreError> {
        let abandoned = self.store.abandoned_results(before).await?;
        for (job, owner) in &abandoned {
            self.acknowledge(*job, owner.clone(), Receipt::Expired)
                .await?;
        }
        Ok(abandoned.len())
    }

    /// Deletes those `blobs` that nothing keeps. After a failure they are evicted later.
    async fn remove_orphans(&self, blobs: Vec<Stored>) {
        if blobs.is_empty() {
            return;
        }
        let _alone = self.changes.write().await;
        match self
            .store
            .remove_orphans(blobs, self.expired_before())
            .await
        {
            Ok(removed) => self.remove_bytes(removed).await,
            Err(error) => tracing::debug!(%error, "cannot delete the files of deleted results"),
        }
    }
}
