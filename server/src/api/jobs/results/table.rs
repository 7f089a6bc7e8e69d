//! Results as a table: the input's columns, then the returned fields, then errors.
//!
//! Each row of a generator is a row of the table, beside a copy of its item.
//!
//! Results are read twice, because the columns are known only after the last row. Memory use grows with the number of
//! columns, not of rows.

pub(super) mod csv;
pub(super) mod parquet;
pub(super) mod xlsx;

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use datasets::export::{Cell, Columns, Fields, RowReader};
use http_api::{ProblemKind, long_integer};
use shared::limits::MAX_TABLE_COLUMNS;
use shared::outputs::RowCursor;
use store::StoreError;

use super::source::{self, Entry, Source};
use crate::http::problem::ApiError;

/// Maximum cells per page, including empty ones.
const PAGE_CELLS: usize = 4 << 20;
/// A page ends at this many rows, or this many bytes of text.
const PAGE_ROWS: usize = 4096;
const PAGE_BYTES: usize = 4 << 20;
/// Column names for items that are not objects, for results that are not objects, and for errors. The last two get a
/// suffix if the name is taken.
const ITEM: &str = "item";
const RESULT: &str = "result";
const ERROR: &str = "error";

/// The results of a job as a table, which is read once from its first row to its last.
pub(super) struct Table {
    pub(super) columns: Vec<String>,
    /// The number of leading columns that come from the items.
    item_columns: usize,
    positions: HashMap<String, usize>,
    /// The column of results that are not objects, and that of errors.
    result_column: Option<usize>,
    error_column: Option<usize>,
    rows: Rows,
}

/// The rows of the table, a page at a time.
struct Rows {
    source: Source,
    /// The generator result being read, after its item.
    generated: Option<(Option<Arc<str>>, Generated)>,
}

/// The remaining rows of a generator.
enum Generated {
    /// The result's JSON, and the position in it.
    Inline(String, RowCursor),
    /// Rows that have been read ahead, and the reader of the others until it is exhausted.
    Stored(VecDeque<String>, Option<RowReader>),
}

impl Generated {
    async fn next(&mut self) -> Result<Option<String>, StoreError> {
        match self {
            Self::Inline(value, cursor) => Ok(cursor.next_row(value).map(str::to_owned)),
            Self::Stored(ahead, reader) => {
                if let Some(mut rest) = reader.take_if(|_| ahead.is_empty()) {
                    (*ahead, *reader) = source::read(move || {
                        let (mut rows, mut bytes) = (VecDeque::new(), 0);
                        while rows.len() < PAGE_ROWS && bytes < PAGE_BYTES {
                            let Some(row) = rest.next().transpose()? else {
                                return Ok((rows, None));
                            };
                            bytes += row.len();
                            rows.push_back(row);
                        }
                        Ok((rows, Some(rest)))
                    })
                    .await?;
                }
                Ok(ahead.pop_front())
            }
        }
    }
}

pub(super) struct Page(Vec<Row>);

struct Row {
    item: Option<Arc<str>>,
    /// The value or the error. `None` precedes a generator's rows, so that an item without any still has columns.
    outcome: Option<Result<String, String>>,
}

impl Rows {
    /// Returns the next page, limited to the given number of rows, or `None` after the last.
    async fn next(&mut self, most: usize) -> Result<Option<Page>, StoreError> {
        let (mut rows, mut bytes) = (Vec::new(), 0);
        while rows.len() < most.min(PAGE_ROWS)
            && bytes < PAGE_BYTES
            && let Some(row) = self.next_row().await?
        {
            bytes += row.item.as_deref().map_or(0, str::len);
            if let Some(Ok(text) | Err(text)) = &row.outcome {
                bytes += text.len();
            }
            rows.push(row);
        }
        // Reading the rows of one large result never awaits, and would block other tasks.
        tokio::task::yield_now().await;
        Ok((!rows.is_empty()).then_some(Page(rows)))
    }

    async fn next_row(&mut self) -> Result<Option<Row>, StoreError> {
        if let Some((item, generated)) = &mut self.generated
            && let Some(row) = generated.next().await?
        {
            return Ok(Some(Row {
                item: item.clone(),
                outcome: Some(Ok(row)),
            }));
        }
        self.generated = None;
        let Some((Entry { item, outcome, .. }, stored)) = self.source.next_with_rows().await?
        else {
            return Ok(None);
        };
        let generated = match (outcome.as_deref().ok().and_then(RowCursor::of), outcome) {
            _ if stored.is_some() => Generated::Stored(VecDeque::new(), stored),
            (Some(cursor), Ok(value)) => Generated::Inline(value, cursor),
            (_, outcome) => {
                let outcome = Some(outcome);
                return Ok(Some(Row { item, outcome }));
            }
        };
        self.generated = Some((item.clone(), generated));
        Ok(Some(Row {
            item,
            outcome: None,
        }))
    }
}

