//! Eviction of unused blobs, after their retention time or when space is needed.

use std::sync::Arc;
use std::time::Duration;

use shared::time::UnixMillis;

use super::budget::{Exhausted, Measurement};
use super::error::BlobError;
use super::handle::{BlobStore, blocking};
use super::usage::Account;
use crate::{StoreError, Stored};

/// A blob is safe from eviction for this long after its last use, so a client that saw it can rely on it.
const GRACE_MS: u64 = 3600 * 1000;
/// The interval between checks for expired blobs.
const POLL_INTERVAL: Duration = Duration::from_secs(60);

/// The counts of a deletion.
#[derive(Debug, Default)]
struct Removed {
    blobs: usize,
    /// Jobs of function calls whose results nobody has fetched.
    call_jobs: usize,
}

impl Removed {
    const fn is_empty(&self) -> bool {
        self.blobs + self.call_jobs == 0
    }

    fn log(&self, reason: &str) {
        if self.blobs > 0 {
            tracing::info!(
                count = self.blobs,
                "deleted unused files and datasets {reason}"
            );
        }
        if self.call_jobs > 0 {
            tracing::info!(
                jobs = self.call_jobs,
                "deleted unfetched results of calls {reason}"
            );
        }
    }
}

impl BlobStore {
    /// Reserves `bytes` of the quota without evicting anything.
    pub(super) fn take(&self, bytes: u64, account: &Account) -> Result<(), Exhausted> {
        self.budget.take(bytes, account)
    }

    /// Reserves `bytes` of the quota, evicting unreferenced blobs if necessary, least recently used first.
    pub(super) async fn reserve_or_evict(
        &self,
        bytes: u64,
        account: &Account,
    ) -> Result<(), BlobError> {
        if self.take(bytes, account).is_ok() {
            return Ok(());
        }
        // Another node may have just freed space.
        self.take_stock().await?;
        self.measure_results().await?;
        while let Err(exhausted) = self.take(bytes, account) {
            let could_fit = self.budget.could_take(bytes, account);
            if !could_fit || !self.evict(bytes).await? {
                return Err(exhausted.into());
            }
        }
        Ok(())
    }

    /// Measures how much space the database uses, and records that in the accounting of the storage quota.
    pub(super) async fn measure_results(&self) -> Result<Arc<Measurement>, StoreError> {
        let usage = self.store.job_usage().await?;
        Ok(self.budget.measure(usage))
    }

    /// Periodically calls [`Self::remove_expired`]. Runs until dropped.
    pub async fn keep_removing_expired(self: Arc<Self>) {
        loop {
            self.remove_expired().await;
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Deletes the blobs and the abandoned results of calls that are past their retention, and the blobs that expired
    /// jobs have left behind.
    pub async fn remove_expired(&self) {
        let mut total = Removed::default();
        loop {
            match self.remove_unused(self.expired_before(), u64::MAX).await {
                Ok(removed) if removed.is_empty() => break,
                Ok(removed) => {
                    total.blobs += removed.blobs;
                    total.call_jobs += removed.call_jobs;
                }
                Err(error) => {
                    tracing::debug!(%error, "cannot delete unused files and datasets; will retry");
                    break;
                }
            }
        }
        total.log("after their retention (FILE_RETENTION_HOURS)");
    }

    /// Frees about `bytes` if anything can be evicted. Returns whether something was.
    pub(super) async fn evict(&self, bytes: u64) -> Result<bool, StoreError> {
        let before = UnixMillis(self.clock.running().0.saturating_sub(GRACE_MS));
        let removed = self.remove_unused(before, bytes).await?;
        removed.log("to free space (STORAGE_MAX_BYTES)");
        Ok(!removed.is_empty())
    }

    /// Deletes unreferenced blobs that have been unused since `before`, until `bytes` are freed. Abandoned call results
    /// go first.
    async fn remove_unused(&self, before: UnixMillis, bytes: u64) -> Result<Removed, StoreError> {
        let call_jobs = self.expire_results(before).await?;
        if call_jobs > 0 {
            self.measure_results().await?;
            return Ok(Removed {
                blobs: 0,
                call_jobs,
            });
        }
        let _exclusive = self.changes.write().await;
        let removed = self.store.remove_unused(before, bytes).await?;
        let blobs = removed.len();
        self.remove_bytes(removed).await;
        Ok(Removed { blobs, call_jobs })
    }

    /// Deletes the bytes of blobs whose rows are gone, and releases their quota.
    pub(super) async fn remove_bytes(&self, removed: Vec<Stored>) {
        if removed.is_empty() {
            return;
        }
        self.changed.notify_one();
        self.budget.remove_remote(&removed);
        self.usage.remove_all(&removed);
        for stored in &removed {
            if let Stored::Dataset(dataset) = stored {
                self.close(*dataset);
            }
        }
        let directory = self.directory.clone();
        let freed = blocking(move || {
            let remove = |stored| {
                directory.remove(stored).unwrap_or_else(|error| {
                    tracing::warn!(%error, "cannot delete an unused file or dataset; it will be deleted at the next start");
                    0
                })
            };
            Ok(removed.into_iter().map(remove).sum())
        });
        self.budget.release(freed.await.unwrap_or_default());
    }
}
