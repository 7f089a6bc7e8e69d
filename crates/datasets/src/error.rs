//! Dataset errors. Each message names the cause and the line, and says what to do. If an option helps, `advice` adds it.

use std::io;

use http_api::DataFormat;
use parquet::errors::ParquetError;

/// Maximum number of characters that a message quotes from the file.
const EXCERPT_CHARS: usize = 40;

/// The cause of a [`ReadError`](crate::ReadError). Line numbers start at 1.
#[derive(Debug, thiserror::Error)]
pub enum DatasetError {
    /// A failure of the disk or of the [`Sink`](crate::Sink).
    #[error("The dataset could not be read or stored: {0}.")]
    Io(#[from] io::Error),

    #[error(
        "Unknown option '{0}'; the options are name, advice, format, types, header, delimiter, quote, comment, ragged, totals, merged, filtered, missing, list, encoding and sheet."
    )]
    UnknownOption(String),
    #[error("{option} cannot be '{value}'; it must be {allowed}.")]
    OptionValue {
        option: &'static str,
        value: String,
        allowed: String,
    },

    #[error("The file is empty, so there are no items.")]
    Empty,
    #[error("The file is {found}, not text; {advice}.")]
    NotText {
        found: &'static str,
        advice: &'static str,
    },
    /// Content in no known format, which may also be UTF-16.
    #[error("The file is binary data, not text")]
    Binary,
    #[error("Line {line} is not valid {encoding}")]
    Encoding { line: u64, encoding: &'static str },
    #[error(
        "The item in line {line} is larger than {max} bytes, which is the limit; split it, put large \
         parts into files of their own, or raise the server's DATASET_MAX_ITEM_BYTES."
    )]
    ItemTooLarge { line: u64, max: usize },

    #[error("Line {line} is not valid JSON: {cause} at {near}.")]
    Json {
        line: u64,
        cause: String,
        /// The quoted text at the error, or "its end".
        near: String,
    },
    #[error("The grid's parameter '{parameter}' {problem}.")]
    Grid {
        parameter: String,
        problem: &'static str,
    },
    #[error(
        "The value {value:.40} of the grid's parameter '{parameter:.40}' {problem}; write a JSON list, which is taken as it is."
    )]
    GridValue {
        parameter: String,
        value: String,
        problem: String,
    },
    #[error(
        "The grid has at least {count} items, which exceed the limit of {max} bytes; use fewer values, or count through them with units."
    )]
    GridTooLarge { count: u64, max: u64 },
    #[error(
        "The server has no storage for the grid's {count} items of {bytes} bytes in all; use fewer values, count through them with units, or free storage."
    )]
    NoRoomForGrid { count: u64, bytes: u64 },
    #[error("The file is one object of more than {max} bytes, which is the limit of an item")]
    ListInside { key: String, max: usize },
    #[error("The file has no list under the key '{key}'")]
    NoList { key: String, found: Option<String> },
    #[error("Line {line}: a list must begin with '['")]
    NotAList { line: u64 },
    /// A syntax error in the top-level JSON array, outside its items.
    #[error("Line {line}: {cause}.")]
    JsonList { line: u64, cause: &'static str },

    #[error("Line {line} opens a quote that is not closed")]
    OpenQuote { line: u64 },
    #[error("Line {line} has text after a closing quote: '{near}'")]
    AfterQuote { line: u64, near: String },
    #[error("Line {line} has {}, not {columns} like the others: '{near}'", counted(*cells as u64, "cell"))]
    Ragged {
        line: u64,
        cells: usize,
        columns: usize,
        near: String,
    },
    #[error("Line {line} names {names} columns, but the rows below have {columns}")]
    ShortHeader {
        line: u64,
        names: usize,
        columns: usize,
    },
    #[error("Line {line} may be a header of {names} columns, but the rows below have {columns}")]
    WideHeader {
        line: u64,
        names: usize,
        columns: usize,
    },
    #[error("There seem to be totals in {lines}, labelled '{label}'")]
    Totals { lines: String, label: String },
    /// A row whose label suggests totals, and whose figures do not add up.
    #[error(
        "Line {line} may have totals or be an item, because it is labelled '{label}' but does not add up"
    )]
    UnclearTotals {
        line: u64,
        label: String,
        if_totals: String,
        if_item: String,
    },
    /// A first row that would be lost as a header or a title, although it looks like data.
    #[error(
        "Line {line} may be data rather than a header, because it looks like the rows below: '{near}'"
    )]
    UnclearHeader { line: u64, near: String },
    #[error("Line {line} may be a title or a comment rather than the header: '{near}'")]
    UnclearTitle { line: u64, near: String },
    /// The `header` option names a line that cannot be used.
    #[error("Line {line} cannot be the header: it is empty, or below the first {searched} rows.")]
    NoHeader { line: u64, searched: usize },
    #[error("Line {line} has the names of the columns, but no rows follow, so there are no items.")]
    NoRows { line: u64 },
    #[error("types names the column '{name}', but there are only: {columns}.")]
    UnknownColumn { name: String, columns: String },
    /// A cell that does not fit the type requested in `types`.
    #[error(
        "Line {line} has '{value}' in column '{column}', which cannot be read as {kind} without doubt or loss"
    )]
    Cell {
        line: u64,
        column: String,
        value: String,
        kind: &'static str,
    },

    /// A tab-separated file in which a quoted cell seems to have swallowed rows.
    #[error("Lines {line} to {last} look like separate rows, but a quote joins them into one")]
    StrayQuote { line: u64, last: u64 },

    /// The content contradicts the `format` option.
    #[error("The file is {found}, not {requested}")]
    WrongFormat {
        requested: DataFormat,
        found: DataFormat,
    },
    #[error("{option} does not apply to {found} input; remove the option.")]
    NotApplicable {
        option: &'static str,
        found: DataFormat,
    },
    /// Rejected because rows with an empty first cell would be taken for comments.
    #[error("comment cannot be the same character as the delimiter.")]
    CommentIsDelimiter,
    #[error("The {format} file is damaged or incomplete ({cause}); copy or export it again.")]
    Corrupt { format: &'static str, cause: String },
    #[error(
        "The file is larger than {max} bytes after decompression, which is the limit; split it."
    )]
    DecompressedTooLarge { max: u64 },
    /// A Parquet file over one of the limits that bound memory use.
    #[error(
        "The Parquet file has more than {0}; write it with smaller row groups or fewer columns, or as NDJSON."
    )]
    ParquetTooLarge(&'static str),
    /// A Parquet feature that is not implemented.
    #[error(
        "The Parquet file uses {0}, which is not supported; write it with default settings, or as NDJSON."
    )]
    ParquetUnsupported(String),
    /// A Parquet column whose values have no JSON form.
    #[error(
        "The Parquet column '{name:.80}' has {found}, which is not supported; cast it to text or a number when you write the file, or leave it out."
    )]
    ParquetColumn { name: String, found: &'static str },
    #[error("The workbook has more than {limit}; save it as CSV.")]
    WorkbookTooLarge { limit: &'static str },
    #[error("Only hidden sheets have cells: {sheets}")]
    HiddenSheets { sheets: String },
    #[error("The sheet hides all its rows")]
    HiddenRows,
    #[error("The workbook cannot be read: {0}; open and save it again, or save it as CSV.")]
    Workbook(String),
    #[error("The workbook has a table in each of the sheets {sheets}")]
    SeveralSheets { sheets: String },
    #[error("There is no sheet '{name}' with rows; there are: {sheets}.")]
    UnknownSheet { name: String, sheets: String },
}

impl From<ParquetError> for DatasetError {
    fn from(error: ParquetError) -> Self {
        if let ParquetError::External(error) = error {
            // Errors of our own page reader pass through the crate.
            return error.downcast().map_or_else(Self::parquet, |error| *error);
        }
        Self::parquet(error)
    }
}

impl DatasetError {
    pub(crate) fn parquet(cause: impl ToString) -> Self {
        Self::Corrupt {
            format: "Parquet",
            cause: cause.to_string().chars().take(200).collect(),
        }
    }

    /// Whether the error is an I/O failure rather than a problem with the file's content.
    #[must_use]
    pub fn is_io(&self) -> bool {
        matches!(self, Self::Io(_))
    }

    /// Whether the file, or an item of it, is over a limit.
    #[must_use]
    pub fn is_too_large(&self) -> bool {
        matches!(
            self,
            Self::ItemTooLarge { .. }
                | Self::GridTooLarge { .. }
                | Self::NoRoomForGrid { .. }
                | Self::ListInside { .. }
                | Self::WorkbookTooLarge { .. }
                | Self::DecompressedTooLarge { .. }
                | Self::ParquetTooLarge(_)
        )
    }
}

/// Returns the start of `text` as a single line, for a message.
pub(crate) fn excerpt(text: &[u8]) -> String {
    let some = &text[..text.len().min(EXCERPT_CHARS * 4)];
    let some = String::from_utf8_lossy(some);
    let some = some.trim_end_matches(char::REPLACEMENT_CHARACTER);
    let line = some.trim().lines().next().unwrap_or_default();
    let mut excerpt: String = line.chars().take(EXCERPT_CHARS).collect();
    if excerpt.len() < text.trim_ascii().len() {
        excerpt.push('…');
    }
    excerpt
}

/// Formats a count with its noun: `1 cell`, `2 cells`.
pub(crate) fn counted(number: u64, thing: &str) -> String {
    let end = if number == 1 { "" } else { "s" };
    format!("{number} {thing}{end}")
}
