//! A Parquet page reader that charges each page to a memory budget before decompressing or decoding it.

use std::fs::File;
use std::io::{BufReader, Read, Seek, SeekFrom};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use flate2::bufread::MultiGzDecoder;
use parquet::basic::{Compression, Encoding, Type as Physical};
use parquet::column::page::{Page, PageMetadata, PageReader};
use parquet::errors::ParquetError;
use parquet::file::metadata::ColumnChunkMetaData;

use super::delta::ByteArrays;
use super::levels;
use super::thrift::{self, Value};
use crate::compression::Zstd;
use crate::error::DatasetError;

/// Memory limit for the pages that one row needs, across all columns.
const MAX_MEMORY_BYTES: u64 = 512 << 20;
/// Upper bound for a decoded list element with its levels.
const ELEMENT_BYTES: u64 = 96;
/// Bytes charged for each page in addition to its size, so that the total also bounds the number of pages.
const PAGE_OVERHEAD_BYTES: u64 = 1024;

const DATA_PAGE: u32 = 0;
const DICTIONARY_PAGE: u32 = 2;
const DATA_PAGE_V2: u32 = 3;

/// The file and the limits that all columns share. Atomics only because a `PageReader` must be `Send`.
pub(super) struct Budget {
    file: File,
    max_total: u64,
    /// Bytes read so far, after decompression.
    total: AtomicU64,
    held: AtomicU64,
    /// The part of `held` for finished pages, which values of the current row may still refer to.
    finished: AtomicU64,
}

impl Budget {
    pub(super) fn new(file: File, max_total: u64) -> Arc<Self> {
        Arc::new(Self {
            file,
            max_total,
            total: 0.into(),
            held: 0.into(),
            finished: 0.into(),
        })
    }

    pub(super) fn end_row(&self) {
        self.held.fetch_sub(self.finished.swap(0, Relaxed), Relaxed);
    }

    fn charge(&self, bytes: u64, memory: u64) -> Result<(), DatasetError> {
        if self.held.fetch_add(memory, Relaxed) + memory > MAX_MEMORY_BYTES {
            return Err(DatasetError::ParquetTooLarge(
                "512 MiB in the pages of one row",
            ));
        }
        if self.total.fetch_add(bytes, Relaxed) + bytes > self.max_total {
            return Err(DatasetError::DecompressedTooLarge {
                max: self.max_total,
            });
        }
        Ok(())
    }
}

/// The integer and boolean fields of a page header, by field id: 1 to 3 at the top, the others in the struct for the
/// page's type.
#[derive(Default)]
struct Header {
    kind: u32,
    uncompressed: u32,
    compressed: u32,
    fields: [u32; 7],
    is_stored_raw: bool,
}

/// The pages of one column in one row group.
pub(super) struct Pages {
    budget: Arc<Budget>,
    compression: Compression,
    physical: Physical,
    /// The size of each value of a `FIXED_LEN_BYTE_ARRAY` column.
    fixed_bytes: Option<usize>,
    has_definitions: bool,
    /// The bits of a repetition level; 0 unless the column is in a list.
    repetition_width: u32,
    offset: u64,
    end: u64,
    /// Memory charged for the current data page, and for the dictionary.
    page_memory: u64,
    dictionary_memory: u64,
}

impl Pages {
    pub(super) fn new(chunk: &ColumnChunkMetaData, budget: &Arc<Budget>) -> Self {
        let (offset, length) = chunk.byte_range();
        Self {
            budget: Arc::clone(budget),
            compression: chunk.compression(),
            physical: chunk.column_type(),
            fixed_bytes: (chunk.column_type() == Physical::FIXED_LEN_BYTE_ARRAY)
                .then(|| chunk.column_descr().type_length().cast_unsigned() as usize),
            has_definitions: chunk.column_descr().max_def_level() > 0,
            repetition_width: i16::BITS - chunk.column_descr().max_rep_level().leading_zeros(),
            offset,
            end: offset.saturating_add(length),
            page_memory: 0,
            dictionary_memory: 0,
        }
    }

