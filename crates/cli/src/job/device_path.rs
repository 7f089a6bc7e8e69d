//! Paths in a device's file system, which are absolute and have `/` as their separator.

use std::path::{Path, PathBuf};

/// The home directory on a device, which does not give the user's name away.
pub(crate) const HOME: &str = "/~";

/// Returns the path that an absolute local one has on a device, if it lies in the home directory.
pub(crate) fn in_home(local: &Path) -> Option<String> {
    let rest = local.strip_prefix(std::env::home_dir()?).ok()?;
    Some(resolve(HOME, &with_slashes(&rest.to_string_lossy())))
}

/// Returns the local path of one in the home directory of a device.
pub(crate) fn from_home(path: &str) -> Option<PathBuf> {
    Some(std::env::home_dir()?.join(below(path, HOME)?))
}

/// Returns the path that `typed` has from `directory`. The root is its own parent.
pub(crate) fn resolve(directory: &str, typed: &str) -> String {
    let start = if typed.starts_with('/') {
        ""
    } else {
        directory
    };
    let mut parts = Vec::new();
    for part in start.split('/').chain(typed.split('/')) {
        match part {
            "" | "." => {}
            ".." => drop(parts.pop()),
            name => parts.push(name),
        }
    }
    format!("/{}", parts.join("/"))
}

pub(crate) fn parent(path: &str) -> &str {
    match path.rsplit_once('/') {
        Some(("", _)) | None => "/",
        Some((parent, _)) => parent,
    }
}

/// Returns the rest of `path` if it is `directory` or lies below it.
pub(crate) fn below<'p>(path: &'p str, directory: &str) -> Option<&'p str> {
    match path.strip_prefix(directory.trim_end_matches('/'))? {
        "" => Some(""),
        rest => rest.strip_prefix('/'),
    }
}

/// Returns a local path as a device reads it.
pub(crate) fn with_slashes(local: &str) -> String {
    local.replace(std::path::MAIN_SEPARATOR, "/")
}
