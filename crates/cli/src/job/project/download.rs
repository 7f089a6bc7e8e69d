//! Downloads into the user's cache directory.

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::time::Duration;

use sdk::{Fetch, FetchError};
use tempfile::NamedTempFile;

use crate::connection::settings;
use crate::terminal::failure::Failure;
use crate::terminal::output;
use crate::terminal::progress::Progress;

const TOTAL_TIMEOUT: Duration = Duration::from_hours(24);
/// Hugging Face limits downloads in windows of five minutes.
const MAX_PAUSE: Duration = Duration::from_secs(330);
const READ_TIMEOUT: Duration = Duration::from_secs(120);
/// Limit on a download, which is more than a browser can hold in memory.
const MAX_BYTES: u64 = 4 << 30;

/// The address in the first of these environment variables that is set, without a final slash.
pub(super) fn base_url(variables: &[&str], default: &str) -> Result<String, Failure> {
    for variable in variables {
        if let Some(url) = settings::variable(variable)?.filter(|url| !url.is_empty()) {
            return Ok(url.trim_end_matches('/').to_owned());
        }
    }
    Ok(default.to_owned())
}

pub(crate) fn cache_directory(name: &str) -> Result<PathBuf, Failure> {
    let cache = dirs::cache_dir().ok_or_else(|| {
        Failure::message("There is no cache directory for downloads; set HOME or XDG_CACHE_HOME")
    })?;
    let directory = cache.join("cluster").join(name);
    fs::create_dir_all(&directory).map_err(|error| unwritable(&directory, &error))?;
    Ok(directory)
}

/// The reason why there is no file for an address.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Missing {
    NotFound,
    /// The status 401 or 403, with the host that sent it. The file may be an optional one, so this is not yet an error.
    Denied(String),
}

impl std::fmt::Display for Missing {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::NotFound => f.write_str("was not found"),
            Self::Denied(reason) => write!(f, "cannot be downloaded: {reason}"),
        }
    }
}

/// Downloads `url` into a file without a name, so that no failure leaves a part behind.
pub(super) fn get(url: &str, directory: &Path) -> Result<Result<File, Missing>, Failure> {
    let fetch = Fetch {
        url,
        max_bytes: MAX_BYTES,
        silence: READ_TIMEOUT,
        limit: TOTAL_TIMEOUT,
        max_pause: MAX_PAUSE,
    };
    let mut file = tempfile::tempfile_in(directory).map_err(|it| unwritable(directory, &it))?;
    let progress = Progress::new();
    progress.say(&format!("Downloading {url}"));
    let saved = fetch.save(&mut file, |error, pause| {
        let note = format!("Note: retrying {url} in {} s: {error}", pause.as_secs());
        progress.suspend(|| output::err(&output::one_line(&note)));
    });
    progress.clear();
    match saved {
        Ok(()) => Ok(Ok(file)),
        Err(FetchError::Status { status, .. }) if status == 404 => Ok(Err(Missing::NotFound)),
        Err(error @ FetchError::Status { status, .. }) if status == 401 || status == 403 => {
            Ok(Err(Missing::Denied(error.to_string())))
        }
        Err(FetchError::TooLarge(_)) => Err(Failure::message(format!(
            "{url} exceeds {MAX_BYTES} bytes, which no device can load; use a smaller model"
        ))),
        Err(error) => Err(Failure::message(output::one_line(&format!(
            "Cannot download {url}: {error}. Nothing was kept; run the command again"
        )))),
    }
}

/// Writes a file atomically.
#[cfg_attr(windows, expect(unused_variables, reason = "Windows has no mode"))]
pub(crate) fn store(mut content: impl Read, path: &Path, mode: u32) -> Result<(), Failure> {
    let mut write = || {
        let directory = path.parent().filter(|it| it != &Path::new(""));
        let mut file = NamedTempFile::new_in(directory.unwrap_or(Path::new(".")))?;
        io::copy(&mut content, &mut file)?;
        #[cfg(unix)]
        fs::set_permissions(&file, std::os::unix::fs::PermissionsExt::from_mode(mode))?;
        file.persist(path).map(drop).map_err(io::Error::from)
    };
    write().map_err(|error| unwritable(path, &error))
}

pub(super) fn unwritable(path: &Path, error: &io::Error) -> Failure {
    Failure::message(format!("Cannot write to {}: {error}", path.display()))
}
