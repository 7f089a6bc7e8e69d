//! The row source for CSV and TSV.

use std::fs::File;

use encoding_rs::Encoding;

use super::dialect::Dialect;
use super::record::{Record, line_breaks};
use super::row::{Cell, Gap, Kind, Row, Source, Visit};
use crate::error::{DatasetError, excerpt};
use crate::options::Quoting;
use crate::text::Text;

pub(super) struct TextTable<'f> {
    pub(super) file: &'f File,
    pub(super) encoding: &'static Encoding,
    pub(super) dialect: Dialect,
    pub(super) has_short_rows: bool,
    /// Size limit of one row.
    pub(super) max_bytes: usize,
    /// The first and last line of the first record that may have swallowed rows.
    pub(super) joined: Option<(u64, u64)>,
    /// The number of lines with only delimiters after the last row, as spreadsheets write for cells that were once used.
    pub(super) trailing: u64,
}

/// Whether an empty row is written as `""` or `"",,`, which tells it from a blank line or a spreadsheet's leftovers.
fn is_deliberate(cells: &[Cell]) -> bool {
    let mut quoted = cells.iter().map(|cell| cell.kind == Kind::Quoted);
    quoted.next() == Some(true) && !quoted.any(|is_quoted| is_quoted)
}

impl TextTable<'_> {
    /// Whether each line of a multi-line record would be a complete row if quotes were ordinary characters.
    fn looks_like_rows(&self, record: &[u8], cells: usize) -> bool {
        let lines = record.split(|byte| matches!(byte, b'\n' | b'\r'));
        let mut lines = lines.filter(|line| !line.is_empty());
        cells > 1
            && lines
                .all(|line| memchr::memchr_iter(self.dialect.delimiter, line).count() + 1 == cells)
    }
}

impl Source for TextTable<'_> {
    fn each(&mut self, visit: &mut Visit<'_>) -> Result<(), DatasetError> {
        let mut text = Text::open(self.file, self.encoding)?;
        text.more()?;
        text.consume(self.dialect.hint_bytes);
        let splitter = self.dialect.splitter();
        let mut line = 1 + u64::from(self.dialect.hint_bytes > 0);
        let mut cells = Vec::new();
        let (mut gap, mut follows_cr) = (Gap::default(), false);
        loop {
            let ahead = text.ahead();
            if ahead.is_empty() && text.is_whole() {
                self.trailing = gap.delimited;
                return Ok(());
            }
            match splitter.split(ahead, text.is_whole(), &mut cells) {
                Record::Whole { bytes, breaks } => {
                    if breaks > 0
                        && self.dialect.quoting == Quoting::Auto
                        && self.looks_like_rows(&ahead[..bytes], cells.len())
                    {
                        let last = line + breaks;
                        // TSV is often written without quoting, and its cells rarely contain tabs. In CSV, a comma and
                        // a line break in one cell are common, so they only get a note.
                        if self.dialect.delimiter == b'\t' {
                            return Err(DatasetError::StrayQuote { line, last });
                        }
                        self.joined.get_or_insert((line, last));
                    }
                    let row = Row {
                        line,
                        text: ahead,
                        cells: &cells,
                        gap,
                    };
                    let record = &ahead[..bytes];
                    if !row.is_empty() || is_deliberate(&cells) {
                        if !visit(&row)? {
                            return Ok(());
                        }
                        gap = Gap::default();
                    } else if cells.len() > 1 {
                        gap.delimited += 1;
                    } else if matches!(record, b"\n" | b"\r") || record == b"\r\n" && !follows_cr {
                        // Python's `csv` module on Windows ends lines with CR CR LF, which has no blank line.
                        gap.blank += 1;
                    }
                    follows_cr = record.ends_with(b"\r");
                    line += 1 + breaks;
                    text.consume(bytes);
                }
                Record::Cut { quote } => {
                    let is_too_long = ahead.len() > self.max_bytes;
                    if let (Some(quote), true) = (quote, is_too_long || text.is_whole()) {
                        return Err(DatasetError::OpenQuote {
                            line: line + line_breaks(&ahead[..quote]),
                        });
                    }
                    if is_too_long {
                        let max = self.max_bytes;
                        return Err(DatasetError::ItemTooLarge { line, max });
                    }
                    text.more()?;
                }
                Record::AfterQuote(at) => {
                    return Err(DatasetError::AfterQuote {
                        line: line + line_breaks(&ahead[..at]),
                        near: excerpt(&ahead[at..]),
                    });
                }
            }
        }
    }

    fn has_short_rows(&self) -> bool {
        self.has_short_rows
    }

    fn delimiter(&self) -> Option<u8> {
        Some(self.dialect.delimiter)
    }
}
