//! The blob store's handle and its read operations.

use std::collections::HashMap;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicUsize;
use std::sync::{Arc, Mutex, PoisonError};

use quota::KeyedSemaphore;
use shared::api::{DatasetView, IsoTime};
use shared::ids::{DatasetId, Digest32};
use tempfile::TempDir;
use tokio::sync::{Notify, RwLock, Semaphore};

use super::BlobLimits;
use super::budget::{self, Budget};
use super::error::BlobError;
use super::items::Items;
use super::results::Results;
use super::usage::{Account, UsageByKey};
use crate::blobs::directory::BlobDir;
use crate::clock::Clock;
use crate::data_dir::{DataDir, DataDirError};
use crate::{OwnedBlob, Removability, Store, StoreError, Stored, StoredDataset};

/// Data sets that are kept open though nobody reads them at the moment.
const MAX_IDLE: usize = 64;
/// Files of people that are read at the same time.
const MAX_READING: usize = 2;
/// Threads that wait for room to be made. Making it takes others of the same pool, which has 512.
const MAX_WAITING_FOR_SPACE: usize = 128;
/// Workbooks of one key that are on the disk at the same time.
const MAX_WORKBOOKS: usize = 2;

/// What people have stored.
#[derive(Debug)]
pub struct BlobStore {
    pub(super) store: Arc<dyn Store>,
    pub(super) folder: BlobDir,
    pub(super) settings: BlobLimits,
    pub(super) clock: Clock,
    pub(super) budget: Budget,
    pub(super) usage: UsageByKey,
    pub results: Results,
    /// Held by all who add something, and alone by who removes something: bytes and their row change
    /// together.
    pub(super) changes: RwLock<()>,
    /// Rings when a row was added or removed through this server.
    pub(super) changed: Notify,
    /// For reading people's files, which takes a whole core each.
    turns: Arc<Semaphore>,
    pub(super) waiting_for_space: Semaphore,
    /// Uploads in progress that have reserved quota.
    pub(super) receiving: AtomicUsize,
    /// What is being copied from the store that servers share.
    pub(super) copying: KeyedSemaphore<Stored>,
    /// By key. No budget bounds them: results can be taken away when it is used up.
    pub workbooks: KeyedSemaphore<String>,
    open: Mutex<HashMap<DatasetId, Arc<Items>>>,
}

impl BlobStore {
    /// Opens what lies beside the database of a data folder, and removes all that is not `known` to it.
    ///
    /// # Errors
    /// The folder cannot be used.
    pub fn open(
        data_dir: &Path,
        settings: BlobLimits,
        store: Arc<dyn Store>,
        clock: Clock,
        known: Vec<OwnedBlob>,
    ) -> Result<Self, DataDirError> {
        let data = DataDir(data_dir);
        let folder = BlobDir::of(&data.database());
        let known = known.iter().map(|it| it.stored).collect();
        let tidied = folder.make().and_then(|()| folder.tidy(&known));
        let (count, bytes) = tidied.map_err(|cause| data.unusable(cause))?;
        if count < known.len() && !store.may_be_shared() {
            tracing::warn!(
                missing = known.len() - count,
                "files or datasets are missing in {}; upload them again if they are needed",
                folder.path().display()
            );
        }
        Ok(Self {
            budget: Budget::new(settings.max_bytes, bytes, folder.path()),
            usage: UsageByKey::default(),
            results: Results::default(),
            store,
            folder,
            settings,
            clock,
            changes: RwLock::default(),
            changed: Notify::new(),
            turns: Arc::new(Semaphore::new(MAX_READING)),
            waiting_for_space: Semaphore::new(MAX_WAITING_FOR_SPACE),
            receiving: AtomicUsize::new(0),
            copying: KeyedSemaphore::default(),
            workbooks: KeyedSemaphore::new(MAX_WORKBOOKS),
            open: Mutex::default(),
        })
    }

