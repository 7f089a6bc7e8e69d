//! A Debian root for the build-from-source test: a typical web server plus the packages in
//! `docs/OPERATIONS.md`.

use std::fs;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use devenv::artifacts::clean_debian_directory;

use crate::tools;

const RELEASE: &str = "bookworm";
const PACKAGES: &str = "systemd,nginx,build-essential,curl,git";

/// Creates the Debian root if it is missing.
pub(crate) fn ensure() -> Result<()> {
    let directory = clean_debian_directory(&tools::target_dir()?);
    if directory.is_dir() {
        return Ok(());
    }
    ensure!(
        tools::ensure_mmdebstrap()?,
        "the full matrix needs mmdebstrap to make a clean Debian"
    );
    // The final rename keeps an interrupted run from counting as complete.
    let fresh = directory.with_extension("new");
    if fresh.exists() {
        fs::remove_dir_all(&fresh)?;
    }
    let mut make = Command::new("mmdebstrap");
    make.args(["--variant=minbase", "--include", PACKAGES, RELEASE]);
    tools::run(make.arg(&fresh)).context("cannot create a clean Debian root")?;
    Ok(fs::rename(&fresh, &directory)?)
}
