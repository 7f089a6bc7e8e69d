//! Provides the Python versions that the tests need. Debian ships only one, so the others are installed from
//! conda-forge into Cargo's target directory.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Result, ensure};
use devenv::artifacts::{python_interpreter, python_interpreter_directory};

use crate::tools;

/// Returns the interpreter of this version, which is on the `PATH` or else fetched with micromamba.
pub(crate) fn ensure(version: &str) -> Result<PathBuf> {
    let target = tools::target_dir()?;
    if !tools::is_installed(python_interpreter(&target, version)) {
        ensure!(
            tools::is_installed("micromamba"),
            "python{version} is missing: put it on the PATH, or install micromamba, which can fetch it"
        );
        let mut micromamba = Command::new("micromamba");
        micromamba
            .args(["create", "--yes", "--quiet", "--channel=conda-forge"])
            .arg("--prefix")
            .arg(python_interpreter_directory(&target, version));
        tools::run(micromamba.arg(format!("python={version}")))?;
    }
    Ok(python_interpreter(&target, version))
}
