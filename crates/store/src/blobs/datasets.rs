//! Import, listing and removal of datasets.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;

use datasets::{Options, Sink};
use http_api::{DatasetItems, DatasetList, DatasetSummary, DatasetView};
use memchr::memmem::Finder;
use serde_json::Value;
use shared::ids::{DatasetId, Digest32};
use shared::limits::MAX_DATASET_FILES;
use tempfile::TempDir;

use super::access::Reader;
use super::draft::Draft;
use super::error::BlobError;
use super::handle::{BlobStore, blocking};
use super::items::ItemsWriter;
use super::usage::Account;
use crate::blobs::directory::{BLOCK_BYTES, disk_bytes};
use crate::blobs::reservation::Reservation;
use crate::{
    IdempotencyRecord, NewDataset, Page, Removability, Removal, StoreError, Stored, StoredDataset,
    random,
};

/// The JSON field by which an item refers to a file.
pub(super) const FILE_FIELD: &str = "$file";
/// Datasets loaded per query while listing. Kept small because each row includes its sample.
const LOADED_AT_ONCE: u32 = 8;
/// A page of the dataset list ends once its JSON reaches this size.
const LISTED_BYTES: usize = 4 << 20;

impl BlobStore {
    /// Concatenates stored files, in the given order, into a draft.
    pub async fn join_files(
        self: &Arc<Self>,
        parts: Vec<Digest32>,
        reader: &Reader,
        account: Account,
    ) -> Result<Draft, BlobError> {
        let hashes = parts.iter().copied().collect();
        let files = self.require_files(hashes, reader).await?;
        let storage = Arc::clone(self);
        blocking(move || {
            let mut draft = Draft::new(&storage, account)?;
            for part in parts {
                draft.append(&mut files.get(part)?.open()?)?;
            }
            Ok(draft)
        })
        .await
    }

    /// Parses an uploaded file into a dataset.
    pub async fn read_dataset(
        self: &Arc<Self>,
        text: Draft,
        options: Options,
    ) -> Result<ReadDataset, BlobError> {
        let account = text.reservation.account.clone();
        let storage = Arc::clone(self);
        let read =
            move || Reading::new(&storage, text.reservation.account.clone())?.read(&text, &options);
        self.run_parser(&account, read).await
    }

    /// Stores a parsed dataset.
    pub async fn add_dataset(
        self: Arc<Self>,
        read: ReadDataset,
        owner: String,
        idempotency: impl FnOnce(&DatasetView) -> Option<IdempotencyRecord>,
    ) -> Result<DatasetView, BlobError> {
        let dataset = DatasetId::from_bytes(random::bytes());
        let created_at = self.clock.wall();
        let view = self.view(StoredDataset {
            dataset,
            created_at,
            summary: read.summary.clone(),
            removability: Removability {
                serial: 0,
                used_at: self.clock.running(),
                jobs: 0,
                datasets: 0,
                keepers: 0,
            },
        });
        // The database row holds the sample and the columns, so its whole blocks count towards the key's quota.
        let row_blocks =
            serde_json::to_vec(&view).map_or(0, |json| json.len() as u64 / BLOCK_BYTES);
        let new = NewDataset {
            dataset,
            owner: owner.clone(),
            created_at,
            bytes: read.disk_bytes + row_blocks * BLOCK_BYTES,
            summary: read.summary,
            files: read.files.into_iter().collect(),
            idempotency: idempotency(&view),
        };
        // The lock prevents deletions while the dataset is on disk but has no row yet.
        let no_deletions = self.changes.read().await;
        let directory = self.directory.clone();
        blocking(move || {
            directory.publish_dataset(read.directory, dataset)?;
            read.reservation.keep(read.disk_bytes);
            Ok(())
        })
        .await?;
        self.share(Stored::Dataset(dataset)).await?;
        self.usage.add(&owner, Stored::Dataset(dataset), new.bytes);
        let missing = self.store.add_dataset(new).await;
        drop(no_deletions);
        self.changed.notify_one();
        if !matches!(&missing, Ok(missing) if missing.is_empty()) {
            self.remove_bytes(vec![Stored::Dataset(dataset)]).await;
        }
        match missing? {
            missing if missing.is_empty() => Ok(view),
            missing => Err(BlobError::Missing(missing)),
        }
    }

