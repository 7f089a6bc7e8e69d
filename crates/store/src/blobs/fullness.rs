//! Finds out for whom the storage is full: for the admission of jobs, for the scheduler, and for the metrics.

use std::sync::{Arc, PoisonError};

use http_api::{StorageLimit, StorageMetrics};
use quota::Claim;
use scheduler::{Owner, QuotaExceeded};

use super::backpressure::Blocked;
use super::budget::{Exhausted, Measurement};
use super::error::BlobError;
use super::handle::BlobStore;
use crate::{StoreError, key_name};

/// The bytes evicted per round to free space for results.
const FREED_BYTES: u64 = 64 << 20;
/// With less space than this, the jobs that arrive between two periodic checks could overrun the quota by much.
const TIGHT_BYTES: u64 = 64 << 20;
/// Uploads are rejected before they exceed the quota, so its last bytes stay unused. Storage is reported as full when
/// less than 1/`MARGIN_PART` of the quota is left, within these bounds. The lower one fits a small dataset.
const MARGIN_PART: u64 = 64;
const MIN_MARGIN_BYTES: u64 = 16 << 10;
const MAX_MARGIN_BYTES: u64 = 1 << 20;

/// The keys that share the quota.
pub trait Keys: Sync {
    fn claim(&self, owner: &str) -> Claim;

    fn is_revoked(&self, owner: &str) -> bool;
}

impl BlobStore {
    /// Checks that the key `owner` may submit another job.
    ///
    /// # Errors
    /// [`BlobError::Exhausted`] if it has used up its share, which for a sole key is the whole quota.
    pub async fn admit_job(
        self: &Arc<Self>,
        owner: &str,
        keys: &dyn Keys,
    ) -> Result<(), BlobError> {
        let is_tight = self
            .budget
            .database()
            .free
            .is_none_or(|it| it < TIGHT_BYTES);
        // The key may also have deleted jobs since the last periodic check.
        if is_tight || self.results.is_over_quota(owner) {
            self.exceeded_quota(keys).await?;
        }
        if !self.results.is_over_quota(owner) {
            return Ok(());
        }
        let exhausted = if let Err(shortage) = self.budget.disk.check(self.margin()) {
            Exhausted::Disk(shortage)
        } else if keys.claim(owner).is_contended {
            Exhausted::Jobs
        } else {
            Exhausted::Budget {
                max: self.budget.max,
            }
        };
        Err(exhausted.into())
    }

    /// Returns which keys have no quota left for results, after evicting unreferenced blobs.
    pub async fn exceeded_quota(
        self: &Arc<Self>,
        keys: &dyn Keys,
    ) -> Result<QuotaExceeded, StoreError> {
        loop {
            let database = self.measure_results().await?;
            let mut full = self
                .results
                .over_quota(&database, |owner| keys.claim(owner));
            let blocked = self.blocked_jobs().await?;
            full.extend(blocked.keys.iter().cloned());
            let owners = full.iter().map(|key| Owner::named(key)).collect();
            let lack = match database.free {
                Some(_) => QuotaExceeded::For(owners),
                None => QuotaExceeded::Total(owners),
            };
            let metrics = self.metrics_of(&database, &blocked, keys);
            let has_room = lack == QuotaExceeded::NOBODY
                && metrics.full.is_none()
                && metrics.full_keys.is_empty();
            if has_room || !self.evict(FREED_BYTES).await? {
                *self.metrics.lock().unwrap_or_else(PoisonError::into_inner) = metrics;
                return Ok(lack);
            }
        }
    }

    /// Returns the state of the quota at the last check.
    pub fn metrics(&self) -> StorageMetrics {
        self.metrics
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }

    fn margin(&self) -> u64 {
        (self.budget.max / MARGIN_PART).clamp(MIN_MARGIN_BYTES, MAX_MARGIN_BYTES)
    }

    /// A `blocked` job may need more than the margin.
    fn metrics_of(
        &self,
        database: &Measurement,
        blocked: &Blocked,
        keys: &dyn Keys,
    ) -> StorageMetrics {
        let (max, margin) = (self.budget.max, self.margin());
        let (is_by_disk, blocked) = (blocked.is_by_disk, &blocked.keys);
        let full = if self.check_disk(margin).is_err() || is_by_disk {
            Some(StorageLimit::Disk)
        } else {
            let is_sole_key_blocked = blocked.iter().any(|it| !keys.claim(it).is_contended);
            let is_used_up = database.total.saturating_add(margin) > max;
            (is_used_up || is_sole_key_blocked).then_some(StorageLimit::Quota)
        };
        let mut full_keys = Vec::new();
        if let (None, Some(free)) = (full, database.free) {
            let mut usage = self.usage.totals();
            for (owner, bytes) in &database.by_key {
                *usage.entry(owner.to_string()).or_default() += bytes;
            }
            for owner in blocked {
                usage.entry(owner.to_string()).or_default();
            }
            for (owner, own) in usage {
                let is_blocked = blocked.iter().any(|it| **it == *owner);
                let is_used_up = own + margin > keys.claim(&owner).most_of(own + free);
                if (is_blocked || is_used_up) && !keys.is_revoked(&owner) {
                    full_keys.push(key_name(&owner));
                }
            }
        }
        StorageMetrics {
            used_bytes: database.total,
            quota_bytes: max,
            full,
            full_keys,
        }
    }
}
