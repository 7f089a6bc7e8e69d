//! The item sink, with the size limit, the counts and the sample.

use std::fs::File;
use std::io;

use http_api::{DataFormat, DatasetSummary, long_integer};
use serde_json::value::RawValue;

use crate::error::DatasetError;

/// JSON has no word for an infinity, so it is written as a number that is too large for a double.
pub(crate) const INFINITY: &str = "1e999";
pub(crate) const NEGATIVE_INFINITY: &str = "-1e999";

/// Maximum number of items in the preview sample.
const SAMPLE_ITEMS: usize = 10;
/// Size in bytes after which no further item joins the sample.
const SAMPLE_BYTES: u64 = 64 * 1024;

/// Number of leading items searched for integers that JavaScript gets as strings. Those are usually ids, which every item
/// has.
const SEARCHED_ITEMS: u64 = 10_000;

/// A receiver of a file's items, in order.
pub trait Sink {
    /// Receives one item, as JSON without line breaks.
    ///
    /// # Errors
    /// An error stops reading, and is returned as [`DatasetError::Io`].
    fn item(&mut self, json: &[u8]) -> io::Result<()>;

    /// Creates the anonymous file that compressed input is decompressed into.
    fn temp_file(&mut self) -> io::Result<File> {
        tempfile::tempfile()
    }

    /// Called before `count` items with at most `bytes` in total are generated, so that a quota can refuse them at once.
    fn announce(&mut self, _count: u64, _bytes: u64) -> io::Result<()> {
        Ok(())
    }

    /// Called before the temporary file grows by `bytes`, so that a quota can apply to it.
    fn reserve(&mut self, _bytes: u64) -> io::Result<()> {
        Ok(())
    }
}

pub(crate) struct Items<'s> {
    sink: &'s mut dyn Sink,
    max_bytes: usize,
    count: u64,
    bytes: u64,
    sample: Vec<Box<RawValue>>,
    long_integer: Option<String>,
    /// The number of NaN values that became `null`.
    nans: u64,
}

impl<'s> Items<'s> {
    pub(crate) fn new(sink: &'s mut dyn Sink, max_bytes: usize) -> Self {
        Self {
            sink,
            max_bytes,
            count: 0,
            bytes: 0,
            sample: Vec::new(),
            long_integer: None,
            nans: 0,
        }
    }

    /// Returns the size limit of one item.
    pub(crate) fn max_bytes(&self) -> usize {
        self.max_bytes
    }

    pub(crate) fn count(&self) -> u64 {
        self.count
    }

    /// See [`Sink::announce`].
    pub(crate) fn announce(&mut self, count: u64, bytes: u64) -> io::Result<()> {
        self.sink.announce(count, bytes)
    }

    /// Passes one JSON item to the sink. `line` is where it starts in the file.
    pub(crate) fn push(&mut self, json: &[u8], line: u64) -> Result<(), DatasetError> {
        if json.len() > self.max_bytes {
            return Err(self.too_large(line));
        }
        if self.sample.len() < SAMPLE_ITEMS && (self.sample.is_empty() || self.bytes < SAMPLE_BYTES)
        {
            let excerpt = serde_json::from_slice(json).map_err(io::Error::from)?;
            self.sample.push(excerpt);
        }
        if self.count < SEARCHED_ITEMS && self.long_integer.is_none() {
            self.long_integer = long_integer(json).map(|number| {
                format!("Line {line} has the number {number:.40}, which a JavaScript program gets as a string, so that it keeps every digit")
            });
        }
        self.sink.item(json)?;
        self.count += 1;
        self.bytes += json.len() as u64;
        Ok(())
    }

    /// Records that `count` NaN values were replaced by `null`, so that the dataset's summary can tell the user.
    pub(crate) fn count_nans(&mut self, count: u64) {
        self.nans += count;
    }

    pub(crate) fn too_large(&self, line: u64) -> DatasetError {
        DatasetError::ItemTooLarge {
            line,
            max: self.max_bytes,
        }
    }

    /// Returns the summary's common fields; the caller fills in those specific to its format.
    pub(crate) fn finish(self, format: DataFormat) -> Result<DatasetSummary, DatasetError> {
        if self.count == 0 {
            return Err(DatasetError::Empty);
        }
        let mut notes = Vec::from_iter(self.long_integer);
        if self.nans > 0 {
            notes.push(format!("NaN values became null: {} in total", self.nans));
        }
        Ok(DatasetSummary {
            items: self.count,
            bytes: self.bytes,
            format,
            encoding: None,
            delimiter: None,
            sheet: None,
            columns: Vec::new(),
            sample: self.sample,
            notes,
            doubts: Vec::new(),
        })
    }
}
