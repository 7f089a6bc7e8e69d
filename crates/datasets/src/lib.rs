//! Dataset readers: turn a CSV, XLSX, Parquet, JSON, NDJSON or text file, optionally compressed, into JSON items.
//!
//! Nothing is guessed silently. A value that could be read in two ways stays text, and gets a doubt, for which the
//! server refuses a program that may use it.

mod advice;
mod compression;
mod content;
mod error;
pub mod export;
mod format;
mod grid;
mod items;
mod json;
mod json_lists;
mod lines;
mod options;
mod parquet;
mod string;
mod swar;
mod table;
mod text;

use std::fs::File;

use http_api::{DataFormat, DatasetSummary};

pub use advice::ReadError;
pub use error::DatasetError;
pub use items::Sink;
pub use options::{CellType, Header, HiddenRows, MergedCells, Options, Quoting, Totals};
pub use table::{UnclearValue, text_note, typed_values};

use content::Content;
use items::Items;
use text::Text;

/// Passes each item of `file` to `sink`. Reads the file from its start, several times. Memory use does not grow
/// with the size of a text file, and is bounded for XLSX and Parquet.
///
/// On an error, `sink` may already have received items.
pub fn read(
    file: &File,
    options: &Options,
    sink: &mut dyn Sink,
) -> Result<DatasetSummary, ReadError> {
    let style = options.style;
    let mut summary =
        read_items(file, options, sink).map_err(|cause| ReadError { cause, style })?;
    summary.doubts.extend_from_slice(&options.doubts);
    table::limit_doubts(&mut summary.doubts);
    Ok(summary)
}

fn read_items(
    file: &File,
    options: &Options,
    sink: &mut dyn Sink,
) -> Result<DatasetSummary, DatasetError> {
    let decompressed = compression::decompress(file, options.max_decompressed_bytes, sink)?;
    let file = decompressed.as_ref().unwrap_or(file);
    let mut items = Items::new(sink, options.max_item_bytes);
    let encoding = match content::detect(file, options.encoding)? {
        Content::Workbook => {
            options.check(DataFormat::Xlsx)?;
            return table::read_workbook(file, options, items);
        }
        Content::Parquet => {
            options.check(DataFormat::Parquet)?;
            return parquet::read(file, options.max_decompressed_bytes, items);
        }
        Content::Text(encoding) => encoding,
    };
    let form = format::of(file, encoding, options)?;
    options.check(form.format())?;
    let with_advice = |error| json_lists::advise(error, file, encoding);
    let mut summary = match form {
        format::Form::Grid => grid::read(
            Text::open(file, encoding)?,
            options.max_decompressed_bytes,
            items,
        )?,
        format::Form::JsonList(key) => {
            let (text, line) = json_lists::open(file, encoding, &key)?;
            json::read_values((text, line), json::Layout::Inner, &mut items)?;
            items.finish(DataFormat::Json)?
        }
        format::Form::Table(dialect) => table::read_text(file, encoding, dialect, options, items)?,
        format::Form::Lines => lines::read(file, encoding, options, items)?,
        format::Form::JsonLines => {
            json::read_lines(file, encoding, options.comment, &mut items).map_err(with_advice)?;
            items.finish(DataFormat::Ndjson)?
        }
        format::Form::JsonValues(layout) => {
            json::read_values((Text::open(file, encoding)?, 1), layout, &mut items)
                .map_err(with_advice)?;
            items.finish(layout.format())?
        }
    };
    if (summary.items, summary.format) == (1, DataFormat::Ndjson)
        && format::stated(options) != DataFormat::Ndjson
        && let Some(key) = json_lists::longest(file, encoding)
    {
        summary.notes.push(format!(
            "The file is one object, and so one item; {} makes that list's elements the items",
            options.style.option("list", key)
        ));
    }
    summary.encoding = Some(encoding.name().to_owned());
    Ok(summary)
}
