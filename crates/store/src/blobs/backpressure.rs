//! Backpressure for result files: an upload waits while the quota is filled by results on their way to a client.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use shared::ids::JobId;
use tokio::time::{Instant, sleep};

use super::directory::in_blocks;
use super::draft::{FileDraft, Receive};
use super::error::BlobError;
use super::handle::{BlobStore, blocking};

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The limit on consecutive polls at which no space is about to be freed. It covers a `release` that the server has
/// deferred.
const MAX_IDLE_POLLS: u32 = 10;
/// The longest wait for space, chosen to be below the usual timeouts of proxies.
const MAX_WAIT: Duration = Duration::from_secs(30);

impl BlobStore {
    /// Reserves `bytes` for a result file of `job`. Returns `None` if the space is expected but not free yet.
    ///
    /// # Errors
    /// The file is too large, or the quota is full and nothing is about to be freed.
    pub async fn reserve_result_file(
        self: &Arc<Self>,
        mut draft: FileDraft,
        job: JobId,
        bytes: u64,
    ) -> Result<Option<FileDraft>, BlobError> {
        let could_fit = self
            .budget
            .could_take(in_blocks(bytes), &draft.draft.reservation.account);
        let began = Instant::now();
        let mut idle_polls = 0;
        loop {
            let reserved;
            (reserved, draft) = blocking(move || Ok((draft.expect(bytes), draft))).await?;
            let may_wait = could_fit && idle_polls < MAX_IDLE_POLLS;
            if !(may_wait && matches!(reserved, Err(BlobError::Exhausted(_)))) {
                return reserved.map(|()| Some(draft));
            }
            if began.elapsed() > MAX_WAIT {
                return Ok(None);
            }
            sleep(POLL_INTERVAL).await;
            idle_polls += 1;
            if self.receiving.load(Ordering::Relaxed) > 0 || self.store.awaits_receipt(job).await? {
                idle_polls = 0;
            }
        }
    }
}