    /// The items of a data set. They are kept open while somebody uses them.
    ///
    /// # Errors
    /// There is no such data set, or it cannot be read.
    pub fn items(&self, dataset: DatasetId) -> io::Result<Arc<Items>> {
        let mut open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(items) = open.get(&dataset) {
            return Ok(Arc::clone(items));
        }
        let place = self.folder.place_of(Stored::Dataset(dataset));
        let items = Arc::new(Items::open(dataset, &place)?);
        if open.len() >= MAX_IDLE {
            open.retain(|_, items| Arc::strong_count(items) > 1);
        }
        open.insert(dataset, Arc::clone(&items));
        Ok(items)
    }

    /// The bytes of a file. They stay while it is open.
    ///
    /// # Errors
    /// There is no such file, or it cannot be read.
    pub fn open_file(&self, hash: Digest32) -> io::Result<File> {
        File::open(self.file_path(hash))
    }

    /// Where the bytes of a file are, if there is one.
    pub fn file_path(&self, hash: Digest32) -> PathBuf {
        self.folder.place_of(Stored::File(hash))
    }

    /// A folder for something that is written to be read once.
    ///
    /// # Errors
    /// The disk cannot be written.
    pub fn scratch_dir(&self) -> Result<TempDir, BlobError> {
        Ok(self.folder.draft_dir()?)
    }

    /// For who writes into such a folder, which no budget bounds.
    ///
    /// # Errors
    /// What stays free of the disk would not with so many more bytes.
    pub fn check_disk(&self, bytes: u64) -> Result<(), BlobError> {
        Ok(budget::check_disk(bytes, self.folder.path())?)
    }

    /// Does what reads one of people's files, on a thread that may block. Few are read at the same time; others wait.
    pub async fn in_turn<T: Send + 'static>(
        &self,
        account: &Account,
        read: impl FnOnce() -> Result<T, BlobError> + Send + 'static,
    ) -> Result<T, BlobError> {
        let own_turn = account.turn().await;
        let turn = Arc::clone(&self.turns).acquire_owned().await;
        blocking(move || {
            // The reading goes on when its client has gone.
            let _turns = (own_turn, turn);
            read()
        })
        .await
    }

    /// A data set, whosever it is.
    ///
    /// # Errors
    /// The store cannot be read.
    pub async fn dataset(&self, dataset: DatasetId) -> Result<Option<DatasetView>, StoreError> {
        let stored = self.store.dataset(dataset).await?;
        Ok(stored.map(|stored| self.view(stored)))
    }

    /// Bytes of one item of a data set.
    pub const fn max_item_bytes(&self) -> usize {
        self.settings.max_item_bytes
    }

    pub(super) fn view(&self, stored: StoredDataset) -> DatasetView {
        let understood = stored.understood;
        DatasetView {
            dataset: stored.dataset,
            items: understood.items,
            bytes: understood.bytes,
            format: understood.format,
            encoding: understood.encoding,
            delimiter: understood.delimiter,
            sheet: understood.sheet,
            columns: understood.columns,
            sample: understood.sample,
            notes: understood.notes,
            created_at: IsoTime(stored.created_at),
            expires_at: self.expiry(stored.standing),
            jobs: stored.standing.jobs,
        }
    }

    /// When something is deleted if nobody uses it, by the wall clock; `None` while something needs it.
    pub(super) fn expiry(&self, standing: Removability) -> Option<IsoTime> {
        if standing.jobs + standing.datasets > 0 {
            return None;
        }
        let kept_ms = u64::try_from(self.settings.retention?.as_millis()).unwrap_or(u64::MAX);
        let unused_ms = self.clock.running().since(standing.used_at);
        let left_ms = kept_ms.saturating_sub(unused_ms);
        Some(IsoTime(self.clock.wall().plus(left_ms)))
    }

    /// What is deleted is not read on by who asks for it from here on.
    pub(super) fn close(&self, dataset: DatasetId) {
        let mut open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        open.remove(&dataset);
    }
}

/// Runs what reads and writes the disk on a thread that may block.
pub(super) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, BlobError> + Send + 'static,
) -> Result<T, BlobError> {
    let done = tokio::task::spawn_blocking(work).await;
    done.unwrap_or(Err(BlobError::Store(StoreError::Failed)))
}
