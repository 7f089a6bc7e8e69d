//! The blob store's handle and its read operations.

use std::collections::HashMap;
use std::io;
use std::path::Path;
use std::sync::atomic::AtomicUsize;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use http_api::{DatasetView, IsoTime, StorageMetrics};
use quota::KeyedSemaphore;
use shared::ids::DatasetId;
use shared::time::UnixMillis;
use tempfile::TempDir;
use tokio::sync::{Notify, RwLock, Semaphore};

use super::BlobLimits;
use super::budget::{Budget, Exhausted};
use super::error::BlobError;
use super::items::Items;
use super::results::Results;
use super::usage::{Account, UsageByKey};
use crate::blobs::directory::BlobDir;
use crate::clock::Clock;
use crate::data_dir::{DataDir, DataDirError};
use crate::viewer::Viewer;
use crate::{OwnedBlob, Removability, Store, StoreError, Stored, StoredDataset};

/// Once this many datasets are open, those without a reader are closed.
const MAX_IDLE: usize = 64;
/// The limit on uploads that are parsed concurrently.
const MAX_READING: usize = 2;
/// The limit on threads that wait for an eviction. Evicting needs other threads of the same pool, which has 512.
const MAX_WAITING_FOR_SPACE: usize = 128;
/// The limit on XLSX exports per key that are on the disk at the same time.
const MAX_WORKBOOKS: usize = 2;

/// The store of uploaded files and datasets.
#[derive(Debug)]
pub struct BlobStore {
    pub(super) store: Arc<dyn Store>,
    pub(super) directory: BlobDir,
    pub(super) settings: BlobLimits,
    pub(super) clock: Clock,
    pub(super) budget: Budget,
    pub(super) usage: UsageByKey,
    pub(super) results: Results,
    /// The state of the quota at the last call of [`Self::exceeded_quota`].
    pub(super) metrics: Mutex<StorageMetrics>,
    /// Locked for reading to add a blob, and for writing to delete one, so that its bytes and its row change together.
    pub(super) changes: RwLock<()>,
    /// Notified when this node adds or removes a blob.
    pub(super) changed: Notify,
    /// Permits for parsing uploads, each of which takes a whole CPU core.
    parse_permits: Arc<Semaphore>,
    pub(super) waiting_for_space: Semaphore,
    /// The number of uploads in progress that have reserved quota.
    pub(super) receiving: AtomicUsize,
    /// A lock for each blob that is being copied from the shared database.
    pub(super) copying: KeyedSemaphore<Stored>,
    /// Permits for XLSX exports, per key. Exports are exempt from the quota, so results can be downloaded when it is
    /// full.
    pub workbooks: KeyedSemaphore<String>,
    open: Mutex<HashMap<DatasetId, Arc<Items>>>,
}

impl BlobStore {
    /// Opens the blob directory of a data directory, and deletes all blobs that are not `known`.
    pub fn open(
        data_dir: &Path,
        settings: BlobLimits,
        store: Arc<dyn Store>,
        clock: Clock,
        known: Vec<OwnedBlob>,
    ) -> Result<Self, DataDirError> {
        let data = DataDir(data_dir);
        let directory = BlobDir::of(&data.database());
        let known = known.iter().map(|it| it.stored).collect();
        let tidied = directory.make().and_then(|()| directory.tidy(&known));
        let (count, bytes) = tidied.map_err(|cause| data.unusable(cause))?;
        if count < known.len() && !store.may_be_shared() {
            tracing::warn!(
                missing = known.len() - count,
                "files or datasets are missing in {}; upload them again if they are needed",
                directory.path().display()
            );
        }
        Ok(Self {
            budget: Budget::new(settings.max_bytes, bytes, directory.path()),
            usage: UsageByKey::default(),
            results: Results::default(),
            metrics: Mutex::default(),
            store,
            directory,
            settings,
            clock,
            changes: RwLock::default(),
            changed: Notify::new(),
            parse_permits: Arc::new(Semaphore::new(MAX_READING)),
            waiting_for_space: Semaphore::new(MAX_WAITING_FOR_SPACE),
            receiving: AtomicUsize::new(0),
            copying: KeyedSemaphore::default(),
            workbooks: KeyedSemaphore::new(MAX_WORKBOOKS),
            open: Mutex::default(),
        })
    }

    /// Opens a dataset's items. Concurrent readers share one handle.
    pub fn items(&self, dataset: DatasetId) -> io::Result<Arc<Items>> {
        let mut open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(items) = open.get(&dataset) {
            return Ok(Arc::clone(items));
        }
        let path = self.directory.path_of(Stored::Dataset(dataset));
        let items = Arc::new(Items::open(dataset, &path)?);
        if open.len() >= MAX_IDLE {
            open.retain(|_, items| Arc::strong_count(items) > 1);
        }
        open.insert(dataset, Arc::clone(&items));
        Ok(items)
    }

