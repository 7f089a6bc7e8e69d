//! Eviction of unused blobs, after their retention time or when space is needed.

use std::sync::Arc;
use std::time::Duration;

use quota::Claim;
use scheduler::{Owner, QuotaExceeded};
use shared::time::UnixMillis;

use super::budget::{Exhausted, Measurement};
use super::error::BlobError;
use super::handle::{BlobStore, blocking};
use super::usage::Account;
use crate::{StoreError, Stored};

/// A blob is safe from eviction for this long after its last use, so a client that saw it can rely on it.
const GRACE_MS: u64 = 3600 * 1000;
/// The bytes evicted per round to free space for results.
const FREED_BYTES: u64 = 64 << 20;
/// The interval between checks for expired blobs.
const POLL_INTERVAL: Duration = Duration::from_secs(60);

impl BlobStore {
    /// Reserves `bytes` of the quota without evicting anything.
    pub(super) fn take(&self, bytes: u64, account: &Account) -> Result<(), Exhausted> {
        self.budget.take(bytes, account, self.directory.path())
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
            if !could_fit || self.remove_unused(GRACE_MS, bytes).await? == 0 {
                return Err(exhausted.into());
            }
        }
        Ok(())
    }

    /// Measures how much space the database uses, and records that in the accounting of the storage quota.
    pub(super) async fn measure_results(&self) -> Result<Arc<Measurement>, StoreError> {
        let usage = self.store.job_usage().await?;
        Ok(self.budget.measure(usage, self.directory.path()))
    }

    /// Returns which keys have no quota left for results, after evicting unreferenced blobs.
    pub async fn exceeded_quota(
        self: &Arc<Self>,
        claim: impl Fn(&str) -> Claim,
    ) -> Result<QuotaExceeded, StoreError> {
        loop {
            let database = self.measure_results().await?;
            let mut keys = self.results.over_quota(&database, &claim);
            keys.extend(self.keys_of_blocked_jobs().await?);
            let lack = match database.free {
                Some(_) => QuotaExceeded::For(keys.iter().map(|key| Owner::named(key)).collect()),
                None => QuotaExceeded::Total,
            };
            if lack == QuotaExceeded::NOBODY
                || self.remove_unused(GRACE_MS, FREED_BYTES).await? == 0
            {
                return Ok(lack);
            }
        }
    }

    /// Periodically deletes blobs past their retention. Returns only if retention is unlimited.
    pub async fn remove_expired(self: Arc<Self>) {
        let Some(retention) = self.settings.retention else {
            return;
        };
        let unused_ms = u64::try_from(retention.as_millis()).unwrap_or(u64::MAX);
        loop {
            match self.remove_unused(unused_ms, u64::MAX).await {
                Ok(0) => tokio::time::sleep(POLL_INTERVAL).await,
                Ok(count) => {
                    tracing::debug!(count, "deleted unused files and datasets")
                }
                Err(error) => {
                    tracing::debug!(%error, "cannot delete unused files and datasets; will retry");
                    tokio::time::sleep(POLL_INTERVAL).await;
                }
            }
        }
    }

    /// Deletes unreferenced blobs that have been unused for `unused_ms`, until `bytes` are freed. Abandoned call
    /// results go first. Returns the number of blobs or jobs affected.
    async fn remove_unused(&self, unused_ms: u64, bytes: u64) -> Result<usize, StoreError> {
        let now = self.clock.running();
        let Some(before) = now.0.checked_sub(unused_ms).map(UnixMillis) else {
            return Ok(0);
        };
        let expired = self.expire_results(before).await?;
        if expired > 0 {
            self.measure_results().await?;
            return Ok(expired);
        }
        let _exclusive = self.changes.write().await;
        let removed = self.store.remove_unused(before, bytes).await?;
        let count = removed.len();
        self.remove_bytes(removed).await;
        Ok(count)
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
