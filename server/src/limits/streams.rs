//! Limits on concurrent event streams.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use quota::{Claim, FairQuota, QuotaError};
use tokio::sync::OwnedSemaphorePermit;

const MAX_STREAMS: usize = 1024;
/// Maximum distinct cluster metrics feeds; each is rebuilt several times a second.
const MAX_LISTS: usize = 32;

/// Quotas for event streams.
#[derive(Debug, Clone)]
pub(crate) struct Streams {
    quota: Arc<FairQuota>,
    lists: Arc<FairQuota>,
    are_closed: Arc<AtomicBool>,
}

impl Default for Streams {
    fn default() -> Self {
        Self {
            quota: Arc::new(FairQuota::new(MAX_STREAMS)),
            lists: Arc::new(FairQuota::new(MAX_LISTS)),
            are_closed: Arc::default(),
        }
    }
}

impl Streams {
    /// Takes a permit for one stream.
    pub(crate) fn open(&self, claim: &Claim) -> Result<OwnedSemaphorePermit, QuotaError> {
        if self.are_closed() {
            return Err(QuotaError::All);
        }
        self.quota.take(claim, 1)
    }

    /// Takes a permit for one cluster metrics feed.
    pub(crate) fn open_list(&self, claim: &Claim) -> Result<OwnedSemaphorePermit, QuotaError> {
        self.lists.take(claim, 1)
    }

    /// Ends the open streams and rejects new ones.
    pub(crate) fn close(&self) {
        self.are_closed.store(true, Ordering::Relaxed);
    }

    /// Returns whether the server is shutting down.
    pub(crate) fn are_closed(&self) -> bool {
        self.are_closed.load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn concurrent_streams_are_limited() {
        let streams = Streams::default();
        let mut open: Vec<_> = (0..MAX_STREAMS)
            .map(|_| streams.open(&Claim::default()).unwrap())
            .collect();
        assert!(streams.open(&Claim::default()).is_err());
        open.pop();
        assert!(streams.open(&Claim::default()).is_ok());
    }
}
