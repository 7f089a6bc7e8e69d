//! Joined output: the text or bytes of each result as they are, one after another.

use std::io::{self, Seek, Write};
use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use datasets::export::JsonKind;
use http_api::{CommandFields, ResultsEnd};
use sdk::Client;
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::downloads::{Downloads, Json, WriteError, write_text};
use super::partial_file::PartialFile;
use super::{Reading, conclude, follow, unwritable};
use crate::terminal::failure::Failure;

/// A part of a result that has a form in bytes.
#[derive(Debug, Deserialize)]
#[serde(untagged)]
pub(crate) enum Content {
    Text(String),
    Bytes {
        #[serde(rename = "$bytes")]
        base64: String,
    },
    Stored {
        #[serde(rename = "$file")]
        hash: String,
    },
}

impl Content {
    pub(crate) fn is_empty(&self) -> bool {
        matches!(self, Self::Text(text) | Self::Bytes { base64: text } if text.is_empty())
    }

    /// Writes nothing if a download fails.
    pub(crate) fn write(
        &self,
        downloads: &mut Downloads<'_>,
        to: &mut dyn Write,
    ) -> Result<(), WriteError> {
        match self {
            Self::Text(text) => to.write_all(text.as_bytes())?,
            Self::Bytes { base64 } => {
                let invalid = |_| WriteError::Unavailable("its bytes are not base64".into());
                to.write_all(&BASE64.decode(base64).map_err(invalid)?)?;
            }
            Self::Stored { hash } => {
                let invalid = |_| WriteError::Unavailable("it names no stored file".into());
                let mut file = tempfile::tempfile()?;
                downloads.complete(hash.parse().map_err(invalid)?, &mut file)?;
                file.rewind()?;
                io::copy(&mut file, to)?;
            }
        }
        Ok(())
    }
}

impl Downloads<'_> {
    /// Reads the next result as the outcome of a command line.
    pub(crate) fn parse<T: DeserializeOwned>(&mut self, value: &str) -> Result<T, WriteError> {
        serde_json::from_str(&self.start_outline(value, "written")?).map_err(|_| not_output())
    }
}

fn not_output() -> WriteError {
    WriteError::Unavailable("its result is not the output of a command".into())
}

/// Writes a result that is text or bytes. A large one is not held in memory.
pub(super) fn write_output(
    downloads: &mut Downloads<'_>,
    value: &str,
    to: &mut dyn Write,
) -> Result<(), WriteError> {
    match downloads.open(value)? {
        Json::Large(json) if json.kind() == JsonKind::Text => write_text(&json, to),
        Json::Large(_) => Err(not_output()),
        Json::Small(json) => {
            let content: Content = serde_json::from_str(&json).map_err(|_| not_output())?;
            content.write(downloads, to)
        }
    }
}

/// Returns whether a program is a WASI command whose result is its standard output, and not its files.
pub(crate) fn is_stdout_the_result(command: &CommandFields) -> bool {
    let mut parts = command
        .argv
        .iter()
        .flatten()
        .flat_map(|it| it.split("{{out}}"));
    (command.argv.is_some() || command.stdin.is_some())
        && command.collect.iter().all(|glob| glob.starts_with('!'))
        && !parts.any(|it| it.contains("{out}"))
}

/// Returns whether an output's name asks for joined output.
pub(super) fn is_joined(path: &Path) -> bool {
    let extension = path.extension().unwrap_or_default();
    ["tsv", "txt"]
        .iter()
        .any(|it| extension.eq_ignore_ascii_case(it))
}

pub(super) fn follow_into(
    client: &Client,
    job: &str,
    path: &Path,
    reading: &mut Reading<'_>,
) -> Result<ResultsEnd, Failure> {
    let unwritable = |error| unwritable(path, &error);
    let mut part = PartialFile::open(path, job).map_err(unwritable)?;
    part.keep(|_| false).map_err(unwritable)?;
    let mut downloads = Downloads::new(client);
    let end = follow(client, job, 0, reading, unwritable, |line| {
        match (&line.result.value, &line.result.rows) {
            (Some(value), _) => write_output(&mut downloads, value.get(), &mut part),
            (None, Some(_)) => Err(not_output()),
            (None, None) => Ok(()),
        }
    })?;
    conclude(part, path, &end).map_err(unwritable)?;
    Ok(end)
}
