//! The ACME account and certificate, in `DATA_DIR/acme`.

use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use store::data_dir::{DataDir, sync_dir};
use tempfile::NamedTempFile;

pub(super) const ACCOUNT: &str = "account.json";
/// The key and its chain share a file, so that they are replaced together.
pub(super) const CERTIFICATE: &str = "certificate.pem";

/// The directory for one CA, so that a staging certificate is not reused in production.
#[derive(Debug)]
pub(super) struct Storage(PathBuf);

impl Storage {
    pub(super) fn open(data_dir: &Path, directory_url: &str) -> Result<Self> {
        let name = directory_url.trim_start_matches("https://");
        let name = name.replace(|c: char| !c.is_ascii_alphanumeric() && c != '.', "-");
        let path = data_dir.join("acme").join(name);
        let made = DataDir(&path).make();
        made.with_context(|| format!("cannot create {}", path.display()))?;
        Ok(Self(path))
    }

    /// Reads and parses a file. Returns `None` if it is missing or damaged, since the CA can replace it.
    pub(super) fn load<T>(&self, name: &str, parse: fn(&str) -> Result<T>) -> Result<Option<T>> {
        let path = self.0.join(name);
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
    pub(super) async fn save(&self, name: &str, text: String) -> Result<()> {
        let (directory, path) = (self.0.clone(), self.0.join(name));
        let write = move || {
            replace(&directory, &path, &text)
                .with_context(|| format!("cannot write {}", path.display()))
        };
        tokio::task::spawn_blocking(write).await?
    }
}

fn replace(directory: &Path, path: &Path, text: &str) -> io::Result<()> {
    DataDir(directory).make()?;
    let mut file = NamedTempFile::new_in(directory)?;
    file.write_all(text.as_bytes())?;
    file.as_file().sync_all()?;
    file.persist(path)?;
    // The CA's directory and `acme` may be new too, and a power cut would take the file with them.
    path.ancestors().take(3).try_for_each(sync_dir)
}
