//! File type detection, from a file's first bytes.

use std::fs::File;
use std::io::{Read, Seek};

use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE};

use crate::error::DatasetError;

/// Number of leading bytes that are examined.
const HEAD_BYTES: u64 = 256 * 1024;
/// Maximum percentage of control characters in text. Compressed data has about 11 %.
const CONTROL_PERCENT: usize = 5;

pub(crate) enum Content {
    Text(&'static Encoding),
    Workbook,
    Parquet,
}

/// Unsupported formats that people upload by mistake: magic bytes, description and advice.
const UNSUPPORTED: [(&[u8], &str, &str); 9] = [
    (b"\x1f\x8b", "compressed twice", "decompress it"),
    (b"\x28\xb5\x2f\xfd", "compressed twice", "decompress it"),
    (
        b"BZh",
        "a bzip2 archive",
        "decompress it, or use gzip or zstd",
    ),
    (
        b"\xfd7zXZ",
        "an xz archive",
        "decompress it, or use gzip or zstd",
    ),
    (
        b"\xd0\xcf\x11\xe0",
        "an old or encrypted Office document",
        "save it as XLSX without a password, or as CSV",
    ),
    (b"%PDF", "a PDF", "export the table as CSV"),
    (b"SQLite format 3", "a database", "export the table as CSV"),
    (b"\xff\xfe\x00\x00", "UTF-32", "save it as UTF-8"),
    (b"\x00\x00\xfe\xff", "UTF-32", "save it as UTF-8"),
];

/// Detects the file type. Text has the encoding of its byte order mark, or else the `requested` one, or else UTF-8.
pub(crate) fn detect(
    mut file: &File,
    requested: Option<&'static Encoding>,
) -> Result<Content, DatasetError> {
    file.rewind()?;
    let mut head = Vec::new();
    file.take(HEAD_BYTES).read_to_end(&mut head)?;
    let start = &head[..];
    if start.is_empty() {
        return Err(DatasetError::Empty);
    }
    if start.starts_with(b"PK\x03\x04") {
        return Ok(Content::Workbook);
    }
    // Text can start with "PAR1" too, but only Parquet continues with a binary page header.
    if start.starts_with(b"PAR1") && is_binary(&start[..start.len().min(32)]) {
        return Ok(Content::Parquet);
    }
    if let Some((_, found, advice)) = UNSUPPORTED
        .iter()
        .find(|(mark, ..)| start.starts_with(mark))
    {
        return Err(DatasetError::NotText { found, advice });
    }
    let marked = Encoding::for_bom(start).map(|(encoding, _)| encoding);
    let encoding = marked.or(requested).unwrap_or(UTF_8);
    if ![UTF_16LE, UTF_16BE].contains(&encoding) && is_binary(start) {
        return Err(DatasetError::Binary);
    }
    Ok(Content::Text(encoding))
}

fn is_binary(text: &[u8]) -> bool {
    let is_control = |byte: &u8| *byte < b' ' && !b"\t\n\r\x0c\x1b".contains(byte);
    let controls = text.iter().filter(|byte| is_control(byte)).count();
    controls > 1 && controls * 100 > text.len() * CONTROL_PERCENT
}
