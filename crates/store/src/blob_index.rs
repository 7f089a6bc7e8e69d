//! The index of files and datasets: owners, references and last use.
//!
//! The bytes are in `blobs`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use http_api::DatasetSummary;
use shared::ids::{DatasetId, Digest32, JobId, ShardIndex};
use shared::job::{JobSpec, PROGRAM_FILE, WHEELS};
use shared::time::UnixMillis;

use super::idempotency::IdempotencyRecord;
use crate::error::StoreFuture;
use crate::viewer::Viewer;

/// A finished job keeps each of its named files up to this size, because a program's own modules and settings travel as
/// such files. Larger ones are data.
const MAX_KEPT_FILE_BYTES: u64 = 1 << 20;

/// The database's index of blobs. Owners are as in [`crate::StoredKey::owner`].
pub trait BlobIndex {
    /// Records an uploaded file. Returns whether it is new to its owner.
    fn add_file(&self, file: NewFile) -> StoreFuture<bool>;

    /// Marks a file of `owner` as used now, and returns its size.
    fn use_file(&self, file: Digest32, owner: String) -> StoreFuture<Option<u64>>;

    /// Returns the size of a file of `owner` whose last use is at most `within_ms` ago. Writes nothing.
    fn recent_file(
        &self,
        file: Digest32,
        owner: String,
        within_ms: u64,
    ) -> StoreFuture<Option<u64>>;

    /// Records a file that a worker uploaded as part of a result. It is kept as long as the result of that
    /// shard. Earlier releases stored rows without a shard, which are kept as long as any result of the job.
    fn add_result_file(
        &self,
        result: (JobId, Option<ShardIndex>),
        file: Digest32,
        bytes: u64,
    ) -> StoreFuture<()>;

    /// Returns whether a file is part of a stored job's result.
    fn is_result_file(&self, file: Digest32, viewer: Viewer) -> StoreFuture<bool>;

    /// Returns the unfinished jobs that use a file, directly or through an item of their dataset.
    fn jobs_needing(&self, file: Digest32) -> StoreFuture<Vec<JobId>>;

    /// Returns a page of the owner's files, newest first.
    fn files(&self, owner: String, page: Page) -> StoreFuture<Vec<StoredFile>>;

    /// Removes `owner` from a file's owners, and the file's row with the last of them.
    fn remove_file(&self, file: Digest32, owner: String) -> StoreFuture<Removal>;

    /// Stores a dataset, unless it refers to files that its owner lacks. Returns those files.
    fn add_dataset(&self, dataset: NewDataset) -> StoreFuture<Vec<Digest32>>;

    /// Returns a dataset, regardless of its owner.
    fn dataset(&self, dataset: DatasetId, viewer: Viewer) -> StoreFuture<Option<StoredDataset>>;

    /// Marks a dataset of `owner` as used now, and returns it.
    fn use_dataset(&self, dataset: DatasetId, owner: String) -> StoreFuture<Option<StoredDataset>>;

    /// Returns the files that the items of a dataset refer to, and that have expired or been deleted.
    fn missing_files(&self, dataset: DatasetId) -> StoreFuture<Vec<Digest32>>;

    /// Returns a page of the owner's datasets, newest first.
    fn datasets(&self, owner: String, page: Page) -> StoreFuture<Vec<StoredDataset>>;

    /// Deletes the row of a dataset of `owner`, unless an unfinished job uses it.
    fn remove_dataset(&self, dataset: DatasetId, owner: String) -> StoreFuture<Removal>;

    /// Deletes the rows of unreferenced blobs that have been unused since `before`, least recently used first, until
    /// `bytes` are freed or a batch is full. Returns those blobs. A dataset that a finished job keeps stays, but no longer
    /// keeps the files of its items.
    fn remove_unused(&self, before: UnixMillis, bytes: u64) -> StoreFuture<Vec<Stored>>;

    /// Works like [`Self::remove_unused`], but looks only at these `blobs`.
    fn remove_orphans(&self, blobs: Vec<Stored>, before: UnixMillis) -> StoreFuture<Vec<Stored>>;

    /// Returns the database's storage usage in bytes: that of each API key, and the size of the database file.
    fn job_usage(&self) -> StoreFuture<DatabaseUsage>;

    /// Lists all blobs, once for each owner.
    fn inventory(&self) -> StoreFuture<Vec<OwnedBlob>>;

    /// Stores a chunk of a blob for other nodes to copy. Does nothing in SQLite.
    fn put_chunk(&self, chunk: BlobChunk, bytes: Vec<u8>) -> StoreFuture<()>;

    /// Returns a chunk stored by [`Self::put_chunk`], if it exists.
    fn get_chunk(&self, chunk: BlobChunk) -> StoreFuture<Option<Vec<u8>>>;
}

