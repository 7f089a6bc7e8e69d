//! The quota reserved for a blob while it is being written.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use tokio::runtime::Handle;

use super::error::BlobError;
use super::handle::BlobStore;
use super::usage::Account;

/// A reservation grows in steps of this size, as long as they fit.
const STEP_BYTES: u64 = 1 << 20;

/// Reserved quota, released on drop except for the part passed to [`Self::keep`].
#[derive(Debug)]
pub(super) struct Reservation {
    storage: Arc<BlobStore>,
    runtime: Handle,
    taken: u64,
    pub(super) account: Account,
    /// The bytes charged to the account. All are released on drop, because a stored blob is charged to its owners
    /// separately.
    counted: u64,
}

impl Reservation {
    /// Creates an empty reservation.
    pub(super) fn new(storage: Arc<BlobStore>, account: Account) -> Self {
        Self {
            storage,
            runtime: Handle::current(),
            taken: 0,
            account,
            counted: 0,
        }
    }

    /// Grows the reservation to at least `bytes`, evicting unused blobs if necessary. Must run on a blocking thread.
    pub(super) fn reach(&mut self, bytes: u64) -> Result<(), BlobError> {
        if bytes <= self.taken {
            return Ok(());
        }
        let needed = bytes - self.taken;
        let mut more = needed.next_multiple_of(STEP_BYTES);
        if self.storage.take(more, &self.account).is_err() {
            more = needed;
            let reserved = match self.storage.waiting_for_space.try_acquire() {
                Ok(_waits) => self
                    .runtime
                    .block_on(self.storage.reserve_or_evict(more, &self.account)),
                Err(_) => self.storage.take(more, &self.account).map_err(Into::into),
            };
            if let Err(BlobError::Exhausted(why)) = reserved
                && !self.storage.budget.could_take(bytes, &self.account)
            {
                return Err(BlobError::LargerThanQuota(why));
            }
            reserved?;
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

    /// Ends the reservation, and leaves `bytes` of the quota in use for the stored blob.
    pub(super) fn keep(mut self, bytes: u64) {
        self.taken = self.taken.saturating_sub(bytes);
    }
}

impl Reservation {
    /// Calls [`Self::keep`] with as much of `bytes` as this reservation covers, and returns the remainder.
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
        if let Some(key_usage) = &self.account.key_usage {
            key_usage.held().bytes -= self.counted;
        }
    }
}
