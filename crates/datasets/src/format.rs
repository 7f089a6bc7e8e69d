//! The format of a text, by the options, the file's name and its content: table, JSON, NDJSON or lines.

use std::fs::File;

use encoding_rs::Encoding;
use http_api::DataFormat;

use crate::error::DatasetError;
use crate::json::{Layout, is_value};
use crate::options::{Header, Options, Quoting, Totals};
use crate::table::Dialect;
use crate::text::Text;

/// Number of lines that may precede JSON, such as a pasted Markdown code fence.
const LINES_ABOVE: usize = 4;

pub(crate) enum Form {
    Table(Dialect),
    Lines,
    Grid,
    /// A JSON object with a list under this key.
    JsonList(String),
    JsonLines,
    JsonValues(Layout),
}

impl Form {
    pub(crate) fn format(&self) -> DataFormat {
        match self {
            Self::Table(_) => DataFormat::Csv,
            Self::Lines => DataFormat::Lines,
            Self::JsonLines => DataFormat::Ndjson,
            Self::Grid => DataFormat::Grid,
            Self::JsonValues(_) | Self::JsonList(_) => DataFormat::Json,
        }
    }
}

/// Detects the format from the start of the text.
pub(crate) fn of(
    file: &File,
    encoding: &'static Encoding,
    options: &Options,
) -> Result<Form, DatasetError> {
    let mut text = Text::open(file, encoding)?;
    // Read the whole first line: a table's header can be longer than one chunk.
    while !text.is_whole()
        && text.ahead().len() <= options.max_item_bytes
        && memchr::memchr2(b'\n', b'\r', text.ahead()).is_none()
    {
        text.more()?;
    }
    let start = text.ahead();
    if start.trim_ascii().is_empty() && text.is_whole() {
        return Err(DatasetError::Empty);
    }
    let is_whole = text.is_whole();
    let dialect = || Dialect::find(start, is_whole, options);
    let table = || Form::Table(dialect().unwrap_or_else(|| Dialect::new(b',', options)));
    let lines = start.split_inclusive(|byte| matches!(byte, b'\n' | b'\r'));
    let uncommented: Vec<u8> = lines
        .filter(|line| line.first() != options.comment.as_ref())
        .flatten()
        .copied()
        .collect();
    let format = stated(options);
    if let (Some(key), DataFormat::Auto | DataFormat::Json) = (&options.list, format) {
        return Ok(Form::JsonList(key.clone()));
    }
    Ok(match format {
        DataFormat::Grid => Form::Grid,
        DataFormat::Csv => table(),
        DataFormat::Lines => Form::Lines,
        DataFormat::Ndjson => json(&uncommented, is_whole, false),
        DataFormat::Json => json(&uncommented, is_whole, true),
        // `Options::check` rejects text that was declared as XLSX or Parquet, and names the format detected here.
        DataFormat::Auto | DataFormat::Xlsx | DataFormat::Parquet => {
            if is_json(&uncommented) && options.delimiter.is_none() {
                json(&uncommented, is_whole, true)
            } else if has_table_options(options) {
                table()
            } else {
                dialect().map_or(Form::Lines, Form::Table)
            }
        }
    })
}

/// Returns the format that the `format` option or the file's name states.
pub(crate) fn stated(options: &Options) -> DataFormat {
    let name = options.name.as_deref().unwrap_or_default().to_lowercase();
    let name = name.trim_end_matches(".gz").trim_end_matches(".zst");
    match name.rsplit_once('.').map_or("", |(_, extension)| extension) {
        _ if options.format != DataFormat::Auto => options.format,
        "csv" | "tsv" => DataFormat::Csv,
        "ndjson" | "jsonl" => DataFormat::Ndjson,
        "json" => DataFormat::Json,
        "txt" | "log" if !has_table_options(options) && options.list.is_none() => DataFormat::Lines,
        _ => DataFormat::Auto,
    }
}

fn has_table_options(options: &Options) -> bool {
    options.delimiter.is_some()
        || options.totals != Totals::Reject
        || !options.missing.is_empty()
        || options.has_short_rows
        || options.quoting != Quoting::Auto
        || !options.types.is_empty()
        || options.header != Header::Auto
}

/// Whether the text looks like JSON, even if it is malformed.
fn is_json(start: &[u8]) -> bool {
    let mut lines = start
        .split(|byte| matches!(byte, b'\n' | b'\r'))
        .map(<[u8]>::trim_ascii)
        .filter(|line| !line.is_empty());
    let Some(first) = lines.next() else {
        return false;
    };
    let begins = match first {
        [b'{', rest @ ..] => matches!(rest.trim_ascii_start(), [] | [b'"' | b'}', ..]),
        [b'[', rest @ ..] => match rest.trim_ascii_start() {
            [] | [b'{' | b'[' | b'"' | b']', ..] => true,
            // `[1, 2` is a list; `[2026-01-31 10:00]` and `[main]` are not.
            rest => {
                let end = rest.iter().position(|byte| *byte == b',');
                is_value(first) || is_value(&rest[..end.unwrap_or(rest.len())])
            }
        },
        _ => false,
    };
    let is_member = |line: &[u8]| {
        matches!(line, b"{" | b"[") || line.starts_with(b"{\"") || line.starts_with(b"[{")
    };
    begins || lines.take(LINES_ABOVE).any(is_member)
}

/// Detects the layout of JSON text. A file of just one single-line array is a list of items if `is_list`, and otherwise
/// one item.
fn json(start: &[u8], is_whole: bool, is_list: bool) -> Form {
    let text = start.trim_ascii_start();
    let is_array = text.starts_with(b"[");
    let (line, rest) = match memchr::memchr2(b'\n', b'\r', text) {
        Some(end) => text.split_at(end),
        None if is_whole => (text, &[][..]),
        None if is_array => return Form::JsonValues(Layout::Array),
        None => return Form::JsonLines,
    };
    let rest = rest.trim_ascii();
    if is_value(line) {
        let is_alone = is_whole && rest.is_empty();
        return match is_array && is_alone && is_list {
            true => Form::JsonValues(Layout::Array),
            false => Form::JsonLines,
        };
    }
    if is_array {
        return Form::JsonValues(Layout::Array);
    }
    let second = rest.split(|byte| matches!(byte, b'\n' | b'\r')).next();
    match second.is_some_and(is_value) {
        // NDJSON with a malformed first line.
        true => Form::JsonLines,
        false => Form::JsonValues(Layout::Sequence),
    }
}
