//! The quota reserved for a blob while it is being written.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use tokio::runtime::Handle;

use super::error::BlobError;
use super::handle::BlobStore;
use super::usage::Account;

/// More is taken in steps of so many bytes, if there is room for them.
const STEP_BYTES: u64 = 1 << 20;

/// Taken until it is dropped or kept.
#[derive(Debug)]
pub(super) struct Reservation {
    storage: Arc<BlobStore>,
    runtime: Handle,
    taken: u64,
    pub(super) account: Account,
    /// What of it was taken, also if it is kept: what is stored counts for its owners by its row.
    counted: u64,
}

impl Reservation {
    /// None yet.
    pub(super) fn new(storage: Arc<BlobStore>, account: Account) -> Self {
        Self {
            storage,
            runtime: Handle::current(),
            taken: 0,
            account,
            counted: 0,
        }
    }

    /// Has room for so many bytes in all, even if something that nobody needs has to go. For threads that
    /// may block.
    pub(super) fn reach(&mut self, bytes: u64) -> Result<(), BlobError> {
        if bytes <= self.taken {
            return Ok(());
        }
        let needed = bytes - self.taken;
        let mut more = needed.next_multiple_of(STEP_BYTES);
        if self.storage.take(more, &self.account).is_err() {
            more = needed;
            match self.storage.waiting_for_space.try_acquire() {
                Ok(_waits) => self
                    .runtime
                    .block_on(self.storage.reserve_or_evict(more, &self.account))?,
                Err(_) => self.storage.take(more, &self.account)?,
            }
        }
        self.add(more);
        Ok(())
    }

    /// Reserves `bytes` more, and evicts unused blobs if necessary.
    pub(super) async fn grow(&mut self, bytes: u64) -> Result<(), BlobError> {
        self.storage.reserve_or_evict(bytes, &self.account).await?;
        self.add(bytes);
        Ok(())
    }

    fn add(&mut self, bytes: u64) {
        if self.counted == 0 && bytes > 0 {
            self.storage.receiving.fetch_add(1, Ordering::Relaxed);
        }
        self.taken += bytes;
        self.counted += bytes;
    }

    /// What was written stays, and takes so many bytes.
    pub(super) fn keep(mut self, bytes: u64) {
        self.taken = self.taken.saturating_sub(bytes);
    }
}

impl Reservation {
    /// As [`Self::keep`], of as much as it has taken; what is left of `bytes`.
    pub(super) fn keep_of(self, bytes: u64) -> u64 {
        let own = bytes.min(self.taken);
        self.keep(own);
        bytes - own
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.storage.budget.release(self.taken);
        if self.counted > 0 {
            self.storage.receiving.fetch_sub(1, Ordering::Relaxed);
        }
        if let Some(holding) = &self.account.holding {
            holding.held().bytes -= self.counted;
        }
    }
}
