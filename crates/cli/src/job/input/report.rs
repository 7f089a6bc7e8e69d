//! Tells the user how the input files of `cluster map` were parsed into dataset items.

use std::path::Path;

use http_api::{Column, DataFormat, DatasetView};

use super::parquet_parts;
use crate::terminal::output;

pub(super) fn note_partition(path: &Path, format: DataFormat, columns: &[Column]) {
    if let Some(note) = parquet_parts::missing_column_note(path, format, columns) {
        output::err(&note);
    }
}

pub(super) fn report(dataset: &DatasetView) {
    report_items(
        dataset.items,
        dataset.format,
        &dataset.columns,
        &dataset.notes,
        "",
    );
}

pub(super) fn report_items(
    items: u64,
    format: DataFormat,
    columns: &[Column],
    notes: &[String],
    prefix: &str,
) {
    let columns: Vec<_> = columns
        .iter()
        .map(|column| format!("{} ({})", column.name, column.kind))
        .collect();
    let columns = match columns.as_slice() {
        [] => String::new(),
        columns => format!(": {}", columns.join(", ")),
    };
    let items = output::counted(items, "item");
    output::err(&output::one_line(&format!(
        "{prefix}Read {items} of {format}{columns}"
    )));
    for note in notes {
        output::err(&output::one_line(&format!("Note: {prefix}{note}")));
    }
}
