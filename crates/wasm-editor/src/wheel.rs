//! The replacement of files in a wheel.

use std::collections::BTreeMap;
use std::io::{Cursor, Read, Write};

use anyhow::{Context, Result};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use sha2::{Digest, Sha256};
use zip::{ZipArchive, ZipWriter};

/// Returns `wheel` with the results of `edit` for the files whose paths are wanted, and with their hashes in its
/// `RECORD`. The other files are copied without being decompressed.
pub fn with_edited_files(
    wheel: &[u8],
    is_wanted: impl Fn(&str) -> bool,
    mut edit: impl FnMut(&str, &[u8]) -> Result<Vec<u8>>,
) -> Result<Vec<u8>> {
    let mut archive = ZipArchive::new(Cursor::new(wheel))?;
    let paths = archive.file_names().map(|it| Ok(it?.into_owned()));
    let paths: Vec<String> = paths.collect::<Result<_>>()?;
    let mut read = |path: &str| -> Result<Vec<u8>> {
        let mut bytes = Vec::new();
        archive.by_name(path)?.read_to_end(&mut bytes)?;
        Ok(bytes)
    };
    let mut edited = BTreeMap::new();
    for path in paths.iter().filter(|it| is_wanted(it)) {
        let content = edit(path, &read(path)?).with_context(|| path.clone())?;
        edited.insert(path.as_str(), content);
    }
    let is_record =
        |it: &&String| it.ends_with(".dist-info/RECORD") && it.matches('/').count() == 1;
    let path = paths.iter().find(is_record).context("RECORD is missing")?;
    let record = updated_record(str::from_utf8(&read(path)?)?, &edited);
    edited.insert(path, record.into_bytes());

    let mut output = ZipWriter::new(Cursor::new(Vec::new()));
    for (index, path) in paths.iter().enumerate() {
        let file = archive.by_index_raw(index)?;
        match edited.get(path.as_str()) {
            Some(content) => {
                output.start_file(path, file.options())?;
                output.write_all(content)?;
            }
            None => output.raw_copy_file(file)?,
        }
    }
    Ok(output.finish()?.into_inner())
}

/// Each line of a `RECORD` has a path, a hash and a size.
fn updated_record(record: &str, edited: &BTreeMap<&str, Vec<u8>>) -> String {
    let updated = |line: &str| {
        let path = line.split(',').next().unwrap_or_default();
        let Some(content) = edited.get(path) else {
            return format!("{line}\n");
        };
        let hash = URL_SAFE_NO_PAD.encode(Sha256::digest(content));
        format!("{path},sha256={hash},{}\n", content.len())
    };
    record.lines().map(updated).collect()
}