    fn read(&mut self) -> Result<Page, DatasetError> {
        let budget = Arc::clone(&self.budget);
        let mut file = &budget.file;
        if self.end > file.metadata()?.len() {
            return Err(DatasetError::parquet("a column is outside the file"));
        }
        file.seek(SeekFrom::Start(self.offset))?;
        let mut input = BufReader::new(file).take(self.end - self.offset);
        let mut header = header(&mut input)?;
        if u64::from(header.compressed) > input.limit() {
            return Err(DatasetError::parquet("a page is outside its column"));
        }
        let header_bytes = self.end - self.offset - input.limit();
        self.offset += header_bytes + u64::from(header.compressed);
        self.charge(&header, header_bytes)?;
        let mut stored = vec![0; header.compressed as usize];
        input.read_exact(&mut stored)?;
        let page = self.decompress(&header, stored)?;
        if self.repetition_width > 0 && header.kind != DICTIONARY_PAGE {
            self.charge_longest_row(&header, &page)?;
        }
        let buf = self.without_deltas(&mut header, page)?.into();
        let [_, num_values, second, third, fourth, fifth, sixth] = header.fields;
        Ok(match header.kind {
            DICTIONARY_PAGE => Page::DictionaryPage {
                buf,
                num_values,
                encoding: encoding(second, self.fixed_bytes)?,
                is_sorted: false,
            },
            DATA_PAGE => Page::DataPage {
                buf,
                num_values,
                encoding: encoding(second, self.fixed_bytes)?,
                def_level_encoding: encoding(third, self.fixed_bytes)?,
                rep_level_encoding: encoding(fourth, self.fixed_bytes)?,
                statistics: None,
            },
            DATA_PAGE_V2 => Page::DataPageV2 {
                buf,
                num_values,
                num_nulls: second,
                num_rows: third,
                encoding: encoding(fourth, self.fixed_bytes)?,
                def_levels_byte_len: fifth,
                rep_levels_byte_len: sixth,
                is_compressed: false,
                statistics: None,
            },
            other => {
                return Err(DatasetError::ParquetUnsupported(format!(
                    "page type {other}"
                )));
            }
        })
    }

    fn charge(&mut self, header: &Header, header_bytes: u64) -> Result<(), DatasetError> {
        let bytes = u64::from(header.uncompressed.max(header.compressed)) + PAGE_OVERHEAD_BYTES;
        let values = u64::from(header.fields[1]);
        let memory = if header.kind == DICTIONARY_PAGE {
            // A dictionary is decoded at once. Byte arrays keep referring to the page; other types replace it.
            let memory = match self.physical {
                Physical::BYTE_ARRAY | Physical::FIXED_LEN_BYTE_ARRAY => bytes + values * 32,
                Physical::INT96 => bytes.max(values * 12),
                Physical::INT64 | Physical::DOUBLE => bytes.max(values * 8),
                Physical::BOOLEAN | Physical::INT32 | Physical::FLOAT => bytes.max(values * 4),
            };
            self.dictionary_memory += memory;
            memory
        } else if self.repetition_width > 0 {
            // A list may have begun in the previous page.
            self.budget.finished.fetch_add(self.page_memory, Relaxed);
            self.page_memory = bytes;
            bytes
        } else {
            self.budget.held.fetch_sub(self.page_memory, Relaxed);
            self.page_memory = bytes;
            bytes
        };
        self.budget.charge(bytes + header_bytes, memory)
    }

    /// A list is decoded at once. DuckDB writes millions of short ones into a page, so only the longest counts.
    fn charge_longest_row(&mut self, header: &Header, page: &[u8]) -> Result<(), DatasetError> {
        let data = match header.kind {
            DATA_PAGE_V2 => page.get(..header.fields[6] as usize),
            _ if header.fields[4] == Encoding::RLE as u32 => (page.split_first_chunk())
                .and_then(|(length, rest)| rest.get(..u32::from_le_bytes(*length) as usize)),
            _ => None,
        };
        let values = u64::from(header.fields[1]);
        let longest = data.and_then(|it| levels::longest_row(it, self.repetition_width, values));
        self.charge_page(0, longest.unwrap_or(values) * ELEMENT_BYTES)
    }

