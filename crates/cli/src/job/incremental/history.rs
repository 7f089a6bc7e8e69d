//! The record of earlier `--incremental` runs into one output, in the user's cache directory.

use std::collections::BTreeMap;
use std::fs;
use std::path::{self, Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde::{Deserialize, Serialize};
use shared::ids::Digest32;

use super::inputs::Inputs;
use crate::job::discovery::LibraryHashes;
use crate::job::project::{cache_directory, store};
use crate::terminal::failure::Failure;
use crate::terminal::output;

const DIRECTORY: &str = "incremental";

/// The start of an item's SHA-256.
pub(super) type ItemHash = [u8; 16];

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct History {
    /// Newest first.
    pub(super) runs: Vec<Run>,
    /// The directories from which selected files were named, oldest first.
    pub(super) origins: Vec<PathBuf>,
    /// The name of each item's result, by the keys of `Names`.
    pub(super) names: BTreeMap<String, String>,
}

/// A job, and everything that its results depend on.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Run {
    pub(super) job: String,
    pub(super) inputs: Inputs,
    pub(super) library: LibraryHashes,
    /// The hashes of the items in order, as base64.
    pub(super) items: String,
    #[serde(default)]
    pub(super) is_undelivered: bool,
}

impl Run {
    pub(super) fn hashes(&self) -> Vec<ItemHash> {
        let bytes = BASE64.decode(&self.items).unwrap_or_default();
        bytes.as_chunks().0.to_vec()
    }
}

impl History {
    pub(super) fn read(output: &Path) -> Self {
        let json = path_of(output).ok().and_then(|it| fs::read(it).ok());
        let json = json.unwrap_or_default();
        // Earlier releases kept only the last run.
        let mut history = serde_json::from_slice(&json).unwrap_or_else(|_| Self {
            runs: Vec::from_iter(serde_json::from_slice(&json).ok()),
            ..Self::default()
        });
        // Deleting the output starts afresh.
        if !output.exists() {
            history.runs.retain(|it| it.is_undelivered);
            if history.runs.is_empty() {
                return Self::default();
            }
        }
        history
    }

    pub(super) fn write(&self, output: &Path) {
        let json = serde_json::to_vec(self).map_err(|it| Failure::message(it.to_string()));
        if let Err(error) = json.and_then(|json| store(&json[..], &path_of(output)?, 0o600)) {
            let error = error.into_text();
            output::err(&format!(
                "Note: the next run cannot reuse these results. {error}"
            ));
        }
    }
}

/// The path is the same before and after the output is created.
fn path_of(output: &Path) -> Result<PathBuf, Failure> {
    let output = path::absolute(output).unwrap_or_else(|_| output.to_owned());
    let real = output.ancestors().find_map(|existing| {
        let mut real = fs::canonicalize(existing).ok()?;
        real.extend(output.strip_prefix(existing).ok()?);
        Some(real)
    });
    let name = Digest32::of(real.unwrap_or(output).as_os_str().as_encoded_bytes());
    Ok(cache_directory(DIRECTORY)?.join(name.to_string()))
}
