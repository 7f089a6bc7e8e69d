//! A private directory for the keys and certificates that the server obtains by itself.

use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use store::data_dir::{DataDir, sync_dir};
use tempfile::NamedTempFile;

#[derive(Debug, Clone)]
pub(super) struct Storage(PathBuf);

impl Storage {
    pub(super) fn open(path: PathBuf) -> Result<Self> {
        let made = DataDir(&path).make();
        made.with_context(|| format!("cannot create {}", path.display()))?;
        Ok(Self(path))
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.0.join(name)
    }

    pub(super) fn names(&self) -> Result<Vec<String>> {
        let entries = std::fs::read_dir(&self.0);
        let entries = entries.with_context(|| format!("cannot read {}", self.0.display()))?;
        let names = entries.filter_map(|entry| entry.ok()?.file_name().into_string().ok());
        Ok(names.collect())
    }

    /// Reads and parses a file. Returns `None` if it is missing or damaged, since it can be replaced.
    pub(super) fn load<T>(&self, name: &str, parse: fn(&str) -> Result<T>) -> Result<Option<T>> {
        let path = self.path(name);
        let bytes = match std::fs::read(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            read => read.with_context(|| format!("cannot read {}", path.display()))?,
        };
        let parsed = parse(&String::from_utf8_lossy(&bytes)).ok();
        if parsed.is_none() {
            tracing::warn!("{} is damaged and will be replaced", path.display());
        }
        Ok(parsed)
    }

    /// Replaces a file atomically and durably. Only its owner can read it.
    pub(super) fn save_blocking(&self, name: &str, text: &str) -> Result<()> {
        let path = self.path(name);
        replace(&self.0, &path, text).with_context(|| format!("cannot write {}", path.display()))
    }

    pub(super) async fn save(&self, name: &'static str, text: String) -> Result<()> {
        let storage = self.clone();
        tokio::task::spawn_blocking(move || storage.save_blocking(name, &text)).await?
    }
}

fn replace(directory: &Path, path: &Path, text: &str) -> io::Result<()> {
    DataDir(directory).make()?;
    let mut file = NamedTempFile::new_in(directory)?;
    file.write_all(text.as_bytes())?;
    file.as_file().sync_all()?;
    file.persist(path)?;
    // The directory and its parent may be new too, and a power cut would take the file with them.
    path.ancestors().take(3).try_for_each(sync_dir)
}
