//! Chromium's process singleton: the lock and the socket with which it keeps a second browser out of a profile.

use std::fs;
use std::path::{Path, PathBuf};

const FILES: [&str; 3] = ["SingletonLock", "SingletonSocket", "SingletonCookie"];

/// A socket's path has at most 107 bytes. Our scratch directory adds 23, and the browser's own directory and socket up
/// to 46. Only on Linux does the browser put them into `TMPDIR`.
const MAX_TEMP_DIR_BYTES: usize = 38;

/// Returns the user's temporary directory, or `/tmp` if the socket's path would be too long there.
pub(super) fn temp_dir() -> PathBuf {
    let own = std::env::temp_dir();
    match cfg!(target_os = "linux") && own.as_os_str().len() > MAX_TEMP_DIR_BYTES {
        true => "/tmp".into(),
        false => own,
    }
}

/// Removes the lock that a killed browser has left in `profile`. Chromium never does if the lock names another host.
/// The caller must hold its own lock on the profile.
pub(super) fn unlock(profile: &Path) {
    for name in FILES {
        // If a lock stays, the browser's own error names it.
        let _ = fs::remove_file(profile.join(name));
    }
}
