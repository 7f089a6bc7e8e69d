//! A finished job's results beside their items, for the formats that are built from both.

use std::collections::VecDeque;
use std::io;
use std::ops::Range;
use std::sync::Arc;

use datasets::export::{InlineFiles, JsonKind, RowReader, StoredJson};
use http_api::ItemError;
use quota::Permit;
use shared::ids::{Digest32, JobId, ShardIndex};
use shared::outputs::json_file;
use shared::reduce::Kept;
use shared::wire::ShardResult;
use store::StoreError;
use store::blobs::items::Items;
use store::blobs::slices::Slice;
use store::blobs::{ReadableFile, Reader};
use tokio::sync::OnceCell;

use crate::api::extract::ApiClient;
use crate::api::jobs::missing_inputs::DATASET_GONE;
use crate::app::App;

/// Size limit of a stored JSON value, which may have to be read into memory: as a whole, or as one huge row.
const MAX_JSON_BYTES: u64 = 256 << 20;

/// The API key that requested an export.
#[derive(Clone)]
pub(super) struct Export {
    pub(super) app: App,
    key: String,
    reader: Reader,
    /// Held until the last clone is dropped.
    permit: Arc<OnceCell<Permit<String>>>,
}

impl Export {
    pub(super) fn new(app: App, client: &ApiClient) -> Self {
        Self {
            app,
            key: client.owner(),
            reader: client.reader(),
            permit: Arc::default(),
        }
    }

    /// Waits for a permit to use much memory or scratch space. Each key has only a few.
    pub(super) async fn reserve(&self) {
        let acquire = || self.app.storage.workbooks.acquire(self.key.clone());
        self.permit.get_or_init(acquire).await;
    }

    /// Finds a file that a result names. A device can name any hash, so the key must be allowed to download it. The
    /// inner error is the message for that item.
    pub(super) async fn file(
        &self,
        hash: Digest32,
    ) -> Result<Result<ReadableFile, String>, StoreError> {
        let file = self.app.storage.file(hash, &self.reader).await?;
        Ok(file.ok_or_else(|| unavailable(&format!("the file {hash} is not on the server"))))
    }

    async fn open_json(&self, hash: Digest32) -> Result<Result<StoredJson, String>, StoreError> {
        let file = match self.file(hash).await? {
            Ok(file) if file.bytes() <= MAX_JSON_BYTES => file,
            Ok(file) => {
                let size = file.bytes();
                return Ok(Err(unavailable(&format!(
                    "the value has {size} bytes, and this format takes {MAX_JSON_BYTES}; use format=ndjson"
                ))));
            }
            Err(message) => return Ok(Err(message)),
        };
        self.reserve().await;
        let json = read(move || StoredJson::open(file.open()?));
        let not_json = || unavailable(&format!("the file {hash} is not JSON"));
        Ok(json.await?.ok_or_else(not_json))
    }
}

/// The error of an item whose result cannot be read.
pub(super) fn unavailable(reason: &str) -> String {
    format!("ResultUnavailable: {reason}")
}

/// The items that go beside a job's results.
#[derive(Clone)]
pub(super) enum Input {
    /// The job has no dataset, or its results carry their items.
    None,
    Items(Arc<Items>),
    /// The job has no dataset, and lacks some shards' results, so each of the others goes beside its index.
    Indexes,
    /// The dataset no longer exists. Each item is replaced by its index and the reason.
    Gone,
}

/// An item with its result.
#[derive(Clone)]
pub(super) struct Entry {
    pub(super) index: u64,
    pub(super) item: Option<Arc<str>>,
    /// The JSON text of the value, or the error.
    pub(super) outcome: Result<String, String>,
}

impl Entry {
    fn new(index: ShardIndex, item: Option<&str>, result: ShardResult) -> Self {
        Self {
            index: index.0,
            item: item.map(Arc::from),
            outcome: match ItemError::of(&result) {
                Some(error) => Err(format!("{}: {}", error.kind, error.message)),
                None => Ok(result.value.unwrap_or_else(|| "null".to_owned())),
            },
        }
    }
}

/// Reads a stored value. Returns the JSON that replaces its reference, if any, and a reader of what stays in the file.
type Load<T> = fn(&StoredJson) -> io::Result<(Option<String>, Option<T>)>;

/// The entries of a range of items, read from the database page by page.
pub(super) struct Source {
    pub(super) export: Export,
    job: JobId,
    pub(super) input: Input,
    range: Range<u64>,
    next: u64,
    page: VecDeque<Entry>,
    /// Replaces the results in the database.
    selected: Option<Vec<Entry>>,
}

impl Source {
    pub(super) const fn new(export: Export, job: JobId, input: Input, range: Range<u64>) -> Self {
        Self {
            export,
            job,
            input,
            next: range.start,
            range,
            page: VecDeque::new(),
            selected: None,
        }
    }

    /// Adds the result of a job without shards, which is stored with the job.
    pub(super) fn add_single(&mut self, result: ShardResult) {
        if self.range.contains(&0) {
            self.page.push_back(Entry::new(ShardIndex(0), None, result));
        }
    }

