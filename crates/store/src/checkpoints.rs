//! The latest checkpoint of each unfinished shard. The bytes come from devices, and are opaque here.

// Checkpoints are rows, not blobs: they are replaced every few seconds, and a row is atomic and visible to all nodes.

use scheduler::Profile;
use shared::ids::JobId;

use crate::error::StoreFuture;

/// Storage of checkpoints.
pub trait CheckpointStore {
    /// Replaces a checkpoint. Returns false if it had these bytes already, or the job has ended.
    fn put_checkpoint(&self, key: CheckpointKey, data: Vec<u8>) -> StoreFuture<bool>;

    fn checkpoint(&self, key: CheckpointKey) -> StoreFuture<Option<Vec<u8>>>;

    /// Returns the size of a checkpoint, or 0 if there is none.
    fn checkpoint_bytes(&self, key: CheckpointKey) -> StoreFuture<u64>;

    /// Lists all checkpoints, without their bytes.
    fn checkpoints(&self) -> StoreFuture<Vec<ListedCheckpoint>>;

    /// Removes the checkpoints of these shards.
    fn remove_checkpoints(&self, shards: Vec<(JobId, u64)>) -> StoreFuture<()>;
}

/// The identity of a checkpoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CheckpointKey {
    pub job: JobId,
    pub shard: u64,
    /// The device that the checkpoint is private to, as in [`scheduler::CheckpointAccess`].
    pub device: Option<Profile>,
}

/// An entry of [`CheckpointStore::checkpoints`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ListedCheckpoint {
    pub job: JobId,
    pub shard: u64,
    pub has_job_ended: bool,
}
