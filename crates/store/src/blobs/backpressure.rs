//! Backpressure for the upload of result files when the storage quota is full.
//!
//! An upload waits if clients are about to fetch other results, which frees space. If no space is about to be freed,
//! the upload's whole job is suspended until the file fits.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use shared::ids::JobId;
use tokio::time::{Instant, sleep};

use super::directory::in_blocks;
use super::draft::{FileDraft, Receive};
use super::error::BlobError;
use super::handle::{BlobStore, blocking};
use super::reservation::Reservation;
use crate::StoreError;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The limit on consecutive polls at which no space is about to be freed. It covers a `release` that the server has
/// deferred.
const MAX_IDLE_POLLS: u32 = 10;
/// The longest wait for space, chosen to be below the usual timeouts of proxies.
const MAX_WAIT: Duration = Duration::from_secs(30);

/// The jobs that wait for space for a result file.
#[derive(Debug, Default)]
pub(super) struct Blocked {
    /// The API keys that own them.
    pub(super) keys: Vec<Arc<str>>,
    /// Whether the disk has no space for one of the files, whatever the quota.
    pub(super) is_by_disk: bool,
}

impl BlobStore {
    /// Reserves `bytes` for a result file of `job`. Returns `None` if the space is not free yet.
    ///
    /// # Errors
    /// The file is too large, or would exceed the quota even if nothing else were stored.
    pub async fn reserve_result_file(
        self: &Arc<Self>,
        mut draft: FileDraft,
        job: JobId,
        bytes: u64,
    ) -> Result<Option<FileDraft>, BlobError> {
        let account = draft.draft.reservation.account.clone();
        let began = Instant::now();
        let mut idle_polls = 0;
        while began.elapsed() <= MAX_WAIT {
            let reserved;
            (reserved, draft) = blocking(move || Ok((draft.expect(bytes), draft))).await?;
            if !matches!(reserved, Err(BlobError::Exhausted(_))) {
                return reserved.map(|()| Some(draft));
            }
            if idle_polls == MAX_IDLE_POLLS {
                self.results
                    .blocked_jobs()
                    .insert(job, (in_blocks(bytes), account));
                break;
            }
            sleep(POLL_INTERVAL).await;
            idle_polls += 1;
            if self.receiving.load(Ordering::Relaxed) > 0 || self.store.awaits_receipt(job).await? {
                idle_polls = 0;
            }
        }
        Ok(None)
    }

    /// Finds the unfinished jobs with a result file that still does not fit. Jobs that have ended, or whose file now
    /// fits, are removed from the list of blocked jobs.
    pub(super) async fn blocked_jobs(self: &Arc<Self>) -> Result<Blocked, StoreError> {
        let blocked = self.results.blocked_jobs().clone();
        let mut still = Blocked::default();
        for (job, (bytes, account)) in blocked {
            let stored = self.store.job(job).await?;
            let mut trial = Reservation::new(Arc::clone(self), account);
            match stored.filter(|stored| stored.outcome.is_none()) {
                Some(stored) if trial.grow(bytes).await.is_err() => {
                    still.keys.push(stored.owner.into());
                    still.is_by_disk |= self.budget.disk.check(bytes).is_err();
                }
                Some(_) | None => drop(self.results.blocked_jobs().remove(&job)),
            }
        }
        Ok(still)
    }
}