    /// Yields the results that a reducer has selected, best first. The range then counts ranks.
    pub(super) fn select(&mut self, kept: &[Kept]) {
        let ranked = (0..)
            .zip(kept)
            .filter(|(rank, _)| self.range.contains(rank));
        let entries = ranked.map(|(_, it)| {
            let index = it.shard();
            // Without an item, only the index says which input gave the result.
            let item = it
                .item()
                .map_or_else(|| format!("{{\"index\":{index}}}"), str::to_owned);
            Entry {
                index,
                item: Some(item.into()),
                outcome: Ok(it.value().to_owned()),
            }
        });
        self.selected = Some(entries.collect());
        self.rewind();
    }

    /// Starts again at the first item.
    pub(super) fn rewind(&mut self) {
        self.next = self.range.start;
        self.page = self.selected.iter().flatten().cloned().collect();
    }

    /// Returns the next entry. A value that is stored as a JSON file is read from that file, but if it consists of files,
    /// their contents stay there.
    pub(super) async fn next_with_files(
        &mut self,
    ) -> Result<Option<(Entry, Option<InlineFiles>)>, StoreError> {
        self.advance(
            |json| match json.outline("$files")?.filter(|it| it.has_only_files) {
                Some(outline) => Ok((Some(outline.json), Some(outline.files))),
                None => Ok((Some(json.load()?), None)),
            },
        )
        .await
    }

    /// As [`Self::next_with_files`], but it is a generator's rows that stay in their file, and come as a reader.
    pub(super) async fn next_with_rows(
        &mut self,
    ) -> Result<Option<(Entry, Option<RowReader>)>, StoreError> {
        self.advance(|json| match json.kind() == JsonKind::Rows {
            true => Ok((None, Some(json.rows()?))),
            false => Ok((Some(json.load()?), None)),
        })
        .await
    }

    async fn advance<T: Send + 'static>(
        &mut self,
        load: Load<T>,
    ) -> Result<Option<(Entry, Option<T>)>, StoreError> {
        if self.page.is_empty() && self.selected.is_none() && self.next < self.range.end {
            let store = &self.export.app.store;
            let mut results = store.rows(self.job, ShardIndex(self.next)).await?;
            results.retain(|(index, _)| index.0 < self.range.end);
            let input = self.input.clone();
            self.page = read(move || beside_items(results, input)).await?;
        }
        let Some(mut entry) = self.page.pop_front() else {
            return Ok(None);
        };
        self.next = entry.index + 1;
        if let Some(hash) = entry.outcome.as_deref().ok().and_then(json_file) {
            match self.export.open_json(hash).await? {
                Ok(json) => {
                    let (value, rest) = read(move || load(&json)).await?;
                    entry.outcome = value.map_or(entry.outcome, Ok);
                    return Ok(Some((entry, rest)));
                }
                Err(message) => entry.outcome = Err(message),
            }
        }
        Ok(Some((entry, None)))
    }
}

/// Pairs results with their items, dropping the results beyond one page of items.
fn beside_items(
    mut results: Vec<(ShardIndex, ShardResult)>,
    input: Input,
) -> io::Result<VecDeque<Entry>> {
    if matches!(input, Input::Gone | Input::Indexes) {
        let reason = match input {
            Input::Gone => format!(
                r#","missing input":{}"#,
                serde_json::Value::from(DATASET_GONE)
            ),
            Input::None | Input::Items(_) | Input::Indexes => String::new(),
        };
        let entries = results.into_iter().map(|(index, result)| {
            let item = format!(r#"{{"index":{index}{reason}}}"#);
            Entry::new(index, Some(&item), result)
        });
        return Ok(entries.collect());
    }
    let mut page = Vec::new();
    if let Input::Items(items) = input {
        page = page_of_items(items, results.iter().map(|(index, _)| *index).collect())?;
        results.truncate(page.len());
    }
    let mut items = page.iter().map(String::as_str);
    let entries = results.into_iter();
    Ok(entries
        .map(|(index, result)| Entry::new(index, items.next(), result))
        .collect())
}

/// Reads the JSON of the first of these items, as many as fit into one page. `indexes` are in ascending order.
pub(super) fn page_of_items(
    items: Arc<Items>,
    mut indexes: Vec<ShardIndex>,
) -> io::Result<Vec<String>> {
    let Some((first, last)) = indexes.first().zip(indexes.last()) else {
        return Ok(Vec::new());
    };
    let end = items.page_end(first.0..last.0 + 1)?;
    indexes.retain(|index| index.0 < end);
    let count = indexes.len();
    let text = Slice::new(items, indexes).read()?;
    Ok(text.split('\n').take(count).map(str::to_owned).collect())
}

/// Runs file operations on a thread that may block.
pub(super) async fn read<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Result<T, StoreError> {
    let done = tokio::task::spawn_blocking(work).await;
    done.map_err(|_| StoreError::Failed)?.map_err(|error| {
        tracing::error!(%error, "cannot export results");
        StoreError::Failed
    })
}
