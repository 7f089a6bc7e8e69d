//! Executor failures, and the result that the blamed shard gets.

use shared::wire::{ResultStatus, ShardResult};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Failure<'a> {
    TimedOut,
    /// Carries the time limit, in milliseconds.
    LoadTimedOut(u64),
    Died(&'a str),
}

impl Failure<'_> {
    /// Builds the result of the blamed shard. `timeout_ms` is the time limit of its job.
    pub(super) fn blamed(self, timeout_ms: u64) -> ShardResult {
        let (status, duration_us, message) = match self {
            Self::TimedOut => (
                ResultStatus::TimedOut,
                timeout_ms.saturating_mul(1000),
                "Execution timeout exceeded".to_owned(),
            ),
            Self::LoadTimedOut(limit_ms) => return ShardResult::load_timeout(limit_ms),
            Self::Died(reason) => (
                ResultStatus::ExecutorFailed,
                0,
                format!("Executor failed: {reason}"),
            ),
        };
        ShardResult::failed(status, duration_us, message)
    }
}
