//! Downloads into the user's cache directory.

use std::fs::{self, File};
use std::io::{self, Read, Seek};
use std::path::{Path, PathBuf};
use std::time::Duration;

use tempfile::NamedTempFile;
use ureq::tls::{RootCerts, TlsConfig};

use crate::connection::settings;
use crate::terminal::failure::Failure;
use crate::terminal::output;
use crate::terminal::progress::Progress;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(20);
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

/// Downloads `url` into a file without a name, so that no failure leaves a part behind. Returns `None` if the server
/// does not have it: hubs also answer 401 or 403 for a name that they do not know.
pub(super) fn get(url: &str, directory: &Path) -> Result<Option<File>, Failure> {
    let failed = |reason: &dyn std::fmt::Display| {
        Failure::message(output::one_line(&format!(
            "Cannot download {url}: {reason}. Nothing was kept; run the command again"
        )))
    };
    let tls = TlsConfig::builder().root_certs(RootCerts::PlatformVerifier);
    let config = ureq::Agent::config_builder()
        .http_status_as_error(false)
        .tls_config(tls.build())
        .timeout_connect(Some(CONNECT_TIMEOUT))
        .timeout_recv_response(Some(READ_TIMEOUT))
        .timeout_per_read(Some(READ_TIMEOUT));
    let response = config.build().new_agent().get(url).call();
    let response = response.map_err(|error| failed(&error))?;
    match response.status().as_u16() {
        200 => {}
        401 | 403 | 404 => return Ok(None),
        status => return Err(failed(&format!("the server answered with status {status}"))),
    }
    let progress = Progress::new();
    progress.say(&format!("Downloading {url}"));
    let mut file = tempfile::tempfile_in(directory).map_err(|it| unwritable(directory, &it))?;
    let mut body = response.into_body().into_reader().take(MAX_BYTES + 1);
    let copied = io::copy(&mut body, &mut file);
    progress.clear();
    if copied.map_err(|error| failed(&format!("the transfer broke off ({error})")))? > MAX_BYTES {
        return Err(Failure::message(format!(
            "{url} exceeds {MAX_BYTES} bytes, which no device can load; use a smaller model"
        )));
    }
    file.rewind().map_err(|error| failed(&error))?;
    Ok(Some(file))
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