/// The database space in bytes that is taken by jobs, results, checkpoints, logs, timelines, clients' progress reports
/// and idempotency records.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DatabaseUsage {
    /// The bytes that count against each API key's storage quota. Keys that use no space are left out.
    pub by_key: BTreeMap<Arc<str>, u64>,
    /// The used size of the database's file, if that is on the local disk.
    pub file_bytes: Option<u64>,
}

/// The address of one chunk of a blob in the database.
#[derive(Debug, Clone, Copy)]
pub struct BlobChunk {
    pub stored: Stored,
    /// The index of the file within the blob; a dataset has two.
    pub part: i16,
    pub piece: u32,
}

/// The id of a blob.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Stored {
    /// A file, by the SHA-256 of its bytes.
    File(Digest32),
    Dataset(DatasetId),
}

impl Stored {
    /// Returns the blobs that stay as long as a job does: its dataset, its compiled program, its wheels and its small
    /// files. Function calls keep none, because only their client can use their results or repeat them.
    pub(crate) fn kept_by(spec: &JobSpec) -> BTreeSet<Self> {
        let Some(program) = spec.program().filter(|_| !spec.is_calls()) else {
            return BTreeSet::new();
        };
        let files = program.files.iter().filter(|(name, file)| {
            *name == PROGRAM_FILE || name.starts_with(WHEELS) || file.bytes <= MAX_KEPT_FILE_BYTES
        });
        let dataset = program.data.map(|data| Self::Dataset(data.dataset));
        let files = files.map(|(_, file)| Self::File(file.hash));
        files.chain(dataset).collect()
    }
}

/// A blob with one of its owners.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OwnedBlob {
    pub stored: Stored,
    /// The length of a file, or the disk usage of a dataset.
    pub bytes: u64,
    /// `None` for a file without an owner.
    pub owner: Option<String>,
}

/// An uploaded file to record.
#[derive(Debug, Clone)]
pub struct NewFile {
    pub hash: Digest32,
    pub bytes: u64,
    pub owner: String,
    /// The response to replay for a repeated request. Its status is changed to 200 if the owner already had the file.
    pub idempotency: Option<IdempotencyRecord>,
}

/// An entry in an owner's file list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredFile {
    pub hash: Digest32,
    pub bytes: u64,
    /// The time of the owner's first upload.
    pub created_at: UnixMillis,
    pub removability: Removability,
}

/// A parsed dataset to record.
#[derive(Debug, Clone)]
pub struct NewDataset {
    pub dataset: DatasetId,
    pub owner: String,
    pub created_at: UnixMillis,
    /// Disk usage.
    pub bytes: u64,
    pub summary: DatasetSummary,
    /// The files that its items refer to, without duplicates.
    pub files: Vec<Digest32>,
    /// The response to replay for a repeated request.
    pub idempotency: Option<IdempotencyRecord>,
}

#[derive(Debug, Clone)]
pub struct StoredDataset {
    pub dataset: DatasetId,
    pub created_at: UnixMillis,
    pub summary: DatasetSummary,
    pub removability: Removability,
}

/// The facts that decide whether a blob may be deleted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Removability {
    /// The insertion order among files or among datasets, used as the paging cursor.
    pub serial: u64,
    /// The last use, in running time.
    pub used_at: UnixMillis,
    /// The number of unfinished jobs that use the blob.
    pub jobs: u64,
    /// The number of datasets that refer to the blob.
    pub datasets: u64,
    /// The number of jobs, finished or not, that keep the blob from expiring.
    pub keepers: u64,
}

/// A request for one page of a listing.
#[derive(Debug, Clone, Copy)]
pub struct Page {
    /// The exclusive upper bound of the page's serial numbers. It must fit in an `i64`.
    pub before: u64,
    pub limit: u32,
}

impl Page {
    /// Requests one extra row, whose presence shows that there is a next page.
    pub const fn and_one(self) -> Self {
        Self {
            limit: self.limit + 1,
            ..self
        }
    }

    /// Truncates rows fetched with [`Self::and_one`] to the page. Returns the cursor of the next page, if there is one.
    pub fn cut<T>(
        self,
        rows: &mut Vec<T>,
        removability: impl Fn(&T) -> Removability,
    ) -> Option<String> {
        let limit = usize::try_from(self.limit).unwrap_or(usize::MAX);
        let is_last = rows.len() <= limit;
        rows.truncate(limit);
        let last = rows.last().filter(|_| !is_last)?;
        Some(removability(last).serial.to_string())
    }
}

/// The result of a request to delete a blob.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Removal {
    /// The owner has no such blob.
    Unknown,
    /// Nothing was removed, because this many unfinished jobs and datasets use the blob.
    Needed { jobs: u64, datasets: u64 },
    /// The owner was removed, but other owners or results keep the file.
    Shared,
    /// The blob's row was deleted, and the caller must delete its bytes.
    Last,
}