impl Table {
    /// Reads all results once to determine the columns.
    pub(super) async fn open(source: Source) -> Result<Self, ApiError> {
        let mut rows = Rows {
            source,
            generated: None,
        };
        let (mut of_items, mut of_results) = (Columns::default(), Columns::default());
        let (mut has_failed, mut has_empty, mut has_plain) = (false, false, false);
        while let Some(page) = rows.next(usize::MAX).await? {
            for Row { item, outcome } in &page.0 {
                if let Some(item) = item {
                    of_items.note(item, ITEM);
                }
                match outcome.as_ref().map(Result::as_deref) {
                    None => {}
                    Some(Err(_)) => has_failed = true,
                    Some(Ok("null")) => has_empty = true,
                    Some(Ok(value)) if value.trim_start().starts_with('{') => {
                        of_results.note(value, RESULT)
                    }
                    Some(Ok(_)) => has_plain = true,
                }
            }
            if of_items.names.len() + of_results.names.len() > MAX_TABLE_COLUMNS {
                return Err(ApiError::Refused(
                    ProblemKind::NeedsNdjson,
                    format!(
                        "The results have more than {MAX_TABLE_COLUMNS} columns; use format=ndjson."
                    ),
                ));
            }
            if of_items.are_too_long() || of_results.are_too_long() {
                return Err(ApiError::Refused(
                    ProblemKind::NeedsNdjson,
                    "The column names are too long for a table; use format=ndjson.".into(),
                ));
            }
        }
        has_plain |= has_empty && of_results.names.is_empty();
        rows.source.rewind();
        let item_columns = of_items.names.len();
        let mut columns = of_items;
        for name in of_results.names {
            columns.add(&name);
        }
        let result_column = has_plain.then(|| columns.add_unused(RESULT));
        let error_column = has_failed.then(|| columns.add_unused(ERROR));
        Ok(Self {
            columns: columns.names,
            item_columns,
            positions: columns.positions,
            result_column,
            error_column,
            rows,
        })
    }

    /// Returns the next page, or `None` after the last.
    pub(super) async fn next(&mut self) -> Result<Option<Page>, StoreError> {
        self.rows.next(PAGE_CELLS / self.columns.len().max(1)).await
    }

    fn rewind(&mut self) {
        self.rows.generated = None;
        self.rows.source.rewind();
    }

    /// Returns the cells of a page, row by row.
    pub(super) fn cells<'p>(&self, page: &'p Page) -> impl Iterator<Item = Vec<Cell<'p>>> {
        page.0.iter().filter_map(|Row { item, outcome }| {
            let outcome = outcome.as_ref()?;
            let mut cells = vec![Cell::Empty; self.columns.len()];
            if let Some(item) = item {
                for (column, value) in self.fields(item, self.positions.get(ITEM).copied()) {
                    cells[column] = Cell::Json(path_in(value).unwrap_or(value));
                }
            }
            match (outcome, self.error_column) {
                (Ok(value), _) => {
                    for (column, value) in self.fields(value, self.result_column) {
                        if !matches!(cells[column], Cell::Json(given) if is_copy(given, value)) {
                            cells[column] = Cell::Json(value);
                        }
                    }
                }
                (Err(error), Some(column)) => cells[column] = Cell::Error(error.clone()),
                (Err(_), None) => {}
            }
            Some(cells)
        })
    }

    /// Returns the fields of an object after their columns, or any other value after the column `whole`.
    fn fields<'t>(&self, json: &'t str, whole: Option<usize>) -> Vec<(usize, &'t str)> {
        let Ok(Fields(fields)) = serde_json::from_str::<Fields<'t>>(json) else {
            return Vec::from_iter(whole.map(|column| (column, json)));
        };
        let fields = fields.into_iter();
        let fields =
            fields.filter_map(|(name, value)| Some((*self.positions.get(&*name)?, value.get())));
        fields.collect()
    }
}

/// Returns whether a program has only passed on a number of its item, which then keeps its type and digits. A long
/// integer reaches JavaScript as a string, and `3.10` reaches any program as `3.1`.
fn is_copy(given: &str, returned: &str) -> bool {
    match returned.strip_prefix('"') {
        Some(rest) => {
            rest.strip_suffix('"') == Some(given) && long_integer(given.as_bytes()).is_some()
        }
        None => {
            let fraction = |json: &str| json.contains('.').then(|| json.parse::<f64>().ok())?;
            given == returned || fraction(given).is_some_and(|it| fraction(returned) == Some(it))
        }
    }
}

/// Returns the JSON of the path that a sample sheet's cell had before it became `{"$file": …, "name": PATH}`.
fn path_in(cell: &str) -> Option<&str> {
    if !cell.starts_with(r#"{"$file""#) {
        return None;
    }
    let Fields(fields) = serde_json::from_str(cell).ok()?;
    let path = fields.into_iter().find(|(name, _)| name == "name");
    path.map(|(_, path)| path.get())
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, ApiError> + Send + 'static,
) -> Result<T, ApiError> {
    let done = tokio::task::spawn_blocking(work).await;
    done.unwrap_or(Err(ApiError::Internal))
}
