//! Backpressure for the dispatcher: limits on queued messages and unfinished jobs, with an error when they are reached.

use std::sync::Arc;

use quota::{Claim, FairQuota, QuotaError};
use shared::job::JobSpec;
use shared::reduce::Reducer;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::Dispatch;
use crate::limits::sockets::{MAX_MAILBOX_KIB, MAX_MAILBOX_WAIT};

/// Memory for unfinished jobs, in KiB.
pub(super) const MAX_JOBS_KIB: usize = 1024 * 1024;
/// Memory overhead of an unfinished job besides its code, args and reducer state, in KiB.
pub(super) const JOB_KIB: usize = 16;

/// An exceeded capacity limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Overloaded {
    /// The dispatcher's mailbox is full.
    #[error("the server is overloaded")]
    Mailbox,
    #[error("too many unfinished jobs")]
    Jobs,
    /// The key has used its share; the rest is reserved for other keys.
    #[error("too many unfinished jobs for this key")]
    OwnJobs,
    #[error("too many streams are open")]
    Streams,
    /// The key has used its share of the streams.
    #[error("too many streams of this key are open")]
    OwnStreams,
    /// Each distinct `limit` of the cluster metrics needs its own feed.
    #[error("too many metrics streams with different limits are open")]
    Lists,
    /// The memory budget for large responses is used up.
    #[error("too many large responses are in progress")]
    Responses,
    /// The response budget is used up, but the request may already have taken effect.
    #[error("too many large responses are in progress; the request may have been accepted")]
    ResponsesAfterWrite,
    /// The memory for checkpoints in transfer is used up.
    #[error("too many checkpoints are being transferred")]
    Checkpoints,
    /// A result cannot be stored, because the storage quota is full until clients fetch other results or jobs are
    /// deleted.
    #[error("the storage has no space for this result yet")]
    Results,
    #[error("the database write queue is full")]
    Store,
    #[error("this node is draining")]
    Leaving,
}

/// Memory budget for queued worker frames.
#[derive(Debug, Clone)]
pub(super) struct FrameBudget(Arc<Semaphore>);

/// One key's view of the quota for unfinished jobs.
#[derive(Debug, Clone)]
pub(super) struct JobQuota {
    shares: Arc<FairQuota>,
    claim: Claim,
}

impl Default for FrameBudget {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(MAX_MAILBOX_KIB)))
    }
}

impl FrameBudget {
    /// Waits for capacity. Even the largest possible frame fits eventually.
    pub(super) async fn take(&self, bytes: usize) -> Result<OwnedSemaphorePermit, Overloaded> {
        let kib = bytes.div_ceil(1024).clamp(1, MAX_MAILBOX_KIB) as u32;
        let permit = Arc::clone(&self.0).acquire_many_owned(kib);
        permit.await.map_err(|_| Overloaded::Mailbox)
    }
}

impl Default for JobQuota {
    fn default() -> Self {
        Self {
            shares: Arc::new(FairQuota::new(MAX_JOBS_KIB)),
            claim: Claim::default(),
        }
    }
}

impl JobQuota {
    pub(super) fn take(&self, spec: &JobSpec) -> Result<OwnedSemaphorePermit, Overloaded> {
        let permit = self.shares.take(&self.claim, kib_of(spec));
        permit.map_err(|lack| match lack {
            QuotaError::All => Overloaded::Jobs,
            QuotaError::Share => Overloaded::OwnJobs,
        })
    }

    /// Charges a resumed job to its key, even beyond the key's quota.
    pub(super) fn take_again(
        &self,
        spec: &JobSpec,
        owner: &str,
    ) -> Result<OwnedSemaphorePermit, QuotaError> {
        let claim = Claim {
            key: owner.to_owned(),
            is_contended: false,
        };
        self.shares.take(&claim, kib_of(spec))
    }
}

impl Dispatch {
    /// Returns a handle whose jobs count against this key's quota.
    pub(crate) fn for_key(&self, claim: Claim) -> Self {
        let mut dispatch = self.clone();
        dispatch.job_quota.claim = claim;
        dispatch
    }
}

/// Applies the timeout to a wait for capacity.
pub(super) async fn in_time<T>(
    waiting: impl Future<Output = Result<T, Overloaded>>,
) -> Result<T, Overloaded> {
    let done = tokio::time::timeout(MAX_MAILBOX_WAIT, waiting).await;
    done.unwrap_or(Err(Overloaded::Mailbox))
}

/// Returns the maximum memory of an unfinished job, in KiB.
fn kib_of(spec: &JobSpec) -> u32 {
    let reducer = spec.reducer().map_or(0, Reducer::max_bytes);
    let kib = JOB_KIB + (spec.text_bytes() + reducer).div_ceil(1024);
    u32::try_from(kib).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use http_api::validation::{JobLimits, parse_run_js};
    use serde_json::json;

    use super::*;

    const LIMITS: JobLimits = JobLimits {
        max_code_bytes: 1024,
        max_args_bytes: 1024,
        default_timeout_ms: 0,
        max_collect_bytes: 1 << 20,
    };

    #[test]
    fn job_quota_includes_largest_reducer_state() {
        let names: Vec<String> = (0..1000)
            .map(|number| format!("field-{number:08}"))
            .collect();
        for (fields, kib) in [
            (json!(["hits", "samples"]), 17..=18),
            (json!(["*"]), 272..=273),
            (json!(names), 272..=300),
        ] {
            let body = json!({
                "code": "return 1", "executionModel": "sharded",
                "shardConfig": {"totalUnits": 2, "unitsPerShard": 1},
                "reducer": {"type": "sum", "fields": fields},
            });
            let spec = parse_run_js(&body, &LIMITS, 7).unwrap();
            assert!(kib.contains(&kib_of(&spec)), "{}", kib_of(&spec));
        }
    }
}
