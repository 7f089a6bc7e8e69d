//! The lines that a job's shards have printed.

use std::collections::{BTreeMap, VecDeque};

use http_api::LogLine;
use shared::ids::JobId;

use crate::error::StoreFuture;

/// The limit on stored lines per job. The newest are kept.
pub const MAX_JOB_LOG_LINES: usize = 5_000;

/// Storage of job logs.
pub trait LogStore {
    /// Appends to the logs of those jobs that exist, and removes their oldest lines.
    fn append_logs(&self, logs: BTreeMap<JobId, NewLines>) -> StoreFuture<()>;

    /// Returns a job's lines after number `after`, in order.
    fn logs(&self, job: JobId, after: u64) -> StoreFuture<Vec<LogLine>>;
}

/// Lines to append to a log.
#[derive(Debug, Clone, Default)]
pub struct NewLines {
    /// The number of lines dropped before these. Their sequence numbers are skipped.
    pub dropped: u64,
    /// Pairs of shard index and text.
    pub lines: VecDeque<(u64, String)>,
}
