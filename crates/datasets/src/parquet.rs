//! Parquet reader: each row becomes a JSON object.
//!
//! The `parquet` crate decodes metadata and values. It trusts the sizes and counts in a file, and a failed allocation
//! would abort the server, so `footer` checks the schema first, `pages` feeds it pages within a memory budget, and
//! `rows` assembles nested values within the item size limit.

mod column;
mod delta;
mod footer;
mod levels;
mod pages;
mod rows;
mod thrift;
mod writers;

use std::fs::File;
use std::panic::{AssertUnwindSafe, catch_unwind};

use http_api::{DataFormat, DatasetSummary};

use crate::error::DatasetError;
use crate::items::Items;
use column::Column;
use pages::{Budget, Pages};
use rows::Node;

pub(crate) fn read(
    file: &File,
    max_bytes: u64,
    items: Items<'_>,
) -> Result<DatasetSummary, DatasetError> {
    // The `parquet` crate panics on some malformed files.
    let read = catch_unwind(AssertUnwindSafe(|| read_rows(file, max_bytes, items)));
    read.unwrap_or_else(|_| Err(DatasetError::parquet("invalid structure")))
}

fn read_rows(
    file: &File,
    max_bytes: u64,
    mut items: Items<'_>,
) -> Result<DatasetSummary, DatasetError> {
    let metadata = footer::read(file)?;
    let schema = metadata.file_metadata().schema_descr();
    let root = Node::root(schema.root_schema())?;
    let budget = Budget::new(file.try_clone()?, max_bytes);
    let mut json = Vec::new();
    let is_int96_utc = writers::is_int96_utc(metadata.file_metadata());
    for group in metadata.row_groups() {
        let columns = group.columns().iter().map(|chunk| {
            Column::new(
                chunk.column_descr_ptr(),
                Pages::new(chunk, &budget),
                is_int96_utc,
            )
        });
        let mut columns: Vec<Column> = columns.collect();
        for _ in 0..group.num_rows() {
            let row = items.count() + 1;
            columns.iter_mut().try_for_each(Column::next_row)?;
            json.clear();
            root.write(&mut columns, &mut json, items.max_bytes())?;
            items.push(&json, row)?;
            budget.end_row();
        }
        items.count_nans(columns.iter().map(|column| column.nans).sum());
    }
    let mut summary = items.finish(DataFormat::Parquet)?;
    // `ColumnType` cannot describe nested or binary values.
    let columns = schema.columns().iter().map(|column| column::view(column));
    summary.columns = columns.collect::<Option<_>>().unwrap_or_default();
    summary
        .notes
        .extend(writers::notes(metadata.file_metadata()));
    Ok(summary)
}
