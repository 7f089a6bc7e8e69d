//! Results as a table: the input's columns, then the returned fields, then errors.
//!
//! Results are read twice, because the columns are known only after the last row. Memory use grows with the number of
//! columns, not of rows.

pub(super) mod csv;
pub(super) mod parquet;
pub(super) mod xlsx;

use std::borrow::Cow;
use std::collections::HashMap;
use std::sync::Arc;
use std::{fmt, io};

use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;
use shared::api::ItemError;
use shared::ids::{JobId, ShardIndex};
use shared::wire::ShardResult;
use store::StoreError;
use store::blobs::items::Items;
use store::blobs::slices::Slice;

use crate::app::App;
use crate::http::problem::ApiError;

/// Columns of a table at most; spreadsheets show no more.
const MAX_COLUMNS: usize = 16_384;
/// Bytes of the name of one, which a cell has room for, and of all names.
const MAX_NAME_BYTES: usize = 32_767;
const MAX_NAMES_BYTES: usize = 4 << 20;
/// Cells of a page, empty ones included.
const PAGE_CELLS: usize = 4 << 20;
/// The column of items and of results that are no objects, and of what went wrong.
const ITEM: &str = "item";
const RESULT: &str = "result";
const ERROR: &str = "error";
/// The results of a job as a table, which is read once from its first row to its last.
pub(super) struct Table {
    pub(super) columns: Vec<String>,
    positions: HashMap<String, usize>,
    rows: Rows,
}

/// What stands in a row below a column.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Cell<'t> {
    Empty,
    Json(&'t str),
    Error(String),
}

/// The results of a job beside its items, a page at a time.
struct Rows {
    app: App,
    job: JobId,
    items: Option<Arc<Items>>,
    from: u64,
    next: u64,
    end: u64,
}

/// Results in order of their shards, and their items, a line each.
pub(super) struct Page {
    results: Vec<(ShardIndex, ShardResult)>,
    items: Option<String>,
}

impl Rows {
    /// The next page, of so many rows at most; `None` after the last.
    async fn next(&mut self, most: usize) -> Result<Option<Page>, StoreError> {
        if self.next >= self.end {
            return Ok(None);
        }
        let mut results = self.app.store.rows(self.job, ShardIndex(self.next)).await?;
        results.retain(|(index, _)| index.0 < self.end);
        results.truncate(most);
        let page = match self.items.clone() {
            None => Page {
                results,
                items: None,
            },
            Some(items) => {
                let read = tokio::task::spawn_blocking(move || Page::beside(results, items)).await;
                read.map_err(|_| StoreError::Failed)?.map_err(|error| {
                    tracing::error!(%error, "the items of a table cannot be read");
                    StoreError::Failed
                })?
            }
        };
        let Some((last, _)) = page.results.last() else {
            return Ok(None);
        };
        self.next = last.0 + 1;
        Ok(Some(page))
    }
}

impl Page {
    /// The first of the results, as many as have items that are read at once.
    fn beside(mut results: Vec<(ShardIndex, ShardResult)>, items: Arc<Items>) -> io::Result<Self> {
        if let (Some((first, _)), Some((last, _))) = (results.first(), results.last()) {
            let end = items.page_end(first.0..last.0 + 1)?;
            results.retain(|(index, _)| index.0 < end);
        }
        let shards = results.iter().map(|(index, _)| *index).collect();
        let items = Some(Slice::new(items, shards).read()?);
        Ok(Self { results, items })
    }

    /// Each result with its item.
    fn rows(&self) -> impl Iterator<Item = (&ShardResult, Option<&str>)> {
        let mut items = self.items.iter().flat_map(|items| items.split('\n'));
        let results = self.results.iter();
        results.map(move |(_, result)| (result, items.next()))
    }
}

impl Table {
    /// Finds out which columns there are.
    pub(super) async fn open(
        app: App,
        job: JobId,
        items: Option<Arc<Items>>,
        (from, end): (u64, u64),
    ) -> Result<Self, ApiError> {
        let mut rows = Rows {
            app,
            job,
            items,
            from,
            next: from,
            end,
        };
        let (mut of_items, mut of_results) = (Columns::default(), Columns::default());
        let (mut has_failed, mut has_empty) = (false, false);
        while let Some(page) = rows.next(usize::MAX).await? {
            for (result, item) in page.rows() {
                if let Some(item) = item {
                    of_items.note(item, ITEM);
                }
                match result.value.as_deref() {
                    _ if !result.has_returned() => has_failed = true,
                    None | Some("null") => has_empty = true,
                    Some(value) => of_results.note(value, RESULT),
                }
            }
            if of_items.names.len() + of_results.names.len() > MAX_COLUMNS {
                return Err(ApiError::BadRequest(format!(
                    "The results have more than {MAX_COLUMNS} columns; use format=ndjson."
                )));
            }
            if of_items.are_too_long() || of_results.are_too_long() {
                return Err(ApiError::BadRequest(
                    "The column names are too long for a table; use format=ndjson.".into(),
                ));
            }
        }
        if has_empty && of_results.names.is_empty() {
            of_results.add(RESULT);
        }
        rows.next = rows.from;
        let mut columns = of_items;
        for name in of_results.names {
            columns.add(&name);
        }
        if has_failed {
            columns.add(ERROR);
        }
        Ok(Self {
            columns: columns.names,
            positions: columns.positions,
            rows,
        })
    }

