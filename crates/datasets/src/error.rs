//! Dataset errors. Each message names the cause and the line, and says what to do.

use std::io;

use parquet::errors::ParquetError;
use shared::api::{ColumnType, DataFormat};

/// Letters of a file that a message shows.
const EXCERPT_CHARS: usize = 40;

/// Why a file did not become a data set.
#[derive(Debug, thiserror::Error)]
pub enum DatasetError {
    /// Trouble of the disk, or of whoever takes the items.
    #[error("The dataset could not be read or stored: {0}.")]
    Io(#[from] io::Error),

    /// An option that there is not.
    #[error(
        "Unknown option '{0}'; the options are format, types, header, delimiter, quote, comment, encoding and sheet."
    )]
    UnknownOption(String),
    /// An option's value.
    #[error("{option} cannot be '{value}'; it must be {allowed}.")]
    OptionValue {
        /// Its name.
        option: &'static str,
        /// What was given.
        value: String,
        /// What may be given.
        allowed: String,
    },

    /// Nothing in it.
    #[error("The file is empty, so there are no items.")]
    Empty,
    /// Not text, nor a workbook.
    #[error("The file is {found}, not text; {advice}.")]
    NotText {
        /// What it seems to be.
        found: &'static str,
        /// What to do.
        advice: &'static str,
    },
    /// Bytes that are no letters.
    #[error(
        "Line {line} is not valid {encoding}; correct that line, set encoding=NAME, or save the file as UTF-8."
    )]
    Encoding {
        /// Where, from 1.
        line: u64,
        /// What the text around it is in.
        encoding: &'static str,
    },
    /// An item over the limit.
    #[error(
        "The item in line {line} is larger than {max} bytes, which is the limit; split it, or put large \
         parts into files of their own."
    )]
    ItemTooLarge {
        /// Where it begins, from 1.
        line: u64,
        /// The limit.
        max: usize,
    },

    /// No JSON where there should be.
    #[error("Line {line} is not valid JSON: {cause} at {near}.")]
    Json {
        /// Where, from 1.
        line: u64,
        /// What the parser says.
        cause: String,
        /// The text from there on, in quotes.
        near: String,
    },
    /// A list that does not end as lists do.
    #[error("Line {line}: {cause}.")]
    JsonList {
        /// Where, from 1.
        line: u64,
        /// What is wrong.
        cause: &'static str,
    },

    /// A quote without its end.
    #[error(
        "Line {line} opens a quote that is not closed; add the missing quote, or set quote=none if cells are not quoted."
    )]
    OpenQuote {
        /// Where it opens, from 1.
        line: u64,
    },
    /// Letters behind a closing quote.
    #[error(
        "Line {line} has text after a closing quote: '{near}'; double the quotes inside a quoted cell, or set quote=none if cells are not quoted."
    )]
    AfterQuote {
        /// Where, from 1.
        line: u64,
        /// The text from there on.
        near: String,
    },
    /// A row with too few or too many cells.
    #[error(
        "Line {line} has {}, not {columns} like the others: '{near}'; correct it, and put text that contains a \
         separator or a line break in quotes.",
        counted(*cells, "cell")
    )]
    Ragged {
        /// Where, from 1.
        line: u64,
        /// Its cells.
        cells: usize,
        /// Those of the header.
        columns: usize,
        /// How the row begins.
        near: String,
    },
    /// A header with a name too few.
    #[error(
        "Line {line} names {names} columns, but the rows below have {columns}; add the missing name, or set header=LINE."
    )]
    ShortHeader {
        /// Where, from 1.
        line: u64,
        /// Names in it.
        names: usize,
        /// Cells of the rows.
        columns: usize,
    },
    /// The line that was said to be the header is none.
    #[error("Line {line} cannot be the header: it is empty, or below the first {searched} rows.")]
    NoHeader {
        /// As asked, from 1.
        line: u64,
        /// How far was looked.
        searched: usize,
    },
    /// A table without rows.
    #[error("Line {line} has the names of the columns, but no rows follow, so there are no items.")]
    NoRows {
        /// The header's, from 1.
        line: u64,
    },
    /// A type for a column that there is not.
    #[error("types names the column '{name}', but there are only: {columns}.")]
    UnknownColumn {
        /// As asked.
        name: String,
        /// All columns.
        columns: String,
    },
    /// A cell that is not of the type that was asked for.
    #[error(
        "Line {line} has '{value}' in column '{column}', which cannot be read as {kind} without doubt or \
         loss; correct it, or set types={column}:text."
    )]
    Cell {
        /// Where, from 1.
        line: u64,
        /// The column's name.
        column: String,
        /// The cell.
        value: String,
        /// As asked.
        kind: ColumnType,
    },

    /// A tab-separated file in which a quoted cell seems to have swallowed rows.
    #[error(
        "Lines {line} to {last} look like separate rows, but a quote joins them into one; set quote=none if the \
         quote is part of the text, or quote=double if it encloses a cell."
    )]
    StrayQuote {
        /// The first line, from 1.
        line: u64,
        /// The last line.
        last: u64,
    },

    /// The content contradicts the `format` option.
    #[error("The file is {found}, not {requested}; set format={found}.")]
    WrongFormat {
        /// The value of the option.
        requested: DataFormat,
        /// The detected format.
        found: DataFormat,
    },
    /// An option that has no effect on this format.
    #[error("{option} does not apply to {found} input; remove the option.")]
    NotApplicable {
        /// The option's name.
        option: &'static str,
        /// The detected format.
        found: DataFormat,
    },
    /// Rows with an empty first cell would be taken for comments.
    #[error("comment cannot be the same character as the delimiter.")]
    CommentIsDelimiter,
    /// A damaged or truncated compressed file or Parquet file.
    #[error("The {format} file is damaged or incomplete ({cause}); copy or export it again.")]
    Corrupt {
        /// The name of the format.
        format: &'static str,
        /// The decoder's message.
        cause: String,
    },
    /// A file over the limit after decompression.
    #[error(
        "The file is larger than {max} bytes after decompression, which is the limit; split it."
    )]
    DecompressedTooLarge {
        /// The limit.
        max: u64,
    },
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
    /// A workbook over the limits.
    #[error("The workbook has more than {limit}; save it as CSV.")]
    WorkbookTooLarge {
        /// Which limit.
        limit: &'static str,
    },
    /// A workbook that cannot be read.
    #[error("The workbook cannot be read: {0}; open and save it again, or save it as CSV.")]
    Workbook(String),
    /// A sheet that there is not.
    #[error("There is no sheet '{name}' with rows; there are: {sheets}.")]
    UnknownSheet {
        /// As asked.
        name: String,
        /// Those that there are.
        sheets: String,
    },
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

    /// Whether the disk is to blame, not the file.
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
                | Self::WorkbookTooLarge { .. }
                | Self::DecompressedTooLarge { .. }
                | Self::ParquetTooLarge(_)
        )
    }
}

/// The first letters of `text`, as messages show them: in one line.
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

/// `1 cell`, `2 cells`
pub(crate) fn counted(number: usize, thing: &str) -> String {
    let end = if number == 1 { "" } else { "s" };
    format!("{number} {thing}{end}")
}
