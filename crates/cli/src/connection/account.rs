//! A server address with its key, and the one that `cluster login` saves.

use std::fs;
use std::io;
use std::path::PathBuf;

use sdk::Host;
use serde::{Deserialize, Serialize};

use crate::terminal::failure::Failure;
use crate::user_dirs;

/// The saved login, a file in the user's configuration directory that only the user can read.
#[derive(Serialize, Deserialize)]
pub(crate) struct Account {
    pub(crate) host: String,
    pub(crate) key: String,
    /// Whether the login was made with `--allow-plain-http`.
    #[serde(
        rename = "allowPlainHttp",
        default,
        skip_serializing_if = "std::ops::Not::not"
    )]
    pub(crate) allows_plain_http: bool,
}

impl Account {
    pub(crate) fn new(host: &Host, key: &str) -> Self {
        Self {
            host: host.with_login(),
            key: key.to_owned(),
            allows_plain_http: false,
        }
    }

    /// Reads the saved login; `None` if there is none.
    pub(crate) fn read() -> Result<Option<Self>, Failure> {
        let Some(path) = path() else { return Ok(None) };
        let account = match fs::read(&path) {
            Ok(text) => serde_json::from_slice(&text).map_err(io::Error::from),
            Err(error) => Err(error),
        };
        match account {
            Ok(account) => Ok(Some(account)),
            Err(error) if is_absent(&error) => Ok(None),
            Err(error) => Err(Failure::message(format!(
                "Cannot read {}: {error}. Run `cluster login` again, or remove the file",
                path.display()
            ))),
        }
    }

    /// Returns the key only if it was saved for `host`.
    pub(crate) fn key_for(self, host: &Host) -> Option<String> {
        let kept: Option<Host> = self.host.parse().ok();
        kept.is_some_and(|kept| kept.address() == host.address())
            .then_some(self.key)
    }

    /// Replaces the saved login, and returns the path of its file.
    pub(crate) fn write(&self) -> io::Result<PathBuf> {
        let path = path().ok_or_else(|| io::Error::other("there is no home directory"))?;
        user_dirs::write_private(&path, self)?;
        Ok(path)
    }
}

pub(super) fn path() -> Option<PathBuf> {
    Some(dirs::config_dir()?.join("cluster").join("login.json"))
}

/// Returns whether the error means that there is no login, which includes an unusable parent directory.
fn is_absent(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::NotFound | io::ErrorKind::NotADirectory | io::ErrorKind::PermissionDenied
    )
}
