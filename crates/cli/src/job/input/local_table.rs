//! Tables that are read on this machine, with the server's parsers.
//!
//! That is necessary where their content decides which local files are sent, which no server may decide.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufWriter, Read, Seek, Write};
use std::path::Path;

use datasets::{DatasetError, Options, ReadError, Sink};
use flate2::read::MultiGzDecoder;
use http_api::{DatasetSummary, UploadLimits};
use sdk::ReadOptions;
use serde_json::value::RawValue;

use super::STDIN;
use crate::connection::upload::FileError;

/// The server applies its own, lower limit when the items are uploaded.
const MAX_ITEM_BYTES: usize = 16 << 20;
/// The part of a large text file that shows what kind of items it has.
const HEAD_BYTES: usize = 1 << 20;

/// The cells of an item that is an object, unparsed.
pub(super) type Cells<'a> = BTreeMap<String, &'a RawValue>;

pub(super) fn options_of(options: &ReadOptions) -> Result<Options, ReadError> {
    let parameters = options.parameters();
    let pairs = parameters
        .iter()
        .map(|(name, value)| (*name, value.as_str()));
    Options::from_query(pairs, MAX_ITEM_BYTES)
}

/// Opens a table. A pipe is copied, because the parsers read a file several times.
pub(super) fn open(path: &Path) -> io::Result<File> {
    let mut content: Box<dyn Read> = match path == STDIN {
        true => Box::new(io::stdin()),
        false if path.is_file() => return File::open(path),
        false => Box::new(File::open(path)?),
    };
    let mut copy = tempfile::tempfile()?;
    io::copy(&mut content, &mut copy)?;
    Ok(copy)
}

/// Converts one of several tables to a temporary NDJSON file, so that a malformed table leaves no items behind.
pub(super) fn to_ndjson(
    path: &Path,
    options: &ReadOptions,
    limits: &UploadLimits,
) -> Result<(File, DatasetSummary), FileError> {
    let failed = |error: ReadError| {
        let mut reason = error.to_string();
        if matches!(error.cause, DatasetError::Encoding { .. }) {
            reason += " That option holds for all input files, and would garble those in UTF-8.";
        }
        FileError { reason }
    };
    let mut lines = BufWriter::new(tempfile::tempfile()?);
    let (mut bytes, mut size_check) = (0, Ok(()));
    let summary = read(
        &open(path)?,
        &options_of(options).map_err(failed)?,
        |item| {
            bytes += item.len() as u64 + 1;
            size_check = limits.check_total(bytes);
            match size_check {
                Ok(()) => writeln!(lines, "{item}"),
                Err(_) => Err(io::ErrorKind::FileTooLarge.into()),
            }
        },
    );
    size_check.map_err(|problem| FileError::too_large(&problem))?;
    let summary = summary.map_err(failed)?;
    let mut file = lines.into_inner().map_err(io::Error::from)?;
    file.rewind()?;
    Ok((file, summary))
}

/// Passes the JSON text of each item to `each`, until that returns an error.
pub(crate) fn read(
    file: &File,
    options: &Options,
    each: impl FnMut(&str) -> io::Result<()>,
) -> Result<DatasetSummary, ReadError> {
    struct Each<F>(F);
    impl<F: FnMut(&str) -> io::Result<()>> Sink for Each<F> {
        fn item(&mut self, json: &[u8]) -> io::Result<()> {
            self.0(str::from_utf8(json).map_err(io::Error::other)?)
        }
    }
    datasets::read(file, options, &mut Each(each))
}

/// Returns whether the file has an item from which `{in}` can be filled in: one with a file, or with a column `in`.
pub(super) fn has_in(path: &Path, options: &ReadOptions) -> bool {
    let (Ok(file), Ok(options)) = (File::open(path), options_of(options)) else {
        return false;
    };
    // `None` if the file is malformed, as its head may be where it was cut.
    let search = |file: &File| {
        let mut is_found = false;
        let outcome = read(file, &options, |item| {
            let has_column =
                || serde_json::from_str(item).is_ok_and(|it: Cells| it.contains_key("in"));
            is_found = item.contains(r#""$file""#)
                || item.contains(r#""$bytes""#)
                || (item.contains(r#""in""#) && has_column());
            match is_found {
                true => Err(io::ErrorKind::Other.into()),
                false => Ok(()),
            }
        });
        let outcome = outcome.map_err(|error| error.cause);
        (is_found
            || matches!(
                outcome,
                Ok(_) | Err(DatasetError::NotText { .. } | DatasetError::Binary)
            ))
        .then_some(is_found)
    };
    let head = head_of(&file).ok().flatten();
    let found = head.as_ref().and_then(search).or_else(|| search(&file));
    found == Some(true)
}

/// Copies the first lines of a large file, which may be compressed with gzip. Returns `None` for a small one, and for
/// workbooks and Parquet, which are read from their end.
fn head_of(mut file: &File) -> io::Result<Option<File>> {
    let mut head = Vec::new();
    file.take(HEAD_BYTES as u64).read_to_end(&mut head)?;
    if head.starts_with(b"\x1f\x8b") {
        file.rewind()?;
        head.clear();
        let mut text = MultiGzDecoder::new(file).take(HEAD_BYTES as u64);
        text.read_to_end(&mut head)?;
    }
    if head.len() < HEAD_BYTES || head.starts_with(b"PK") || head.starts_with(b"PAR1") {
        return Ok(None);
    }
    let end = head.iter().rposition(|byte| *byte == b'\n');
    let mut copy = tempfile::tempfile()?;
    copy.write_all(&head[..end.unwrap_or(head.len())])?;
    Ok(Some(copy))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_items_with_a_file_or_a_column_fill_in() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("input");
        let long = |header: &str| format!("{header}\n{}", "some words,more words\n".repeat(50_000));
        for (content, expected) in [
            (&b"in,out\na,b\n"[..], true),
            (b"{\"a\":1}\n{\"in\":2}\n", true),
            (b"{\"a\":{\"$bytes\":\"AA==\"}}\n", true),
            (long("in,out").as_bytes(), true),
            (long("a,b").as_bytes(), false),
            (b"{\"unit\":\"in\",\"a\":{\"in\":1}}\n", false),
            (b"<svg/>\n", false),
            (b"\x89PNG\r\n\x1a\n\0\0", false),
            (b"", false),
        ] {
            std::fs::write(&path, content).unwrap();
            let found = has_in(&path, &ReadOptions::default());
            assert_eq!(found, expected, "{:.40}", String::from_utf8_lossy(content));
        }
    }
}