    /// The next page; `None` after the last.
    pub(super) async fn next(&mut self) -> Result<Option<Page>, StoreError> {
        self.rows.next(PAGE_CELLS / self.columns.len().max(1)).await
    }

    /// Starts again at the first row.
    fn rewind(&mut self) {
        self.rows.next = self.rows.from;
    }

    /// The cells of a page, row by row.
    pub(super) fn cells<'p>(&self, page: &'p Page) -> impl Iterator<Item = Vec<Cell<'p>>> {
        page.rows().map(|(result, item)| {
            let mut cells = vec![Cell::Empty; self.columns.len()];
            if let Some(item) = item {
                self.fill(item, ITEM, &mut cells);
            }
            if let Some(error) = ItemError::of(result) {
                if let Some(place) = self.positions.get(ERROR) {
                    cells[*place] = Cell::Error(format!("{}: {}", error.kind, error.message));
                }
            } else {
                let value = result.value.as_deref().unwrap_or("null");
                self.fill(value, RESULT, &mut cells);
            }
            cells
        })
    }

    fn fill<'t>(&self, json: &'t str, whole: &str, cells: &mut [Cell<'t>]) {
        let mut set = |name: &str, value: &'t str| {
            if let Some(place) = self.positions.get(name) {
                cells[*place] = Cell::Json(value);
            }
        };
        match serde_json::from_str::<Fields<'t>>(json) {
            Ok(Fields(fields)) => {
                for (name, value) in fields {
                    set(&name, value.get());
                }
            }
            Err(_) => set(whole, json),
        }
    }
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, ApiError> + Send + 'static,
) -> Result<T, ApiError> {
    let done = tokio::task::spawn_blocking(work).await;
    done.unwrap_or(Err(ApiError::Internal))
}

/// Names in the order in which they came.
#[derive(Debug, Default)]
struct Columns {
    names: Vec<String>,
    positions: HashMap<String, usize>,
    /// Of all names, and of the longest.
    bytes: usize,
    longest: usize,
}

impl Columns {
    const fn are_too_long(&self) -> bool {
        self.bytes > MAX_NAMES_BYTES || self.longest > MAX_NAME_BYTES
    }

    fn note(&mut self, json: &str, whole: &str) {
        match serde_json::from_str::<Fields<'_>>(json) {
            Ok(Fields(fields)) => fields.iter().for_each(|(name, _)| self.add(name)),
            Err(_) => self.add(whole),
        }
    }

    fn add(&mut self, name: &str) {
        if !self.positions.contains_key(name) {
            self.positions.insert(name.to_owned(), self.names.len());
            self.names.push(name.to_owned());
            self.bytes += name.len();
            self.longest = self.longest.max(name.len());
        }
    }
}

/// The members of an object as they are written, in their order.
struct Fields<'t>(Vec<(Cow<'t, str>, &'t RawValue)>);

impl<'de: 't, 't> Deserialize<'de> for Fields<'t> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Reader;
        impl<'de> Visitor<'de> for Reader {
            type Value = Vec<(Cow<'de, str>, &'de RawValue)>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an object")
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
                let mut fields = Vec::new();
                while let Some((Name(name), value)) = map.next_entry()? {
                    fields.push((name, value));
                }
                Ok(fields)
            }
        }
        deserializer.deserialize_map(Reader).map(Fields)
    }
}

/// A name that is copied only where it has escapes.
#[derive(Deserialize)]
struct Name<'t>(#[serde(borrow)] Cow<'t, str>);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_come_in_the_order_in_which_they_are_met() {
        let mut columns = Columns::default();
        columns.note(r#"{"b":1,"a":{}}"#, ITEM);
        columns.note(r#"{"c":1,"a":2}"#, ITEM);
        columns.note("[1]", ITEM);
        assert_eq!(columns.names, ["b", "a", "c", "item"]);
    }
}
