//! The build of the crate `python-compiler`, which translates Python's bytecode on devices.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use build_pages::WASM_TARGET;
use wasm_editor::module::Module;

use super::symbols;
use crate::compile::cargo;
use crate::tools::run;

/// Development builds use it too, so that their tests and timings are those of a release.
const PROFILE: &str = "wasm";

/// Writes `translator.wasm` for `pyodide` into `directory`.
pub(super) fn build(root: &Path, pyodide: &Module<'_>, directory: &Path) -> Result<()> {
    let target = std::path::absolute(directory.join("translator"))?;
    let mut cargo = cargo(root, &target, PROFILE);
    run(cargo
        .arg("--package=python-compiler")
        .envs(symbols(pyodide)))
    .context("python-compiler cannot be compiled")?;
    let built = target.join(WASM_TARGET).join(PROFILE);
    fs::copy(
        built.join("python_compiler.wasm"),
        directory.join("translator.wasm"),
    )?;
    Ok(())
}
