//! The index of files and datasets: owners, references and last use.
//!
//! The bytes are in `blobs`.

use std::collections::BTreeMap;
use std::sync::Arc;

use shared::api::Understood;
use shared::ids::{DatasetId, Digest32, JobId, ShardIndex};
use shared::time::UnixMillis;

use super::idempotency::IdempotencyRecord;
use crate::error::StoreFuture;

/// What a store does for files and data sets. Owners are as in [`crate::StoredKey::owner`].
pub trait BlobIndex {
    /// Notes that somebody has sent a file; whether it is the first time.
    fn add_file(&self, file: NewFile) -> StoreFuture<bool>;

    /// Bytes of a file of the owner's, which counts as used at this moment.
    fn use_file(&self, file: Digest32, owner: String) -> StoreFuture<Option<u64>>;

    /// Records a file that a worker uploaded as part of a result. It is kept as long as the result of that
    /// shard, or without a shard as long as any result of the job.
    fn add_result_file(
        &self,
        result: (JobId, Option<ShardIndex>),
        file: Digest32,
        bytes: u64,
    ) -> StoreFuture<()>;

    /// Whether a file is part of a stored job's result.
    fn is_result_file(&self, file: Digest32) -> StoreFuture<bool>;

    /// The unfinished jobs that need a file, by themselves or for an item.
    fn jobs_needing(&self, file: Digest32) -> StoreFuture<Vec<JobId>>;

    /// A page of the owner's files, the newest first.
    fn files(&self, owner: String, page: Page) -> StoreFuture<Vec<StoredFile>>;

    /// Takes a file from its owner.
    fn remove_file(&self, file: Digest32, owner: String) -> StoreFuture<Removal>;

    /// Stores a data set, unless its owner lacks files that it names: then it answers which.
    fn add_dataset(&self, dataset: NewDataset) -> StoreFuture<Vec<Digest32>>;

    /// A data set, whosever it is.
    fn dataset(&self, dataset: DatasetId) -> StoreFuture<Option<StoredDataset>>;

    /// A data set of the owner's, which counts as used at this moment.
    fn use_dataset(&self, dataset: DatasetId, owner: String) -> StoreFuture<Option<StoredDataset>>;

    /// A page of the owner's data sets, the newest first.
    fn datasets(&self, owner: String, page: Page) -> StoreFuture<Vec<StoredDataset>>;

    /// Takes a data set from its owner.
    fn remove_dataset(&self, dataset: DatasetId, owner: String) -> StoreFuture<Removal>;

    /// Forgets what nothing needs and nobody has used since `before`, the longest unused first, until it
    /// took `bytes` or there is no more; a bounded number at a time. What was forgotten.
    fn remove_unused(&self, before: UnixMillis, bytes: u64) -> StoreFuture<Vec<Stored>>;

    /// Forgets those of these files that nothing refers to, and returns them.
    fn remove_orphans(&self, files: Vec<Digest32>) -> StoreFuture<Vec<Stored>>;

    /// The space that jobs and their results take in the database.
    fn job_usage(&self) -> StoreFuture<JobUsage>;

    /// Everything that is stored, once for each of its owners.
    fn inventory(&self) -> StoreFuture<Vec<OwnedBlob>>;

    /// Keeps a piece of what has its place in this server's folder, for others that share the store.
    fn put_chunk(&self, place: BlobChunk, bytes: Vec<u8>) -> StoreFuture<()>;

    /// Such a piece; `None` where nobody has stored it.
    fn piece(&self, place: BlobChunk) -> StoreFuture<Option<Vec<u8>>>;
}

/// Bytes that jobs and their results take.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum JobUsage {
    /// The used size of a database file on the local disk.
    File(u64),
    /// Per key, in a database on another machine.
    ByKey(BTreeMap<Arc<str>, u64>),
}

/// A piece of a file.
#[derive(Debug, Clone, Copy)]
pub struct BlobChunk {
    pub stored: Stored,
    /// Which file, where it is made of several.
    pub part: i16,
    pub piece: u32,
}

/// Something that has bytes on the disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Stored {
    /// A file, by the SHA-256 of its bytes.
    File(Digest32),
    /// A data set.
    Dataset(DatasetId),
}

/// Something that is stored, and who has it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OwnedBlob {
    pub stored: Stored,
    /// Of a file its length, of a data set what it takes on the disk.
    pub bytes: u64,
    /// `None` for a file that nobody has.
    pub owner: Option<String>,
}

/// A file that somebody has sent.
#[derive(Debug, Clone)]
pub struct NewFile {
    pub hash: Digest32,
    pub bytes: u64,
    pub owner: String,
    /// What is answered if it is new, where that may be asked for again; else its status is 200.
    pub answer: Option<IdempotencyRecord>,
}

/// A file as one of its owners knows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredFile {
    pub hash: Digest32,
    pub bytes: u64,
    /// When the owner first sent it.
    pub created_at: UnixMillis,
    pub standing: Removability,
}

/// A data set that was read.
#[derive(Debug, Clone)]
pub struct NewDataset {
    pub dataset: DatasetId,
    pub owner: String,
    pub created_at: UnixMillis,
    /// What it takes on the disk.
    pub bytes: u64,
    pub understood: Understood,
    /// Files that its items name, each once.
    pub files: Vec<Digest32>,
    /// What is answered, where that may be asked for again.
    pub answer: Option<IdempotencyRecord>,
}

/// A data set as its owner knows it.
#[derive(Debug, Clone)]
pub struct StoredDataset {
    pub dataset: DatasetId,
    pub created_at: UnixMillis,
    pub understood: Understood,
    pub standing: Removability,
}

/// Whether something may go.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Removability {
    /// Its place among all of its kind, in the order in which they came.
    pub serial: u64,
    /// When it was used last, by the running time.
    pub used_at: UnixMillis,
    /// Unfinished jobs that need it.
    pub jobs: u64,
    /// Data sets that need it.
    pub datasets: u64,
}

/// A stretch of a listing.
#[derive(Debug, Clone, Copy)]
pub struct Page {
    /// It begins below this serial; an `i64`.
    pub before: u64,
    pub limit: u32,
}

impl Page {
    /// With one more, which tells whether there is another page.
    pub const fn and_one(self) -> Self {
        Self {
            limit: self.limit + 1,
            ..self
        }
    }

    /// Cuts what [`Self::and_one`] gave down to the page. Where the next one begins, if there is one.
    pub fn cut<T>(
        self,
        rows: &mut Vec<T>,
        standing: impl Fn(&T) -> Removability,
    ) -> Option<String> {
        let limit = usize::try_from(self.limit).unwrap_or(usize::MAX);
        let is_last = rows.len() <= limit;
        rows.truncate(limit);
        let last = rows.last().filter(|_| !is_last)?;
        Some(standing(last).serial.to_string())
    }
}

/// What became of a wish to remove something.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Removal {
    /// The owner has none.
    Unknown,
    /// So many unfinished jobs and data sets need it.
    Needed { jobs: u64, datasets: u64 },
    /// Others have it, too.
    Shared,
    /// Its bytes are to go.
    Last,
}
