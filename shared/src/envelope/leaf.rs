//! Merkle leaves: the signed payloads. An enum, so that a time response can never pass for an assignment.

use serde::{Deserialize, Serialize};

use crate::ids::{JobId, Nonce, ShardIndex, WorkerId, WorkerSessionId};
use crate::limits::{MAX_ATTEMPTS_PER_LEAF, MAX_JOBS_PER_LEAF, MAX_LEAF_BYTES};
use crate::task::Task;
use crate::time::UnixMillis;
use crate::wire::ProtocolVersion;

/// An error in decoding or validating a leaf.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum LeafError {
    #[error("leaf is malformed")]
    Malformed,
    /// A leaf without work, or with too many jobs or attempts.
    #[error("leaf has {jobs} jobs and {attempts} attempts")]
    Amount { jobs: usize, attempts: usize },
    /// A shard that the job's plan does not have, or an attempt number of 0.
    #[error("leaf names a shard that its plan does not have")]
    Shard,
    #[error("leaf holds a number out of range")]
    Number,
}

/// A signed payload.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Leaf {
    /// Work for one worker.
    Assign(AssignLeaf),
    /// The server's time, in response to a challenge.
    Time(TimeLeaf),
}

/// An assignment batch for one worker. It covers every input that affects a result.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AssignLeaf {
    pub version: ProtocolVersion,
    pub worker: WorkerId,
    pub session: WorkerSessionId,
    /// The unique ID of this batch.
    pub nonce: Nonce,
    pub issued_at: UnixMillis,
    /// The time after which nothing in it may start.
    pub expires_at: UnixMillis,
    /// Never empty.
    pub jobs: Vec<LeafJob>,
}

/// Attempts of one job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeafJob {
    pub job: JobId,
    pub task: Task,
    /// The shards, each with its attempt number from 1.
    pub shards: Vec<(ShardIndex, u32)>,
}

/// The server's time, in response to a challenge.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimeLeaf {
    /// The worker's challenge.
    pub challenge: Nonce,
    /// The server's clock.
    pub now: UnixMillis,
}

impl Leaf {
    /// Returns the bytes that are hashed, signed and sent.
    pub fn encode(&self) -> Vec<u8> {
        postcard::to_vec(self).expect("leaves have no unserialisable part")
    }

    /// Decodes and checks a whole leaf.
    pub fn decode(bytes: &[u8]) -> Result<Self, LeafError> {
        if bytes.len() > MAX_LEAF_BYTES {
            return Err(LeafError::Malformed);
        }
        let leaf = postcard::from_bytes_exact(bytes).map_err(|_| LeafError::Malformed)?;
        match &leaf {
            Self::Assign(assign) => assign.check()?,
            Self::Time(_) => {}
        }
        Ok(leaf)
    }

    /// Returns the start and end of the leaf's validity.
    pub(super) const fn lifetime(&self) -> (UnixMillis, UnixMillis) {
        match self {
            Self::Assign(leaf) => (leaf.issued_at, leaf.expires_at),
            Self::Time(leaf) => (leaf.now, leaf.now),
        }
    }
}

impl AssignLeaf {
    /// Counts the attempts of all jobs.
    pub fn attempts(&self) -> usize {
        self.jobs.iter().map(|job| job.shards.len()).sum()
    }

    fn check(&self) -> Result<(), LeafError> {
        let (jobs, attempts) = (self.jobs.len(), self.attempts());
        let empty = self.jobs.iter().any(|job| job.shards.is_empty());
        if jobs == 0 || jobs > MAX_JOBS_PER_LEAF || attempts > MAX_ATTEMPTS_PER_LEAF || empty {
            return Err(LeafError::Amount { jobs, attempts });
        }
        self.jobs.iter().try_for_each(LeafJob::check)
    }
}

impl LeafJob {
    fn check(&self) -> Result<(), LeafError> {
        if !self.task.is_in_range() {
            return Err(LeafError::Number);
        }
        let total = self.task.total_shards();
        if self
            .shards
            .iter()
            .any(|(shard, attempt)| shard.0 >= total || *attempt == 0)
        {
            return Err(LeafError::Shard);
        }
        Ok(())
    }
}
