//! Tables as text: CSV, TSV and their relatives.

use std::fs::File;

use super::dialect::Dialect;
use super::record::{Record, Splitter, line_breaks};
use super::row::{Row, Source, Visit};
use crate::encoding::Charset;
use crate::error::{DatasetError, excerpt};
use crate::text::Text;

pub(super) struct TextTable<'f> {
    pub(super) file: &'f File,
    pub(super) charset: &'f Charset,
    pub(super) dialect: Dialect,
    /// The longest row that is read.
    pub(super) max_bytes: usize,
}

impl Source for TextTable<'_> {
    fn each(&mut self, visit: &mut Visit<'_>) -> Result<(), DatasetError> {
        let mut text = Text::open(self.file, self.charset)?;
        text.more()?;
        text.consume(self.dialect.hint_bytes);
        let splitter = Splitter::new(self.dialect.delimiter);
        let mut line = 1 + u64::from(self.dialect.hint_bytes > 0);
        let mut cells = Vec::new();
        loop {
            let ahead = text.ahead();
            if ahead.is_empty() && text.is_whole() {
                return Ok(());
            }
            match splitter.split(ahead, text.is_whole(), &mut cells) {
                Record::Whole { bytes, breaks } => {
                    let row = Row {
                        line,
                        text: ahead,
                        cells: &cells,
                    };
                    if !row.is_empty() && !visit(&row)? {
                        return Ok(());
                    }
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
        false
    }

    fn has_decimal_points(&self) -> bool {
        self.dialect.delimiter == b','
    }
}
