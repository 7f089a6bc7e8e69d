//! Provides the Python versions that the tests need. Debian ships only one, so the others are installed from
//! conda-forge into Cargo's target directory.

use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use devenv::artifacts::{python_interpreter, python_interpreter_directory, venv_program};

use crate::tools;

/// Returns the interpreter of this version, which is on the `PATH` or else fetched with micromamba.
pub(crate) fn ensure(version: &str) -> Result<PathBuf> {
    let python = python_interpreter(&tools::target_dir()?, version);
    match tools::is_installed(&python) {
        true => Ok(python),
        false => fetch(version).with_context(|| format!("python{version} is not on the PATH")),
    }
}

/// Returns conda-forge's build of this version, which is optimised. [`ensure`] prefers it from then on.
pub(crate) fn fetch(version: &str) -> Result<PathBuf> {
    let directory = python_interpreter_directory(&tools::target_dir()?, version);
    let python = venv_program(&directory, &format!("python{version}"));
    if !python.exists() {
        ensure!(
            tools::is_installed("micromamba"),
            "install micromamba, which fetches python{version}"
        );
        tools::create_conda_environment(&directory, &format!("python={version}"))?;
    }
    Ok(python)
}
