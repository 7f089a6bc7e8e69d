//! A line reader, and the `lines` format.

use std::fs::File;

use encoding_rs::Encoding;

use crate::error::DatasetError;
use crate::items::Items;
use crate::string::write_text;
use crate::text::Text;

/// A line reader that accepts LF, CRLF and CR.
pub(crate) struct Lines<'f> {
    text: Text<'f>,
    number: u64,
    /// Length of the line that [`Self::next`] last returned, including its line ending.
    taken: usize,
    max_bytes: usize,
}

/// A line without its line ending.
pub(crate) struct Line<'t> {
    /// Line number, from 1.
    pub(crate) number: u64,
    pub(crate) text: &'t [u8],
}

impl<'f> Lines<'f> {
    /// Creates a reader that rejects lines longer than `max_bytes`.
    pub(crate) fn new(text: Text<'f>, max_bytes: usize) -> Self {
        Self {
            text,
            number: 0,
            taken: 0,
            max_bytes,
        }
    }

    pub(crate) fn next(&mut self) -> Result<Option<Line<'_>>, DatasetError> {
        self.text.consume(self.taken);
        self.number += 1;
        let mut searched = 0;
        let (length, end) = loop {
            let ahead = self.text.ahead();
            if let Some(at) = memchr::memchr2(b'\n', b'\r', &ahead[searched..]) {
                let length = searched + at;
                match (ahead[length], ahead.get(length + 1)) {
                    (b'\r', Some(b'\n')) => break (length, 2),
                    (b'\r', None) if !self.text.is_whole() => searched = length,
                    _ => break (length, 1),
                }
            } else if self.text.is_whole() {
                if ahead.is_empty() {
                    return Ok(None);
                }
                break (ahead.len(), 0);
            } else {
                searched = ahead.len();
            }
            if searched > self.max_bytes {
                return Err(DatasetError::ItemTooLarge {
                    line: self.number,
                    max: self.max_bytes,
                });
            }
            self.text.more()?;
        };
        self.taken = length + end;
        Ok(Some(Line {
            number: self.number,
            text: &self.text.ahead()[..length],
        }))
    }
}

/// Reads the `lines` format: each non-blank line becomes a string item, without trailing whitespace.
pub(crate) fn read(
    file: &File,
    encoding: &'static Encoding,
    comment: Option<u8>,
    items: &mut Items<'_>,
) -> Result<(), DatasetError> {
    let mut lines = Lines::new(Text::open(file, encoding)?, items.max_bytes());
    let mut json = Vec::new();
    while let Some(line) = lines.next()? {
        let text = line.text.trim_ascii_end();
        if !text.is_empty() && text.first() != comment.as_ref() {
            json.clear();
            write_text(text, &mut json);
            items.push(&json, line.number)?;
        }
    }
    Ok(())
}
