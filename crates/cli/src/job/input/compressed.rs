//! Searches compressed tables for secrets, which the bytes of their upload do not show.

use std::fs::File;
use std::io::{self, Cursor, Read, Seek};
use std::path::Path;

use http_api::UploadLimits;
use sdk::ReadOptions;

use super::{STDIN, local_table};
use crate::connection::secret_search::SecretSearch;
use crate::connection::upload::FileResult;

/// The first bytes of gzip, of a workbook and of Parquet.
const SIGNATURES: [&[u8]; 3] = [b"\x1f\x8b", b"PK\x03\x04", b"PAR1"];

/// Opens a table for its upload. The items of a compressed one are searched first.
pub(super) fn open_searched(
    path: &Path,
    options: &ReadOptions,
    limits: &UploadLimits,
    mut secrets: SecretSearch,
) -> FileResult<Box<dyn Read>> {
    let mut found = Ok(());
    let opened = open(path, |file| {
        let Ok(options) = local_table::options_of(options) else {
            return;
        };
        let mut bytes = 0;
        // The server reports a table that is malformed or too large.
        let _ = local_table::read(file, &options, |item| {
            found = secrets.push(item.as_bytes(), path.display());
            bytes += item.len() as u64;
            match found.is_ok() && limits.check_total(bytes).is_ok() {
                true => Ok(()),
                false => Err(io::ErrorKind::InvalidData.into()),
            }
        });
    });
    found?;
    secrets
        .finish(path.display())
        .map(|()| opened.map_err(Into::into))
}

fn open(path: &Path, if_compressed: impl FnOnce(&File)) -> io::Result<Box<dyn Read>> {
    let mut content: Box<dyn Read> = match path == STDIN {
        true => Box::new(io::stdin().lock()),
        false => Box::new(File::open(path)?),
    };
    let mut head = Vec::new();
    content.by_ref().take(4).read_to_end(&mut head)?;
    let is_compressed = SIGNATURES.iter().any(|it| head.starts_with(it));
    let mut content = Cursor::new(head).chain(content);
    if !is_compressed {
        return Ok(Box::new(content));
    }
    let mut file = if path != STDIN && path.is_file() {
        File::open(path)?
    } else {
        // A pipe cannot be read twice.
        let mut copy = tempfile::tempfile()?;
        io::copy(&mut content, &mut copy)?;
        copy.rewind()?;
        copy
    };
    if_compressed(&file);
    file.rewind()?;
    Ok(Box::new(file))
}
