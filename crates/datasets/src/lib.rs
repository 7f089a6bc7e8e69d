//! People's files as ordered lists of JSON values: tables in any dialect, NDJSON, JSON arrays, plain lines
//! and workbooks.
//!
//! Lives here: what a file is, how its cells are to be read, and what to tell its owner about that. Not
//! here: where files come from and where items go. Nothing is guessed in silence: what could be read in two
//! ways stays text, and a note or an error says so.

mod encoding;
mod error;
mod format;
mod items;
mod json;
mod lines;
mod options;
mod string;
mod swar;
mod table;
mod text;

use std::fs::File;

use shared::api::{DataFormat, Understood};

pub use error::DatasetError;
pub use items::Sink;
pub use options::{Header, Options};

use encoding::Content;
use items::Items;

/// Gives each item of `file` to `sink`. Reads the file from its start, up to three times; memory does not
/// grow with it, except for a workbook's.
///
/// # Errors
/// A [`DatasetError`] tells trouble of the disk from a mistake in the file. `sink` may have got items by then.
pub fn read(
    file: &File,
    options: &Options,
    sink: &mut dyn Sink,
) -> Result<Understood, DatasetError> {
    let mut items = Items::new(sink, options.max_item_bytes);
    let charset = match encoding::detect(file)? {
        Content::Workbook => {
            if !matches!(options.format, DataFormat::Auto | DataFormat::Xlsx) {
                return Err(DatasetError::IsWorkbook);
            }
            return table::read_workbook(file, options, items);
        }
        Content::Text(charset) => charset,
    };
    let mut understood = match format::of(file, &charset, options)? {
        format::Form::Table(dialect) => table::read_text(file, &charset, dialect, options, items)?,
        format::Form::Lines => {
            lines::read(file, &charset, &mut items)?;
            items.finish(DataFormat::Lines)?
        }
        format::Form::JsonLines => {
            json::read_lines(file, &charset, &mut items)?;
            items.finish(DataFormat::Ndjson)?
        }
        format::Form::JsonValues(layout) => {
            json::read_values(file, &charset, layout, &mut items)?;
            items.finish(layout.format())?
        }
    };
    if charset.is_guess {
        understood.notes.push(format!(
            "The text was read as {}; if letters look wrong, save the file as UTF-8",
            charset.encoding.name()
        ));
    }
    understood.encoding = Some(charset.encoding.name().to_owned());
    Ok(understood)
}
