//! Release packages, installed as users would. Each method ends with a result from a browser.
//!
//! `cargo xtask package --try` builds the packages and runs this; it is too slow for other test runs.

#![allow(clippy::unwrap_used, reason = "test helpers")]

mod cargo;
mod image;
mod pi;
mod service;
mod wheels;

use std::path::PathBuf;

use anyhow::{Context, Result};
use testkit::{BootedMachine, artifacts};

/// Returns the directory with the built packages.
fn packages() -> Result<PathBuf> {
    let directory = std::env::var_os("PACKAGES").map(PathBuf::from);
    directory.context("PACKAGES is not set: run `cargo xtask package --try`")
}

/// Boots a clean Debian and enters its network namespace. Also returns the path of the package named `begin*end`.
fn machine_for(begin: &str, end: &str) -> Result<(BootedMachine, String)> {
    let directory = packages()?;
    let files = std::fs::read_dir(&directory)?.flatten();
    let mut names = files.map(|file| file.file_name().to_string_lossy().into_owned());
    let name = names.find(|name| name.starts_with(begin) && name.ends_with(end));
    let name = name.with_context(|| format!("no {begin}*{end} in {}", directory.display()))?;
    let machine = BootedMachine::boot_from(&artifacts::clean_debian()?)?;
    machine.enter_network()?;
    // The target directory is mounted in the machine, so the host path works there.
    Ok((machine, directory.join(name).display().to_string()))
}
