//! The lock file `PROGRAM.lock`: the library files that a program loads, with their sizes and hashes.

use std::collections::BTreeMap;
use std::fs;
use std::io::ErrorKind;
use std::path::Path;

use sdk::FileDigest;
use serde::{Deserialize, Serialize};

use super::download;
use crate::terminal::failure::Failure;

const VERSION: u32 = 1;

#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Lock {
    version: u32,
    /// The hash of the bundle and arguments for which the list is complete.
    pub(crate) program: Option<String>,
    /// The files, keyed by address.
    files: BTreeMap<String, LockedFile>,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct LockedFile {
    bytes: u64,
    sha256: String,
}

impl Lock {
    pub(crate) fn new<'a>(
        program: Option<String>,
        files: impl Iterator<Item = (&'a String, FileDigest)>,
    ) -> Self {
        let locked = |(address, digest): (&String, FileDigest)| {
            let (bytes, sha256) = (digest.bytes, digest.hash.to_string());
            (address.clone(), LockedFile { bytes, sha256 })
        };
        Self {
            version: VERSION,
            program,
            files: files.map(locked).collect(),
        }
    }

    /// Reads the lock file. Returns an empty lock if it does not exist.
    pub(crate) fn read(path: Option<&Path>) -> Result<Self, Failure> {
        let empty = Self::new(None, std::iter::empty());
        let Some(path) = path else { return Ok(empty) };
        let lock = match fs::read(path) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(empty),
            Err(error) => Err(error.to_string()),
            Ok(json) => serde_json::from_slice::<Self>(&json).map_err(|error| error.to_string()),
        };
        let lock = lock.and_then(|lock| match lock.version {
            VERSION => Ok(lock),
            other => Err(format!("it has version {other}, not {VERSION}")),
        });
        lock.map_err(|reason| {
            Failure::message(format!(
                "Cannot read the lock file {}: {reason}. Delete it, and it is written again",
                path.display()
            ))
        })
    }

    pub(crate) fn write(&self, path: &Path) -> Result<(), Failure> {
        let json = serde_json::to_string_pretty(self).expect("a lock is JSON") + "\n";
        download::store(json.as_bytes(), path, 0o644)
    }

    /// Addresses with their SHA-256.
    pub(crate) fn hashes(&self) -> impl Iterator<Item = (&String, &str)> {
        self.files
            .iter()
            .map(|(address, file)| (address, file.sha256.as_str()))
    }
}
