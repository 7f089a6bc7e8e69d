//! Downloads from `PYTHON_PACKAGES_URL`, verified and kept by hash in `DATA_DIR/packages`.

use std::collections::HashMap;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use sdk::{Fetch, FileDigest};
use shared::ids::Digest32;
use tempfile::NamedTempFile;
use tokio::sync::{Mutex as AsyncMutex, Semaphore};

const MAX_BYTES: u64 = 256 << 20;
const MAX_DOWNLOADS: usize = 4;
/// Short enough that the error of three silent attempts reaches a client, which waits for a minute.
const STALL_TIMEOUT: Duration = Duration::from_secs(15);
const TOTAL_TIMEOUT: Duration = Duration::from_secs(600);

/// The download address and the wheels that came from it.
#[derive(Debug)]
pub(crate) struct Mirror {
    /// Ends with a slash.
    base: String,
    directory: PathBuf,
    /// Concurrent requests for one wheel share a download. Bounded by the lock file.
    locks: Mutex<HashMap<Digest32, Arc<AsyncMutex<()>>>>,
    downloads: Arc<Semaphore>,
}

impl Mirror {
    pub(super) fn new(base: &str, directory: PathBuf) -> Self {
        Self {
            base: base.to_owned(),
            directory,
            locks: Mutex::default(),
            downloads: Arc::new(Semaphore::new(MAX_DOWNLOADS)),
        }
    }

    /// Returns the path of a verified copy of the wheel, downloading it if there is none.
    pub(crate) async fn fetch(&self, file_name: &str, hash: Digest32) -> Result<PathBuf> {
        let lock = {
            let mut locks = self.locks.lock().unwrap_or_else(PoisonError::into_inner);
            Arc::clone(locks.entry(hash).or_default())
        };
        let lock = lock.lock_owned().await;
        let permit = Arc::clone(&self.downloads).acquire_owned().await?;
        let (url, directory) = (format!("{}{file_name}", self.base), self.directory.clone());
        let fetch = move || -> Result<PathBuf> {
            // The download goes on if the client disconnects, so that its retry finds the wheel.
            let _held = (lock, permit);
            let path = directory.join(format!("{hash}.whl"));
            if hash_of(&path).ok() != Some(hash) {
                let file = download(&url, hash, &directory).context(url)?;
                file.persist(&path)?;
            }
            Ok(path)
        };
        tokio::task::spawn_blocking(fetch).await?
    }
}

fn hash_of(path: &Path) -> io::Result<Digest32> {
    Ok(FileDigest::of(File::open(path)?)?.hash)
}

fn download(url: &str, expected: Digest32, directory: &Path) -> Result<NamedTempFile> {
    fs::create_dir_all(directory)?;
    let mut file = NamedTempFile::new_in(directory)?;
    let fetch = Fetch {
        url,
        max_bytes: MAX_BYTES,
        silence: STALL_TIMEOUT,
        limit: TOTAL_TIMEOUT,
        max_pause: STALL_TIMEOUT,
    };
    fetch.save(file.as_file_mut(), |error, _| {
        tracing::info!(url, "retrying a Python package: {error}");
    })?;
    let FileDigest { hash, bytes } = FileDigest::of(file.as_file())?;
    ensure!(
        hash == expected,
        "its SHA-256 is {hash}, but the lock file has {expected}"
    );
    tracing::info!(url, bytes, "downloaded a Python package");
    Ok(file)
}