    /// Returns a dataset of `owner` and marks it as used, which postpones its eviction.
    pub async fn use_dataset(
        self: &Arc<Self>,
        dataset: DatasetId,
        owner: String,
    ) -> Result<Option<DatasetView>, StoreError> {
        let stored = self.store.use_dataset(dataset, owner).await?;
        if stored.is_some() {
            self.bring_if_it_can(Stored::Dataset(dataset)).await;
        }
        Ok(stored.map(|stored| self.view(stored)))
    }

    /// Lists a page of datasets without their samples. The page is cut short at `LISTED_BYTES`.
    pub async fn datasets(&self, owner: String, mut page: Page) -> Result<DatasetList, StoreError> {
        let (mut datasets, mut bytes) = (Vec::new(), 0);
        loop {
            let few = Page {
                limit: page.limit.min(LOADED_AT_ONCE),
                ..page
            };
            let mut stored = self.store.datasets(owner.clone(), few.and_one()).await?;
            let next = few.cut(&mut stored, |dataset| dataset.removability);
            page.limit -= few.limit;
            for stored in stored {
                page.before = stored.removability.serial;
                let view = DatasetView {
                    sample: Vec::new(),
                    ..self.view(stored)
                };
                bytes += serde_json::to_vec(&view).map_or(0, |json| json.len());
                datasets.push(view);
            }
            if next.is_none() || page.limit == 0 || bytes >= LISTED_BYTES {
                return Ok(DatasetList { datasets, next });
            }
        }
    }

    /// Returns up to `limit` items starting at `from`; fewer if they are large.
    pub async fn items_of(
        self: &Arc<Self>,
        dataset: DatasetId,
        from: u64,
        limit: u64,
    ) -> Result<DatasetItems, BlobError> {
        let storage = Arc::clone(self);
        blocking(move || {
            let items = storage.items(dataset)?;
            let from = from.min(items.count());
            let end = items.page_end(from..from.saturating_add(limit).min(items.count()))?;
            let mut text = vec![b'['];
            items.read_into(from..end, &mut text)?;
            for byte in &mut text {
                // JSON escapes line breaks, so a raw one always separates two items.
                if *byte == b'\n' {
                    *byte = b',';
                }
            }
            text.push(b']');
            let items_read = serde_json::from_slice(&text).map_err(io::Error::from)?;
            Ok(DatasetItems {
                items: items_read,
                next: (end < items.count()).then_some(end),
            })
        })
        .await
    }

    pub async fn remove_dataset(
        &self,
        dataset: DatasetId,
        owner: String,
    ) -> Result<Removal, StoreError> {
        let _exclusive = self.changes.write().await;
        let removal = self.store.remove_dataset(dataset, owner).await?;
        if removal == Removal::Last {
            self.remove_bytes(vec![Stored::Dataset(dataset)]).await;
        }
        Ok(removal)
    }
}

/// A sink that writes parsed items to a draft directory and reserves quota for them.
struct Reading {
    directory: TempDir,
    items: ItemsWriter,
    reservation: Reservation,
    bytes: u64,
    count: u64,
    finder: Finder<'static>,
    files: BTreeSet<Digest32>,
}

/// A parsed dataset that is not stored yet.
#[derive(Debug)]
pub struct ReadDataset {
    directory: TempDir,
    reservation: Reservation,
    disk_bytes: u64,
    summary: DatasetSummary,
    files: BTreeSet<Digest32>,
}

