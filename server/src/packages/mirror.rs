//! Downloads from `PYTHON_PACKAGES_URL`, verified and kept by hash in `DATA_DIR/packages`.

use std::collections::HashMap;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use sdk::FileDigest;
use shared::ids::Digest32;
use tempfile::NamedTempFile;
use tokio::sync::{Mutex as AsyncMutex, Semaphore};
use ureq::tls::TlsConfig;
use ureq::{Agent, Body};

const MAX_BYTES: u64 = 256 << 20;
const MAX_DOWNLOADS: usize = 4;
const MAX_REDIRECTS: usize = 5;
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
    let body = get(url.to_owned())?;
    fs::create_dir_all(directory)?;
    let mut file = NamedTempFile::new_in(directory)?;
    let bytes = io::copy(&mut body.into_reader().take(MAX_BYTES + 1), &mut file)?;
    ensure!(bytes <= MAX_BYTES, "the file exceeds {MAX_BYTES} bytes");
    let hash = hash_of(file.path())?;
    ensure!(
        hash == expected,
        "its SHA-256 is {hash}, but the lock file has {expected}"
    );
    tracing::info!(url, bytes, "downloaded a Python package");
    Ok(file)
}

fn get(mut url: String) -> Result<Body> {
    let agent = Agent::config_builder()
        .http_status_as_error(false)
        .max_redirects(0)
        .max_redirects_will_error(false)
        .proxy(None)
        .tls_config(TlsConfig::builder().root_certs(sdk::roots()).build())
        .timeout_resolve(Some(STALL_TIMEOUT))
        .timeout_connect(Some(STALL_TIMEOUT))
        .timeout_per_read(Some(STALL_TIMEOUT))
        .timeout_global(Some(TOTAL_TIMEOUT))
        .build()
        .new_agent();
    for _ in 0..=MAX_REDIRECTS {
        let response = agent.get(&url).call()?;
        let status = response.status();
        if status == 200 {
            return Ok(response.into_body());
        }
        let location = response
            .headers()
            .get("location")
            .filter(|_| status.is_redirection());
        let location = location.with_context(|| format!("HTTP status {status}"))?;
        url = same_origin(&url, location.to_str()?).context("it redirects to another host")?;
    }
    bail!("it redirects more than {MAX_REDIRECTS} times")
}

/// Resolves a redirect from `url`. Returns `None` if the target has another scheme, host or port.
fn same_origin(url: &str, location: &str) -> Option<String> {
    let (scheme, rest) = url.split_once("://")?;
    let origin = format!("{scheme}://{}", rest.split_once('/')?.0);
    let target = match location.split('/').next()? {
        "" if location.starts_with("//") => format!("{scheme}:{location}"),
        "" => format!("{origin}{location}"),
        first if first.contains(':') => location.to_owned(),
        _ => format!("{}/{location}", url.rsplit_once('/')?.0),
    };
    target.starts_with(&format!("{origin}/")).then_some(target)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn redirects_stay_on_the_configured_origin() {
        let from = |location| same_origin("https://mirror.test/full/a.whl", location);
        for location in [
            "b.whl",
            "/full/b.whl",
            "//mirror.test/full/b.whl",
            "https://mirror.test/full/b.whl",
        ] {
            assert_eq!(from(location).unwrap(), "https://mirror.test/full/b.whl");
        }
        for location in [
            "//other.test/a.whl",
            "http://mirror.test/a.whl",
            "https://mirror.test:444/a.whl",
            "https://mirror.test.other.test/a.whl",
            "https://mirror.test@other.test/a.whl",
        ] {
            assert_eq!(from(location), None, "{location}");
        }
    }
}