    /// Opens a dataset's items, which may have to be copied from the shared database first. Returns `None` if the
    /// dataset is gone.
    pub async fn stored_items(
        self: &Arc<Self>,
        dataset: DatasetId,
    ) -> Result<Option<Arc<Items>>, BlobError> {
        self.bring(Stored::Dataset(dataset)).await?;
        match self.items(dataset) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            items => Ok(Some(items?)),
        }
    }

    /// Creates a temporary directory, such as for an export. It does not count against the quota.
    pub fn scratch_dir(&self) -> Result<TempDir, BlobError> {
        Ok(self.directory.draft_dir()?)
    }

    /// Checks that writing `bytes` more to a [`Self::scratch_dir`] leaves the disk's reserve free.
    pub fn check_disk(&self, bytes: u64) -> Result<(), BlobError> {
        Ok(self.budget.disk.check(bytes).map_err(Exhausted::Disk)?)
    }

    /// Runs `read`, which parses an upload, on a blocking thread. Waits while `MAX_READING` others are running.
    pub async fn run_parser<T: Send + 'static>(
        &self,
        account: &Account,
        read: impl FnOnce() -> Result<T, BlobError> + Send + 'static,
    ) -> Result<T, BlobError> {
        let key_permit = account.lock_parsing().await;
        let permit = Arc::clone(&self.parse_permits).acquire_owned().await;
        blocking(move || {
            // The task holds the permits, because it keeps running if the client disconnects.
            let _permits = (key_permit, permit);
            read()
        })
        .await
    }

    /// Returns a dataset if `viewer` may see it. It counts as private once a private job has used it.
    pub async fn dataset(
        &self,
        dataset: DatasetId,
        viewer: Viewer,
    ) -> Result<Option<DatasetView>, StoreError> {
        let stored = self.store.dataset(dataset, viewer).await?;
        Ok(stored.map(|stored| self.view(stored)))
    }

    /// Returns the size limit of one upload.
    pub const fn max_file_bytes(&self) -> u64 {
        self.settings.max_file_bytes
    }

    /// The storage quota of all keys together.
    pub const fn max_total_bytes(&self) -> u64 {
        self.budget.max
    }

    /// Returns how long an unused blob is kept; `None` if it stays until its space is needed.
    pub const fn retention(&self) -> Option<Duration> {
        self.settings.retention
    }

    /// Returns the size limit of one dataset item.
    pub const fn max_item_bytes(&self) -> usize {
        self.settings.max_item_bytes
    }

    pub(super) fn view(&self, stored: StoredDataset) -> DatasetView {
        let summary = stored.summary;
        DatasetView {
            dataset: stored.dataset,
            items: summary.items,
            bytes: summary.bytes,
            format: summary.format,
            encoding: summary.encoding,
            delimiter: summary.delimiter,
            sheet: summary.sheet,
            columns: summary.columns,
            sample: summary.sample,
            notes: summary.notes,
            doubts: summary.doubts,
            created_at: IsoTime(stored.created_at),
            expires_at: self.expiry(stored.removability),
            jobs: stored.removability.jobs,
        }
    }

    /// Returns the running time before which a blob must have been used last to be past its retention.
    pub(super) fn expired_before(&self) -> UnixMillis {
        let kept = self.settings.retention.map(|it| it.as_millis() as u64);
        UnixMillis(
            self.clock
                .running()
                .0
                .saturating_sub(kept.unwrap_or(u64::MAX)),
        )
    }

    /// Returns the wall time at which a blob expires unless it is used, or `None` if it is referenced or never expires.
    pub(super) fn expiry(&self, removability: Removability) -> Option<IsoTime> {
        if removability.jobs + removability.datasets + removability.keepers > 0 {
            return None;
        }
        let kept_ms = u64::try_from(self.settings.retention?.as_millis()).unwrap_or(u64::MAX);
        let unused_ms = self.clock.running().since(removability.used_at);
        let left_ms = kept_ms.saturating_sub(unused_ms);
        Some(IsoTime(self.clock.wall().plus(left_ms)))
    }

    /// Drops the cached handle of a deleted dataset, so that new readers cannot get it.
    pub(super) fn close(&self, dataset: DatasetId) {
        let mut open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        open.remove(&dataset);
    }
}

/// Runs disk I/O on a blocking thread.
pub(super) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, BlobError> + Send + 'static,
) -> Result<T, BlobError> {
    let done = tokio::task::spawn_blocking(work).await;
    done.unwrap_or(Err(BlobError::Store(StoreError::Failed)))
}