    fn charge_page(&mut self, bytes: u64, memory: u64) -> Result<(), DatasetError> {
        self.page_memory += memory;
        self.budget.charge(bytes, memory)
    }

    /// Rewrites a data page of delta-encoded byte arrays as a plain one.
    fn without_deltas(
        &mut self,
        header: &mut Header,
        page: Vec<u8>,
    ) -> Result<Vec<u8>, DatasetError> {
        let (fields, is_v2) = (&mut header.fields, header.kind == DATA_PAGE_V2);
        let field = if is_v2 { 4 } else { 2 };
        let has_prefixes = fields[field] == Encoding::DELTA_BYTE_ARRAY as u32;
        let is_delta = has_prefixes || fields[field] == Encoding::DELTA_LENGTH_BYTE_ARRAY as u32;
        let is_bytes = self.physical == Physical::BYTE_ARRAY || self.fixed_bytes.is_some();
        if !is_delta || !is_bytes || header.kind == DICTIONARY_PAGE {
            return Ok(page);
        }
        let malformed = || DatasetError::parquet("invalid delta encoding");
        let mut start = if is_v2 {
            fields[5] as usize + fields[6] as usize
        } else {
            0
        };
        for (is_present, encoding) in [
            (self.repetition_width > 0, fields[4]),
            (self.has_definitions, fields[3]),
        ] {
            if is_present && !is_v2 {
                let length = page.get(start..).and_then(<[u8]>::first_chunk);
                let length = length.filter(|_| encoding == Encoding::RLE as u32);
                start += 4 + u32::from_le_bytes(*length.ok_or_else(malformed)?) as usize;
            }
        }
        let (levels, data) = page.split_at_checked(start).ok_or_else(malformed)?;
        self.charge_page(0, u64::from(fields[1]) * ByteArrays::VALUE_BYTES)?;
        let values =
            ByteArrays::read(data, has_prefixes, fields[1] as usize).ok_or_else(malformed)?;
        let bytes = start as u64 + values.plain_bytes();
        self.charge_page(bytes.saturating_sub(page.len() as u64), bytes)?;
        let mut plain = Vec::with_capacity(bytes as usize);
        plain.extend(levels);
        values
            .write(&mut plain, self.fixed_bytes)
            .ok_or_else(malformed)?;
        fields[field] = Encoding::PLAIN as u32;
        Ok(plain)
    }

    fn decompress(&self, header: &Header, stored: Vec<u8>) -> Result<Vec<u8>, DatasetError> {
        let size = header.uncompressed as usize;
        // In version 2, the levels come first and are never compressed.
        let levels = match header.kind {
            DATA_PAGE_V2 => header.fields[5] as usize + header.fields[6] as usize,
            _ => 0,
        };
        if self.compression == Compression::UNCOMPRESSED || header.is_stored_raw {
            return Ok(stored);
        }
        if levels > size.min(stored.len()) {
            return Err(DatasetError::parquet("levels are outside their page"));
        }
        let mut page = vec![0; size];
        page[..levels].copy_from_slice(&stored[..levels]);
        let (from, to) = (&stored[levels..], &mut page[levels..]);
        let invalid = || std::io::Error::from(std::io::ErrorKind::InvalidData);
        let done = match self.compression {
            _ if to.is_empty() => Ok(()),
            Compression::SNAPPY => match snap::raw::Decoder::new().decompress(from, to) {
                Ok(written) if written == to.len() => Ok(()),
                _ => Err(invalid()),
            },
            Compression::GZIP(_) => MultiGzDecoder::new(from).read_exact(to),
            Compression::ZSTD(_) => Zstd::new(from).read_exact(to),
            // This first byte selects a non-standard window of up to 1 GiB.
            Compression::BROTLI(_) if from.first().is_some_and(|it| it & 0x7f == 0x11) => {
                Err(invalid())
            }
            Compression::BROTLI(_) => {
                brotli_decompressor::Decompressor::new(from, 4096).read_exact(to)
            }
            Compression::LZ4_RAW => lz4_block(from, to).ok_or_else(invalid),
            // Writers disagree on whether this codec has Hadoop's framing.
            Compression::LZ4 => lz4_hadoop(from, to)
                .or_else(|| lz4_block(from, to))
                .ok_or_else(invalid),
            Compression::UNCOMPRESSED | Compression::LZO => {
                return Err(DatasetError::ParquetUnsupported(format!(
                    "{} compression",
                    self.compression
                )));
            }
        };
        done.map(|()| page).map_err(DatasetError::parquet)
    }
}

