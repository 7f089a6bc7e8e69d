//! Provides the Python versions that the tests need. Debian ships only one, so the others are installed from
//! conda-forge into Cargo's target directory.

use std::path::PathBuf;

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
        tools::create_conda_environment(
            &python_interpreter_directory(&target, version),
            &format!("python={version}"),
        )?;
    }
    Ok(python_interpreter(&target, version))
}
