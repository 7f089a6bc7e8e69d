//! File type and text encoding detection.

use std::fs::File;
use std::io::{self, ErrorKind, Read, Seek, SeekFrom};

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE};

use crate::error::DatasetError;

/// Read size: large enough to amortize system calls, small enough for the CPU cache.
const CHUNK_BYTES: usize = 256 * 1024;
/// Minimum read size, for very short files.
const MIN_CHUNK_BYTES: usize = 1024;
/// Approximate limit on the bytes examined to guess the encoding of a file that is not UTF-8.
const GUESS_BYTES: usize = 8 * 1024 * 1024;
/// Maximum percentage of control characters in text. Compressed data has about 11 %.
const CONTROL_PERCENT: usize = 5;

pub(crate) enum Content {
    Text(Charset),
    Workbook,
    Parquet,
}

/// The encoding of a text file.
pub(crate) struct Charset {
    pub(crate) encoding: &'static Encoding,
    /// Length of the byte order mark.
    pub(crate) bom_bytes: u64,
    /// Whether the encoding was guessed statistically, which the user is told in a note.
    pub(crate) is_guess: bool,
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

/// Detects the file type and encoding. Validates all of a UTF-8 file, so later readers need not.
pub(crate) fn detect(
    mut file: &File,
    requested: Option<&'static Encoding>,
) -> Result<Content, DatasetError> {
    file.seek(SeekFrom::Start(0))?;
    let mut chunk = vec![0; chunk_size(file)?];
    let read = fill(file, &mut chunk)?;
    let start = &chunk[..read];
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
    let marked = Encoding::for_bom(start);
    let known = marked.or(requested.map(|encoding| (encoding, 0)));
    if let Some((encoding, length)) = known.or_else(|| unmarked_utf16(start))
        && encoding != UTF_8
    {
        return Ok(Content::Text(Charset {
            encoding,
            bom_bytes: length as u64,
            is_guess: false,
        }));
    }
    if is_binary(start) {
        return Err(DatasetError::NotText {
            found: "binary data",
            advice: "send a table, JSON or lines of text",
        });
    }
    let bom_bytes = marked.map_or(0, |(_, length)| length as u64);
    match first_invalid(file, chunk, read)? {
        None => Ok(Content::Text(Charset {
            encoding: UTF_8,
            bom_bytes,
            is_guess: false,
        })),
        Some(invalid) => {
            let is_utf8 = known.is_some() || invalid.follows_non_ascii;
            let encoding = if is_utf8 {
                UTF_8
            } else {
                guess(file, invalid.at)?
            };
            if encoding == UTF_8 {
                return Err(DatasetError::Encoding {
                    line: line_of(file, invalid.at)?,
                    encoding: UTF_8.name(),
                });
            }
            Ok(Content::Text(Charset {
                encoding,
                bom_bytes: 0,
                is_guess: true,
            }))
        }
    }
}

/// The first invalid UTF-8 sequence in a file.
struct InvalidUtf8 {
    at: u64,
    /// Whether an earlier chunk had valid non-ASCII UTF-8. The file is then damaged UTF-8, not another encoding.
    follows_non_ascii: bool,
}

/// Finds the first invalid UTF-8 in `file`, whose first `read` bytes are already in `chunk`.
fn first_invalid(
    file: &File,
    mut chunk: Vec<u8>,
    mut read: usize,
) -> Result<Option<InvalidUtf8>, DatasetError> {
    let mut at = 0;
    let mut follows_non_ascii = false;
    loop {
        let text = &chunk[..read];
        let (valid, is_cut) = match std::str::from_utf8(text) {
            Ok(_) => (read, false),
            // A multi-byte character may continue in the next chunk.
            Err(error) => (error.valid_up_to(), error.error_len().is_none()),
        };
        at += valid as u64;
        let rest = read - valid;
        let invalid = InvalidUtf8 {
            at,
            follows_non_ascii,
        };
        if rest > 0 && !is_cut {
            return Ok(Some(invalid));
        }
        follows_non_ascii = follows_non_ascii || !text[..valid].is_ascii();
        chunk.copy_within(valid..read, 0);
        let more = fill(file, &mut chunk[rest..])?;
        if more == 0 {
            return Ok((rest > 0).then_some(invalid));
        }
        read = rest + more;
    }
}

/// Guesses the encoding of a file with invalid UTF-8 at offset `invalid`. Returns UTF-8 if most non-ASCII characters
/// around there are valid.
fn guess(mut file: &File, invalid: u64) -> Result<&'static Encoding, DatasetError> {
    // Start at the beginning of a line, so that no character is split.
    let start = invalid.saturating_sub(CHUNK_BYTES as u64);
    let before = usize::try_from(invalid - start).unwrap_or(CHUNK_BYTES);
    file.seek(SeekFrom::Start(start))?;
    let length = chunk_size(file)?;
    let mut chunk = vec![0; before + length];
    let read = fill(file, &mut chunk)?;
    let line = memchr::memrchr(b'\n', &chunk[..before.min(read)]).map_or(0, |at| at + 1);
    let mut text = &chunk[line..read];

