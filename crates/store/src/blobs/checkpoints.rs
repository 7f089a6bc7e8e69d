//! Admission of checkpoints, which are stored in the database and count against the quota like results.

use std::sync::Arc;

use quota::Claim;

use super::budget::Exhausted;
use super::error::BlobError;
use super::handle::BlobStore;
use super::reservation::Reservation;
use crate::{CheckpointKey, StoreError};

/// The quota for a checkpoint that is being received.
#[derive(Debug)]
pub struct CheckpointSpace {
    storage: Arc<BlobStore>,
    key: CheckpointKey,
    /// `None` if the checkpoint is no larger than the one that it replaces.
    growth: Option<Reservation>,
}

impl BlobStore {
    /// Reserves the quota for a checkpoint of `bytes`.
    ///
    /// # Errors
    /// [`BlobError::Exhausted`] if it exceeds the quota or the key's share.
    pub async fn reserve_checkpoint(
        self: &Arc<Self>,
        key: CheckpointKey,
        claim: Claim,
        bytes: u64,
    ) -> Result<CheckpointSpace, BlobError> {
        let growth = match bytes.saturating_sub(self.store.checkpoint_bytes(key).await?) {
            0 => None,
            more => Some(self.reserve_for_results(claim, more).await?),
        };
        Ok(CheckpointSpace {
            storage: Arc::clone(self),
            key,
            growth,
        })
    }

    async fn reserve_for_results(
        self: &Arc<Self>,
        claim: Claim,
        bytes: u64,
    ) -> Result<Reservation, BlobError> {
        let mut reservation =
            Reservation::new(Arc::clone(self), self.account(claim.clone()).await?);
        reservation.grow(bytes).await?;
        let (usage, stored, free) = self.measure_results().await?;
        let free = free.ok_or_else(|| self.budget.exhausted())?;
        if claim.is_contended {
            let keys = self.results.by_key(usage, stored);
            let own = bytes + keys.get(claim.key.as_str()).unwrap_or(&0);
            let max = claim.most_of(own + free);
            if own > max {
                return Err(Exhausted::Share { max }.into());
            }
        }
        Ok(reservation)
    }
}

impl CheckpointSpace {
    /// Stores the checkpoint. Returns whether that changed anything.
    pub async fn fill(self, data: Vec<u8>) -> Result<bool, StoreError> {
        let is_new = self.storage.store.put_checkpoint(self.key, data).await?;
        if self.growth.is_some() {
            // The bytes must count as stored before the reservation ends.
            self.storage.measure_results().await?;
        }
        Ok(is_new)
    }
}
