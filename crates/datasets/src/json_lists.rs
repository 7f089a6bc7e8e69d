//! Finds the lists inside a JSON object, such as `features` in GeoJSON, without holding the object in memory.
//!
//! A list's *key* is the names that lead to it through nested objects, joined by dots.

use std::fs::File;

use encoding_rs::Encoding;

use crate::error::DatasetError;
use crate::text::Text;

/// Deeper lists, and those under longer names, are not found.
const MAX_DEPTH: usize = 16;
const MAX_NAME_BYTES: usize = 256;

/// Returns the text from the start of the list under `key` on, and the number of that line.
pub(crate) fn open<'f>(
    file: &'f File,
    encoding: &'static Encoding,
    key: &str,
) -> Result<(Text<'f>, u64), DatasetError> {
    let mut whole = Scan::default();
    whole.find(&mut Text::open(file, encoding)?, None)?;
    if whole.objects > 1 {
        let cause = "the option list needs a file with one object, but more follow";
        return Err(DatasetError::JsonList { line: 1, cause });
    }
    let (mut text, mut scan) = (Text::open(file, encoding)?, Scan::default());
    match scan.find(&mut text, Some(key))? {
        true => Ok((text, scan.line_breaks + 1)),
        false => Err(DatasetError::NoList {
            key: key.to_owned(),
            found: whole.into_longest(),
        }),
    }
}

/// Returns the key of the list with the most text, if the file is one object.
pub(crate) fn longest(file: &File, encoding: &'static Encoding) -> Option<String> {
    let mut scan = Scan::default();
    scan.find(&mut Text::open(file, encoding).ok()?, None)
        .ok()?;
    scan.into_longest()
}

/// Names the option `list` in the error about an object that is too large to be an item.
pub(crate) fn advise(
    error: DatasetError,
    file: &File,
    encoding: &'static Encoding,
) -> DatasetError {
    if let DatasetError::ItemTooLarge { max, .. } = error
        && let Some(key) = longest(file, encoding)
    {
        return DatasetError::ListInside { key, max };
    }
    error
}

#[derive(Default)]
struct Scan {
    /// The current name in each open object outside lists.
    names: Vec<String>,
    /// The start of the last string, with its quotes.
    string: Vec<u8>,
    is_in_string: bool,
    is_escaped: bool,
    /// Number of open brackets in the value that is being skipped, and its size so far.
    skipped: (u64, u64),
    line_breaks: u64,
    /// Number of top-level values that have begun.
    objects: u64,
    longest: (u64, Option<String>),
}

impl Scan {
    /// Consumes the text up to the list under `wanted`, and returns whether the first value has one.
    fn find(&mut self, text: &mut Text<'_>, wanted: Option<&str>) -> Result<bool, DatasetError> {
        loop {
            text.more()?;
            let ahead = text.ahead();
            let found = ahead.iter().position(|byte| {
                self.opens_list(*byte) && wanted.is_some_and(|it| it == self.names.join("."))
            });
            let bytes = found.unwrap_or(ahead.len());
            text.consume(bytes);
            if found.is_some() || text.is_whole() || self.objects > 1 {
                return Ok(found.is_some());
            }
        }
    }

    /// Takes the next byte, and returns whether it opens a list that has a key.
    fn opens_list(&mut self, byte: u8) -> bool {
        self.line_breaks += u64::from(byte == b'\n');
        let (depth, bytes) = &mut self.skipped;
        *bytes += 1;
        if self.is_in_string || byte == b'"' {
            if !self.is_in_string {
                self.string.clear();
            }
            if self.string.len() < MAX_NAME_BYTES {
                self.string.push(byte);
            }
            self.is_in_string ^= byte == b'"' && !self.is_escaped;
            self.is_escaped = byte == b'\\' && !self.is_escaped;
            return false;
        }
        self.objects +=
            u64::from(matches!(byte, b'{' | b'[') && *depth == 0 && self.names.is_empty());
        match (byte, *depth) {
            (b'{', 0) if self.names.len() < MAX_DEPTH => self.names.push(String::new()),
            (b'}', 0) => drop(self.names.pop()),
            (b':', 0) => {
                if let Some(name) = self.names.last_mut() {
                    *name = serde_json::from_slice(&self.string).unwrap_or_default();
                }
            }
            (b'{' | b'[', 0) => {
                self.skipped = (1, 0);
                return byte == b'[' && !self.names.is_empty();
            }
            (b'{' | b'[', _) => *depth += 1,
            (b'}' | b']', 1..) => {
                *depth -= 1;
                if (byte, *depth) == (b']', 0)
                    && *bytes > self.longest.0.max(1)
                    && !self.names.is_empty()
                {
                    self.longest = (*bytes, Some(self.names.join(".")));
                }
            }
            _ => {}
        }
        false
    }

    fn into_longest(self) -> Option<String> {
        self.longest.1.filter(|_| self.objects == 1)
    }
}