    let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
    let is_letter = |byte: &&u8| **byte >= 0xC0;
    let mut letters = chunk[..line].iter().filter(is_letter).count();
    let mut errors = 0;
    let mut seen = 0;
    let mut next = vec![0; length];
    loop {
        for chunk in text.utf8_chunks() {
            letters += chunk.valid().chars().filter(|c| !c.is_ascii()).count();
            errors += usize::from(!chunk.invalid().is_empty());
        }
        detector.feed(&without_symbols(text), false);
        seen += text.len();
        let read = fill(file, &mut next)?;
        if read == 0 || seen > GUESS_BYTES {
            break;
        }
        text = &next[..read];
    }
    // Other encodings produce valid UTF-8 by chance: about a third of Chinese characters do.
    if letters >= 3 * errors {
        return Ok(UTF_8);
    }
    Ok(detector.guess(None, Utf8Detection::Deny))
}

/// Blanks out what is probably a symbol, as in `£5`, `£bn` or `m³`. The detector scores such a byte as a letter of
/// another code page (`Ł`, `ł`), and would choose that page on no other evidence.
fn without_symbols(text: &[u8]) -> Vec<u8> {
    let mut text = text.to_vec();
    for word in text.split_mut(|byte| byte.is_ascii() && !byte.is_ascii_alphabetic()) {
        let mut high = word.iter().filter(|byte| !byte.is_ascii());
        if word.len() <= 3 && matches!((high.next(), high.next()), (Some(0xA0..=0xBF), None)) {
            word.fill(b' ');
        }
    }
    text
}

/// Detects UTF-16 without a byte order mark: in Latin text, every other byte is zero.
fn unmarked_utf16(text: &[u8]) -> Option<(&'static Encoding, usize)> {
    let half = |first: usize| text.iter().copied().skip(first).step_by(2);
    let is_empty = |first| half(first).filter(|byte| *byte == 0).count() > text.len() / 5;
    let is_text = |first| !is_binary(&half(first).collect::<Vec<u8>>());
    if is_empty(1) && is_text(0) {
        Some((UTF_16LE, 0))
    } else if is_empty(0) && is_text(1) {
        Some((UTF_16BE, 0))
    } else {
        None
    }
}

fn is_binary(text: &[u8]) -> bool {
    let is_control = |byte: &u8| *byte < b' ' && !b"\t\n\r\x0c\x1b".contains(byte);
    let controls = text.iter().filter(|byte| is_control(byte)).count();
    controls > 1 && controls * 100 > text.len() * CONTROL_PERCENT
}

fn line_of(mut file: &File, at: u64) -> Result<u64, DatasetError> {
    file.seek(SeekFrom::Start(0))?;
    let mut chunk = vec![0; chunk_size(file)?];
    let mut before = file.take(at);
    let mut lines = 1;
    loop {
        let read = before.read(&mut chunk)?;
        if read == 0 {
            return Ok(lines);
        }
        lines += memchr::memchr_iter(b'\n', &chunk[..read]).count() as u64;
    }
}

/// Returns the read size. A short file fits in one chunk, with a spare byte so that the first read detects its end.
pub(crate) fn chunk_size(file: &File) -> io::Result<usize> {
    let bytes = usize::try_from(file.metadata()?.len()).unwrap_or(CHUNK_BYTES);
    Ok(bytes.saturating_add(1).clamp(MIN_CHUNK_BYTES, CHUNK_BYTES))
}

/// Reads until `buffer` is full or the file ends.
pub(crate) fn fill(mut file: &File, buffer: &mut [u8]) -> io::Result<usize> {
    let mut read = 0;
    while read < buffer.len() {
        match file.read(&mut buffer[read..]) {
            Ok(0) => break,
            Ok(more) => read += more,
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(read)
}
