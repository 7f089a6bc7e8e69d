//! axe-core, the accessibility checker of the browser tests: downloaded from npm once, verified, and cached
//! in the target directory. It is never shipped.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::Result;
use devenv::artifacts::{AXE_VERSION, axe_directory};

use crate::tools;

/// SHA-256 of the package of [`AXE_VERSION`], in hex.
const PACKAGE_SHA256: &str = "e371a5d1ea99627ab4c1a55c4bcea983e309887f5e86d91472c28a56c84f4d5c";
/// The files to extract from the npm package.
const KEPT: [&str; 2] = ["package/axe.min.js", "package/LICENSE"];

/// Downloads axe-core if it is missing.
pub(crate) fn ensure() -> Result<()> {
    let directory = axe_directory(&tools::target_dir()?);
    tools::ensure_directory(&directory, PACKAGE_SHA256, || fetch(&directory))
}

fn fetch(directory: &Path) -> Result<()> {
    tools::require_node()?;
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
