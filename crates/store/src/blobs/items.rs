//! The on-disk format of a dataset: one JSON text per line, and a file of line end offsets. Any range of items is
//! located with two small reads, so memory use does not grow with the dataset.

use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::ops::Range;
use std::path::Path;

use shared::ids::DatasetId;
use shared::job::{InlineItems, SharedText};

use crate::platform::read_exact_at;

/// The size limit of a page of items. A single item may exceed it.
const PAGE_BYTES: u64 = 4 << 20;
/// The items, each followed by a line break.
const ITEMS: &str = "items.ndjson";
/// For each item the number of bytes up to its end, line break included: eight bytes, little-endian.
const ENDS: &str = "ends";
/// The files that make up a dataset.
pub(super) const FILES: [&str; 2] = [ITEMS, ENDS];
const END_BYTES: u64 = 8;
/// Large enough that writing costs little beside reading.
const BUFFER_BYTES: usize = 256 * 1024;

#[derive(Debug)]
pub struct ItemsWriter {
    items: BufWriter<File>,
    ends: BufWriter<File>,
    count: u64,
    bytes: u64,
}

impl ItemsWriter {
    /// Creates the dataset's files in an empty directory.
    pub fn create(directory: &Path) -> io::Result<Self> {
        let file = |name| {
            let file = File::create_new(directory.join(name))?;
            io::Result::Ok(BufWriter::with_capacity(BUFFER_BYTES, file))
        };
        Ok(Self {
            items: file(ITEMS)?,
            ends: file(ENDS)?,
            count: 0,
            bytes: 0,
        })
    }

    /// Adds an item: one JSON text without a line break.
    pub fn push(&mut self, json: &[u8]) -> io::Result<()> {
        self.items.write_all(json)?;
        self.items.write_all(b"\n")?;
        self.bytes += json.len() as u64 + 1;
        self.count += 1;
        self.ends.write_all(&self.bytes.to_le_bytes())
    }

    /// Returns the bytes that an item takes in both files together.
    pub const fn bytes_of(json: &[u8]) -> u64 {
        json.len() as u64 + 1 + END_BYTES
    }

    /// Syncs both files to disk. Returns the number of items and the total bytes.
    pub fn finish(self) -> io::Result<(u64, u64)> {
        for file in [self.items, self.ends] {
            file.into_inner()?.sync_all()?;
        }
        Ok((self.count, self.bytes + self.count * END_BYTES))
    }
}

/// The items of a job, which any number of threads may read.
#[derive(Debug)]
pub struct Items {
    source: Source,
    count: u64,
}

#[derive(Debug)]
enum Source {
    Dataset {
        id: DatasetId,
        items: File,
        ends: File,
    },
    Inline {
        items: SharedText,
        ends: Vec<u64>,
    },
}

impl Items {
    pub fn open(id: DatasetId, directory: &Path) -> io::Result<Self> {
        let (items, ends) = (
            File::open(directory.join(ITEMS))?,
            File::open(directory.join(ENDS))?,
        );
        Ok(Self {
            count: ends.metadata()?.len() / END_BYTES,
            source: Source::Dataset { id, items, ends },
        })
    }

    pub fn inline(InlineItems(items): &InlineItems) -> Self {
        let breaks = memchr::memchr_iter(b'\n', items.as_bytes()).chain([items.len()]);
        let ends: Vec<u64> = breaks.map(|at| at as u64 + 1).collect();
        Self {
            count: ends.len() as u64,
            source: Source::Inline {
                items: items.clone(),
                ends,
            },
        }
    }

    /// Returns `None` for inline items.
    pub const fn dataset(&self) -> Option<DatasetId> {
        match self.source {
            Source::Dataset { id, .. } => Some(id),
            Source::Inline { .. } => None,
        }
    }

    pub const fn count(&self) -> u64 {
        self.count
    }

    /// Returns the size of a range of items, line breaks included.
    pub fn bytes(&self, range: Range<u64>) -> io::Result<u64> {
        Ok(self.end_of(range.end)? - self.end_of(range.start)?)
    }

    /// Returns the end of a prefix of the range that fits in `PAGE_BYTES`, or else holds one item.
    pub fn page_end(&self, Range { start, mut end }: Range<u64>) -> io::Result<u64> {
        while end > start + 1 && self.bytes(start..end)? > PAGE_BYTES {
            end = start + (end - start) / 2;
        }
        Ok(end)
    }

    /// Appends a range of items to `text`, one per line, without a final line break.
    pub fn read_into(&self, range: Range<u64>, text: &mut Vec<u8>) -> io::Result<()> {
        if range.is_empty() {
            return Ok(());
        }
        let (start, end) = (self.end_of(range.start)?, self.end_of(range.end)?);
        let bytes = end.checked_sub(start + 1).map(usize::try_from);
        let Some(Ok(bytes)) = bytes else {
            return Err(io::Error::from(io::ErrorKind::InvalidData));
        };
        match &self.source {
            Source::Dataset { items, .. } => {
                let filled = text.len();
                text.resize(filled + bytes, 0);
                read_exact_at(items, &mut text[filled..], start)
            }
            Source::Inline { items, .. } => {
                text.extend_from_slice(&items.as_bytes()[start as usize..][..bytes]);
                Ok(())
            }
        }
    }

    /// Returns the byte offset at which the first `count` items end.
    fn end_of(&self, count: u64) -> io::Result<u64> {
        let Some(index) = count.checked_sub(1) else {
            return Ok(0);
        };
        match &self.source {
            Source::Dataset { ends, .. } => {
                let mut end = [0; END_BYTES as usize];
                read_exact_at(ends, &mut end, index * END_BYTES)?;
                Ok(u64::from_le_bytes(end))
            }
            Source::Inline { ends, .. } => {
                let end = ends.get(index as usize).copied();
                end.ok_or_else(|| io::ErrorKind::UnexpectedEof.into())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn item_ranges_round_trip() {
        let directory = tempfile::tempdir().unwrap();
        let mut writer = ItemsWriter::create(directory.path()).unwrap();
        for item in ["1", r#"{"a":"ä"}"#, "null", ""] {
            writer.push(item.as_bytes()).unwrap();
        }
        assert_eq!(writer.finish().unwrap(), (4, 19 + 4 * 8));
        let items = Items::open(DatasetId::from_bytes([1; 16]), directory.path()).unwrap();
        let read = |range| {
            let mut text = b">".to_vec();
            items.read_into(range, &mut text).unwrap();
            String::from_utf8(text).unwrap()
        };
        assert_eq!(items.count(), 4);
        assert_eq!(read(0..1), ">1");
        assert_eq!(read(1..3), ">{\"a\":\"ä\"}\nnull");
        assert_eq!(read(3..4), ">");
        assert_eq!(read(2..2), ">");
        assert_eq!(items.bytes(1..3).unwrap(), 16);
        assert!(items.read_into(3..5, &mut Vec::new()).is_err());
    }
}
