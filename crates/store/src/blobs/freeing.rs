//! Deletion of jobs and results together with their files, so that their quota is free when the call returns.

use shared::ids::{Digest32, JobId};

use super::handle::BlobStore;
use crate::{JobRemoval, StoreError};

impl BlobStore {
    /// Deletes a job that has ended.
    ///
    /// # Errors
    /// The store cannot be written.
    pub async fn remove_job(&self, job: JobId) -> Result<JobRemoval, StoreError> {
        let removal = self.store.remove_job(job).await?;
        if let JobRemoval::Removed(stored, files) = &removal {
            self.results.forget(job, &stored.owner);
            self.remove_orphans(files.clone()).await;
        }
        Ok(removal)
    }

    /// Files that this fails to delete are evicted later.
    async fn remove_orphans(&self, files: Vec<Digest32>) {
        if files.is_empty() {
            return;
        }
        let _alone = self.changes.write().await;
        match self.store.remove_orphans(files).await {
            Ok(removed) => self.remove_bytes(removed).await,
            Err(error) => tracing::debug!(%error, "cannot delete the files of deleted results"),
        }
    }
}
