//! What can be wrong with a file or with what was asked of it. Each message names cause and place, and says
//! what to do.

use std::io;

use shared::api::ColumnType;

/// Letters of a file that a message shows.
const EXCERPT_CHARS: usize = 40;

/// Why a file did not become a data set.
#[derive(Debug, thiserror::Error)]
pub enum DatasetError {
    /// Trouble of the disk, or of whoever takes the items.
    #[error("The data set could not be read or stored: {0}.")]
    Io(#[from] io::Error),

    /// An option that there is not.
    #[error("There is no option '{0}'; a data set has format, types, header, delimiter and sheet.")]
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
    #[error("The file is no text but {found}; {advice}.")]
    NotText {
        /// What it seems to be.
        found: &'static str,
        /// What to do.
        advice: &'static str,
    },
    /// Bytes that are no letters.
    #[error(
        "Line {line} has a byte that is no {encoding}, which the rest of the file is; correct that line, \
         or save the file as UTF-8."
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
    #[error("Line {line} is no JSON: {cause} at {near}.")]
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
        "Line {line} opens a quote that is not closed; add the missing quote, or write a quote that belongs \
         to the text twice."
    )]
    OpenQuote {
        /// Where it opens, from 1.
        line: u64,
    },
    /// Letters behind a closing quote.
    #[error(
        "Line {line} has text behind a closing quote: '{near}'; write a quote that belongs to the text twice."
    )]
    AfterQuote {
        /// Where, from 1.
        line: u64,
        /// The text from there on.
        near: String,
    },
    /// A row with too few or too many cells.
    #[error(
        "Line {line} has {}, not {columns} as others: '{near}'; correct it, and put text that contains a \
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
        "Line {line} names {names} columns, but the rows below have {columns}; add the missing name, or say \
         with 'header' which line has the names."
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
         loss; correct it, or let the column be text."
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

    /// A workbook where text was expected.
    #[error("The file is a workbook; ask for the format xlsx or auto, or save it as CSV.")]
    IsWorkbook,
    /// Text where a workbook was expected.
    #[error("The file is no workbook but text; ask for the format auto.")]
    NotWorkbook,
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

impl DatasetError {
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
            Self::ItemTooLarge { .. } | Self::WorkbookTooLarge { .. }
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
