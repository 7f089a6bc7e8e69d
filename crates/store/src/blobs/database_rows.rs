//! Checks the storage quota for checkpoints and for clients' progress reports. Both are stored as database rows, and
//! count against the quota as job results do.

use std::sync::Arc;

use quota::Claim;

use super::error::BlobError;
use super::handle::BlobStore;
use super::reservation::Reservation;
use crate::{CheckpointKey, NewReport, StoreError};

/// The size of a client's progress report is rounded up to a multiple of this for the quota check. A report that grows
/// by only a few digits can then usually be updated even while the storage quota is full.
const REPORT_STEP_BYTES: u64 = 1024;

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
        let more = bytes.saturating_sub(self.store.checkpoint_bytes(key).await?);
        let growth = self.reserve_growth(claim, more).await?;
        Ok(CheckpointSpace {
            storage: Arc::clone(self),
            key,
            growth,
        })
    }

    /// Stores a client's progress report in place of its previous one. Returns whether a user has cancelled that
    /// client's run.
    ///
    /// # Errors
    /// [`BlobError::Exhausted`] if the report has grown, and no longer fits into the storage quota or its API key's
    /// share of it.
    pub async fn report_session(
        self: &Arc<Self>,
        report: NewReport,
        claim: Claim,
    ) -> Result<bool, BlobError> {
        let before = self
            .store
            .report_bytes(report.session, report.client.clone());
        let [before, after] = [before.await?, report.data.len() as u64]
            .map(|bytes| bytes.next_multiple_of(REPORT_STEP_BYTES));
        let growth = self
            .reserve_growth(claim, after.saturating_sub(before))
            .await?;
        let is_cancelled = self.store.report_session(report).await?;
        self.finish_growth(growth).await?;
        Ok(is_cancelled)
    }

    /// Reserves the quota for a row that grows by `bytes`. Returns `None` if it does not grow.
    async fn reserve_growth(
        self: &Arc<Self>,
        claim: Claim,
        bytes: u64,
    ) -> Result<Option<Reservation>, BlobError> {
        if bytes == 0 {
            return Ok(None);
        }
        let mut reservation = Reservation::new(Arc::clone(self), self.account(claim).await?);
        reservation.grow(bytes).await?;
        Ok(Some(reservation))
    }

    /// Releases the quota that was reserved for a database row, after the row was written. It measures the database's
    /// usage first, so that there is no moment in which the row's bytes are not counted.
    async fn finish_growth(&self, growth: Option<Reservation>) -> Result<(), StoreError> {
        if growth.is_some() {
            self.measure_results().await?;
        }
        Ok(())
    }
}

impl CheckpointSpace {
    /// Stores the checkpoint. Returns whether that changed anything.
    pub async fn fill(self, data: Vec<u8>) -> Result<bool, StoreError> {
        let is_new = self.storage.store.put_checkpoint(self.key, data).await?;
        self.storage.finish_growth(self.growth).await?;
        Ok(is_new)
    }
}
