//! The CSV record splitter (RFC 4180, with any delimiter and line ending).
//!
//! It is stricter than most: an unclosed quote, or text after a closing quote, is an error, because either could
//! silently swallow or shift cells.

use super::row::{Cell, Kind};
use crate::swar::{eight, equal, find};

pub(super) struct Splitter {
    pub(super) delimiter: u8,
    pub(super) has_quotes: bool,
    /// A line that starts with this byte is a record without cells.
    pub(super) comment: Option<u8>,
}

/// The result of splitting one record off the start of a text.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Record {
    Whole {
        /// Length of the record, including its line ending.
        bytes: usize,
        /// Number of line breaks inside quoted cells.
        breaks: u64,
    },
    /// The record continues past the end of the text. `quote` is the offset of an open quote, if any.
    Cut { quote: Option<usize> },
    /// Unexpected text after a closing quote, at this offset.
    AfterQuote(usize),
}

impl Splitter {
    /// Finds the end of an unquoted cell.
    fn stop(&self, text: &[u8], from: usize) -> Option<usize> {
        let delimiter = eight(self.delimiter);
        find(text, from, |word| {
            equal(word, delimiter) | equal(word, eight(b'\n')) | equal(word, eight(b'\r'))
        })
    }

    /// Splits the first record of `text` into `cells`. `is_whole` means that `text` reaches the end of the file.
    pub(super) fn split(&self, text: &[u8], is_whole: bool, cells: &mut Vec<Cell>) -> Record {
        cells.clear();
        if self.comment.is_some() && text.first() == self.comment.as_ref() {
            let end = memchr::memchr2(b'\n', b'\r', text).unwrap_or(text.len());
            let bytes = match &text[end..] {
                [] | [b'\r'] if !is_whole => return Record::Cut { quote: None },
                [] => end,
                [b'\r', b'\n', ..] => end + 2,
                _ => end + 1,
            };
            return Record::Whole { bytes, breaks: 0 };
        }
        let mut breaks = 0;
        let mut at = 0;
        loop {
            let begin = match text.get(at) {
                Some(b' ' | b'\t') => self.skip_blanks(text, at),
                _ => at,
            };
            let stop = if self.has_quotes && text.get(begin) == Some(&b'"') {
                match self.quoted(text, begin, is_whole) {
                    Ok((cell, stop)) => {
                        if cell.kind != Kind::Plain {
                            breaks += line_breaks(&text[cell.from..cell.to]);
                        }
                        cells.push(cell);
                        stop
                    }
                    Err(record) => return record,
                }
            } else {
                let stop = match self.stop(text, begin) {
                    Some(stop) => stop,
                    None if is_whole => text.len(),
                    None => return Record::Cut { quote: None },
                };
                cells.push(Cell::plain(begin, trimmed(text, begin, stop)));
                stop
            };
            let bytes = match (text.get(stop), text.get(stop + 1)) {
                (Some(byte), _) if *byte == self.delimiter => {
                    at = stop + 1;
                    continue;
                }
                (Some(b'\r'), Some(b'\n')) => stop + 2,
                (Some(b'\r'), None) if !is_whole => return Record::Cut { quote: None },
                (Some(_), _) => stop + 1,
                (None, _) => stop,
            };
            return Record::Whole { bytes, breaks };
        }
    }

    /// Reads the cell whose opening quote is at `open`. Returns it with the offset of the delimiter or line ending
    /// after it.
    fn quoted(&self, text: &[u8], open: usize, is_whole: bool) -> Result<(Cell, usize), Record> {
        let cut = Record::Cut { quote: Some(open) };
        let from = open + 1;
        let mut kind = Kind::Quoted;
        let mut search = from;
        let to = loop {
            let Some(length) = memchr::memchr(b'"', &text[search..]) else {
                return Err(cut);
            };
            let quote = search + length;
            match text.get(quote + 1) {
                Some(b'"') => {
                    kind = Kind::Doubled;
                    search = quote + 2;
                }
                None if !is_whole => return Err(cut),
                _ => break quote,
            }
        };
        let stop = self.skip_blanks(text, to + 1);
        match text.get(stop) {
            Some(byte) if *byte != self.delimiter && !matches!(byte, b'\n' | b'\r') => {
                Err(Record::AfterQuote(stop))
            }
            None if !is_whole => Err(cut),
            _ => Ok((Cell { from, to, kind }, stop)),
        }
    }

    /// Returns the offset of the first non-blank byte from `at` on.
    fn skip_blanks(&self, text: &[u8], at: usize) -> usize {
        let is_blank = |byte: &u8| matches!(byte, b' ' | b'\t') && *byte != self.delimiter;
        let blanks = text[at..].iter().take_while(|byte| is_blank(byte));
        at + blanks.count()
    }
}

/// Returns a cell's end offset without trailing blanks.
fn trimmed(text: &[u8], from: usize, mut to: usize) -> usize {
    while to > from && matches!(text[to - 1], b' ' | b'\t') {
        to -= 1;
    }
    to
}

/// Counts line breaks; CRLF counts as one.
pub(super) fn line_breaks(text: &[u8]) -> u64 {
    let pairs = text.windows(2).filter(|pair| pair == b"\r\n").count();
    let breaks = memchr::memchr2_iter(b'\n', b'\r', text).count();
    (breaks - pairs) as u64
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Splits all records, through a window that grows by `step` bytes whenever a record is incomplete.
    fn records(text: &[u8], step: usize) -> Vec<Vec<String>> {
        let splitter = Splitter {
            delimiter: b',',
            has_quotes: true,
            comment: None,
        };
        let mut cells = Vec::new();
        let mut records = Vec::new();
        let mut from = 0;
        let mut to = 0;
        while from < text.len() {
            let ahead = &text[from..to];
            match splitter.split(ahead, to == text.len(), &mut cells) {
                Record::Whole { bytes, .. } => {
                    let text = |cell: &Cell| {
                        let text = std::str::from_utf8(&ahead[cell.from..cell.to]).unwrap();
                        if cell.kind == Kind::Doubled {
                            text.replace("\"\"", "\"")
                        } else {
                            text.to_owned()
                        }
                    };
                    records.push(cells.iter().map(text).collect());
                    from += bytes;
                }
                Record::Cut { .. } => to = (to + step).min(text.len()),
                Record::AfterQuote(at) => panic!("{at} in {text:?}"),
            }
        }
        records
    }

    proptest! {
        /// The `csv` crate is the reference for well-formed input.
        #[test]
        fn well_formed_records_match_csv_crate(
            rows in prop::collection::vec(
                prop::collection::vec("([a-c,\"\r\nä]{0,6}|[a-c]{1,9})", 1..5), 1..8),
            is_crlf: bool,
            is_all_quoted: bool,
            step in 1usize..40,
        ) {
            let mut writer = csv::WriterBuilder::new()
                .flexible(true)
                .terminator(if is_crlf { csv::Terminator::CRLF } else { csv::Terminator::Any(b'\n') })
                .quote_style(if is_all_quoted { csv::QuoteStyle::Always } else { csv::QuoteStyle::Necessary })
                .from_writer(Vec::new());
            for row in &rows {
                writer.write_record(row).unwrap();
            }
            let text = writer.into_inner().unwrap();
            let mut reader = csv::ReaderBuilder::new();
            let reader = reader.flexible(true).has_headers(false).from_reader(&text[..]);
            let expected: Vec<Vec<String>> =
                reader.into_deserialize().collect::<Result<_, _>>().unwrap();
            prop_assert_eq!(records(&text, step), expected);
        }
    }
}
