//! Limit on concurrent requests per API key, if there are several keys.
//!
//! A key's excess requests wait in its own queue. However many one key sends, another key's request therefore finds few
//! ahead of it at the database, the scheduler and the CPU.

use std::time::Duration;

use quota::{Claim, KeyedSemaphore};
use tokio::sync::oneshot;

/// Concurrent requests per key.
const AT_ONCE: usize = 32;
/// A slower request releases its permit and continues: it is waiting for something, such as its body or a job's end.
const MAX_PERMIT_TIME: Duration = Duration::from_millis(100);

/// The request queues of all keys.
#[derive(Debug)]
pub(crate) struct RequestQueues(KeyedSemaphore<String>);

impl Default for RequestQueues {
    fn default() -> Self {
        Self(KeyedSemaphore::new(AT_ONCE))
    }
}

/// Released on drop, or after [`MAX_PERMIT_TIME`].
#[derive(Debug)]
pub(crate) struct RequestPermit {
    _end: oneshot::Sender<()>,
}

impl RequestQueues {
    /// Waits for a permit; a sole key needs none.
    pub(crate) async fn take(&self, claim: Claim) -> Option<RequestPermit> {
        if !claim.is_contended {
            return None;
        }
        let permit = self.0.acquire(claim.key).await;
        let (end, ended) = oneshot::channel();
        tokio::spawn(async move {
            let _ = tokio::time::timeout(MAX_PERMIT_TIME, ended).await;
            drop(permit);
        });
        Some(RequestPermit { _end: end })
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::Instant;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn requests_queue_per_key_and_slow_ones_release_permits() {
        let (queues, began) = (RequestQueues::default(), Instant::now());
        let take = |key: &str| {
            queues.take(Claim {
                key: key.into(),
                is_contended: true,
            })
        };
        let mut held = Vec::new();
        for _ in 0..AT_ONCE {
            held.push(take("ada").await);
        }
        assert!(take("ben").await.is_some());
        held.pop();
        held.push(take("ada").await);
        assert_eq!(began.elapsed(), Duration::ZERO);
        take("ada").await;
        assert_eq!(began.elapsed(), MAX_PERMIT_TIME);
        assert!(queues.take(Claim::default()).await.is_none());
    }
}
