//! axe-core, the accessibility checker of the browser tests: downloaded from npm once, verified, and cached
//! in the target directory. It is never shipped.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use devenv::artifacts::{AXE_VERSION, axe_directory};

use crate::tools;

/// SHA-256 of the package of [`AXE_VERSION`], in hex.
const PACKAGE_SHA256: &str = "e6b0ce02b84d892e2e33e403485e7f3d6c29e2be6df65daf44d89ba564139745";
/// The files to extract from the npm package.
const KEPT: [&str; 2] = ["package/axe.min.js", "package/LICENSE"];

/// Downloads axe-core if it is missing.
pub(crate) fn ensure() -> Result<()> {
    let directory = axe_directory(&tools::target_dir()?);
    tools::ensure_directory(&directory, PACKAGE_SHA256, || fetch(&directory))
}

fn fetch(directory: &Path) -> Result<()> {
    ensure!(
        tools::ensure_npm()?,
        "the accessibility tests need npm to fetch axe-core: install it"
    );
    let package = format!("axe-core@{AXE_VERSION}");
    let mut npm = Command::new("npm");
    tools::run(
        npm.args(["pack", "--silent", &package])
            .current_dir(directory),
    )?;
    let archive = directory.join(format!("axe-core-{AXE_VERSION}.tgz"));
    tools::ensure_pinned(&archive, PACKAGE_SHA256)?;
    let mut tar = Command::new("tar");
    tar.args(["--strip-components=1", "-xzf"]).arg(&archive);
    tools::run(tar.args(KEPT).current_dir(directory))?;
    Ok(fs::remove_file(&archive)?)
}