fn lz4_block(from: &[u8], to: &mut [u8]) -> Option<()> {
    (lz4_flex::block::decompress_into(from, to).ok()? == to.len()).then_some(())
}

/// Decompresses blocks that each follow their two sizes.
fn lz4_hadoop(mut from: &[u8], mut to: &mut [u8]) -> Option<()> {
    while !to.is_empty() {
        let mut size = || Some(u32::from_be_bytes(*from.split_off(..4)?.first_chunk()?) as usize);
        let (plain, stored) = (size()?, size()?);
        lz4_block(from.split_off(..stored)?, to.split_off_mut(..plain)?)?;
    }
    Some(())
}

fn header(input: &mut impl Read) -> Result<Header, DatasetError> {
    let mut header = Header::default();
    thrift::scan(input, &mut Vec::new(), &mut |path, value| {
        let (field, number) = match (path, value) {
            ([1], Value::Integer(number)) => (&mut header.kind, number),
            ([2], Value::Integer(number)) => (&mut header.uncompressed, number),
            ([3], Value::Integer(number)) => (&mut header.compressed, number),
            ([5 | 7 | 8, id @ 1..=6], Value::Integer(number)) => {
                (&mut header.fields[id.unsigned_abs() as usize], number)
            }
            ([8, 7], Value::Bool(is_compressed)) => {
                header.is_stored_raw = !is_compressed;
                return Ok(());
            }
            _ => return Ok(()),
        };
        *field = u32::try_from(number).map_err(DatasetError::parquet)?;
        Ok(())
    })?;
    Ok(header)
}

fn encoding(number: u32, fixed_bytes: Option<usize>) -> Result<Encoding, DatasetError> {
    let known = Encoding::VARIANTS.iter().find(|it| **it as u32 == number);
    match known {
        // `without_deltas` has replaced every valid use of these.
        Some(name @ (Encoding::DELTA_BYTE_ARRAY | Encoding::DELTA_LENGTH_BYTE_ARRAY)) => Err(
            DatasetError::ParquetUnsupported(format!("the {name} encoding")),
        ),
        // This decoder allocates by the width that the schema declares.
        Some(name @ Encoding::BYTE_STREAM_SPLIT) if fixed_bytes > Some(32) => {
            Err(DatasetError::ParquetUnsupported(format!(
                "the {name} encoding for values of more than 32 bytes"
            )))
        }
        // 9 is BYTE_STREAM_SPLIT, the last encoding whose decoder has been checked for unbounded allocation.
        Some(encoding) if number <= 9 => Ok(*encoding),
        _ => Err(DatasetError::ParquetUnsupported(format!(
            "encoding {number}"
        ))),
    }
}

impl Drop for Pages {
    fn drop(&mut self) {
        self.budget
            .held
            .fetch_sub(self.page_memory + self.dictionary_memory, Relaxed);
    }
}

impl Iterator for Pages {
    type Item = Result<Page, ParquetError>;

    fn next(&mut self) -> Option<Self::Item> {
        while self.offset < self.end {
            match self.read() {
                // The crate takes a data page without values for the end of the column.
                Ok(page) if page.is_data_page() && page.num_values() == 0 => {}
                page => return Some(page.map_err(|error| ParquetError::External(error.into()))),
            }
        }
        None
    }
}

impl PageReader for Pages {
    fn get_next_page(&mut self) -> Result<Option<Page>, ParquetError> {
        self.next().transpose()
    }

    /// Reports only whether another page follows, which is all that the column reader needs unless it skips rows.
    fn peek_next_page(&mut self) -> Result<Option<PageMetadata>, ParquetError> {
        Ok((self.offset < self.end).then_some(PageMetadata {
            num_rows: None,
            num_levels: None,
            is_dict: false,
        }))
    }

    fn skip_next_page(&mut self) -> Result<(), ParquetError> {
        self.get_next_page().map(drop)
    }
}