impl Reading {
    fn new(storage: &Arc<BlobStore>, account: Account) -> Result<Self, BlobError> {
        let directory = storage.directory.draft_dir()?;
        Ok(Self {
            items: ItemsWriter::create(directory.path())?,
            directory,
            reservation: Reservation::new(Arc::clone(storage), account),
            bytes: 0,
            count: 0,
            finder: Finder::new(FILE_FIELD),
            files: BTreeSet::new(),
        })
    }

    fn read(mut self, text: &Draft, options: &Options) -> Result<ReadDataset, BlobError> {
        let summary = datasets::read(text.file.as_file(), options, &mut self)?;
        self.items.finish()?;
        let disk_bytes = disk_bytes(self.directory.path())?;
        self.reservation.reach(disk_bytes)?;
        Ok(ReadDataset {
            directory: self.directory,
            reservation: self.reservation,
            disk_bytes,
            summary,
            files: self.files,
        })
    }

    fn add(&mut self, json: &[u8]) -> Result<(), BlobError> {
        if self.finder.find(json).is_some() {
            let item = serde_json::from_slice(&without_infinities(json)).map_err(|cause| {
                BlobError::Item {
                    number: self.count + 1,
                    cause,
                }
            })?;
            collect_files(&item, &mut self.files);
            if self.files.len() > MAX_DATASET_FILES {
                return Err(BlobError::TooManyFiles {
                    max: MAX_DATASET_FILES,
                });
            }
        }
        self.count += 1;
        self.bytes += ItemsWriter::bytes_of(json);
        self.reservation.reach(self.bytes)?;
        Ok(self.items.push(json)?)
    }
}

impl Sink for Reading {
    fn item(&mut self, json: &[u8]) -> io::Result<()> {
        Ok(self.add(json)?)
    }

    fn temp_file(&mut self) -> io::Result<std::fs::File> {
        tempfile::tempfile_in(self.directory.path())
    }

    fn announce(&mut self, count: u64, bytes: u64) -> io::Result<()> {
        let framing = count * ItemsWriter::bytes_of(b"");
        Ok(self.reservation.reach(self.bytes + bytes + framing)?)
    }

    fn reserve(&mut self, bytes: u64) -> io::Result<()> {
        self.bytes += bytes;
        Ok(self.reservation.reach(self.bytes)?)
    }
}

/// Replaces each `1e999`, which [`Value`] cannot hold. That may change a string too, but never a hash or a file's field.
pub(super) fn without_infinities(json: &[u8]) -> Vec<u8> {
    let words =
        json.chunk_by(|one, next| one.is_ascii_alphanumeric() && next.is_ascii_alphanumeric());
    let words = words.map(|word| if word == b"1e999" { b"0" } else { word });
    words.flatten().copied().collect()
}

/// Collects the hashes of all `{"$file": "<hash>"}` in an item. Workers wait for such a file even if its object has
/// other fields too.
fn collect_files(value: &Value, files: &mut BTreeSet<Digest32>) {
    match value {
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
        Value::Array(values) => values.iter().for_each(|value| collect_files(value, files)),
        Value::Object(fields) => {
            let hash = fields.get(FILE_FIELD).and_then(Value::as_str);
            files.extend(hash.and_then(|hash| hash.parse::<Digest32>().ok()));
            fields
                .values()
                .for_each(|value| collect_files(value, files));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nested_file_references_are_found() {
        let [one, two, three] = [b"1", b"2", b"3"].map(|text| Digest32::of(text));
        let item = serde_json::json!({
            "name": "$file", "file": {"$file": one.to_string()},
            "more": [{"$file": two.to_string()}, {"$file": "no hash"}],
            "other": {"$file": three.to_string(), "name": "a.txt"},
        });
        let mut files = BTreeSet::new();
        collect_files(&item, &mut files);
        assert_eq!(files, BTreeSet::from([one, two, three]));
    }
}
