//! Eviction of unused blobs, after their retention time or when space is needed.

use std::sync::Arc;
use std::time::Duration;

use quota::Claim;
use scheduler::{Owner, QuotaExceeded};
use shared::time::UnixMillis;

use super::budget::Exhausted;
use super::error::BlobError;
use super::handle::{BlobStore, blocking};
use super::usage::Account;
use crate::blob_index::JobUsage;
use crate::{StoreError, Stored};

/// Whoever asked whether a file is there may count on it for so long.
const GRACE_MS: u64 = 3600 * 1000;
/// Freed at once for results.
const FREED_BYTES: u64 = 64 << 20;
/// Between two looks for what has had its time.
const POLL_INTERVAL: Duration = Duration::from_secs(60);

impl BlobStore {
    /// Takes so many bytes of the budget, if they are free.
    pub(super) fn take(&self, bytes: u64, account: &Account) -> Result<(), Exhausted> {
        self.budget.take(bytes, account, self.folder.path())
    }

    /// Takes so many bytes of the budget. What nobody needs goes for them, the longest unused first.
    pub(super) async fn reserve_or_evict(
        &self,
        bytes: u64,
        account: &Account,
    ) -> Result<(), BlobError> {
        if self.take(bytes, account).is_ok() {
            return Ok(());
        }
        // Room may have been made through another server a moment ago.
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

    /// Updates the budget from the database. Returns its usage, the bytes of all results, and the free quota if any.
    pub(super) async fn measure_results(&self) -> Result<(JobUsage, u64, Option<u64>), StoreError> {
        let usage = self.store.job_usage().await?;
        let (stored, free) = self.budget.space_for_results(&usage, self.folder.path());
        Ok((usage, stored, free))
    }

    /// For whose results there is no room, even after what nobody needs is gone.
    ///
    /// # Errors
    /// The store cannot be read or written.
    pub async fn lack_of_room(
        &self,
        claim: impl Fn(&str) -> Claim,
    ) -> Result<QuotaExceeded, StoreError> {
        loop {
            let (usage, stored, free) = self.measure_results().await?;
            let space = (stored, free.unwrap_or_default());
            let keys = self.results.over_quota(usage, space, &claim);
            let lack = match free {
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

    /// Removes what has had its time, for ever.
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

    /// Removes what nobody needs and nobody used for `unused_ms`, until that frees `bytes`; how many.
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
        let _alone = self.changes.write().await;
        let removed = self.store.remove_unused(before, bytes).await?;
        let count = removed.len();
        self.remove_bytes(removed).await;
        Ok(count)
    }

    /// Removes what has no row any more.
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
        let folder = self.folder.clone();
        let freed = blocking(move || {
            let remove = |stored| {
                folder.remove(stored).unwrap_or_else(|error| {
                    tracing::warn!(%error, "cannot delete an unused file or dataset; it will be deleted at the next start");
                    0
                })
            };
            Ok(removed.into_iter().map(remove).sum())
        });
        self.budget.release(freed.await.unwrap_or_default());
    }
}
