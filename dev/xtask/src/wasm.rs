//! `cargo xtask wasm`: builds the pages for development into `dist/`.
//!
//! A development build of the server reads them from there, and any other build does with `--assets-dir
//! dist`. Release binaries embed their own; see `server/build.rs`.

use anyhow::Result;
use build_pages::{BUILDER, BuildRequest, Mode};
use devenv::artifacts::{executable, wasm_check_directory};

use crate::tools;

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Optimise for build time instead of size, and skip the page size check.
    #[arg(long)]
    dev: bool,
}

pub(crate) fn run(args: &Args) -> Result<()> {
    build(match args.dev {
        true => Mode::Quick,
        false => Mode::WithinBudget,
    })
}

/// Builds `dist/`, unless it is up to date.
pub(crate) fn build(mode: Mode) -> Result<()> {
    build_beside(mode, || Ok(()))
}

/// Builds `dist/` while another build runs. Each has long steps that use only one core.
pub(crate) fn build_beside<T>(mode: Mode, other: impl FnOnce() -> Result<T>) -> Result<T> {
    tools::ensure_wasm_target()?;
    tools::run(&mut tools::cargo_build(&[BUILDER])?)?;
    let (root, target) = (tools::root(), tools::target_dir()?);
    let builder = executable(&target.join("debug"), BUILDER);
    let request = BuildRequest {
        root: &root,
        target: &target.join(build_pages::TARGET),
        dist: &root.join("dist"),
        mode,
    };
    tools::beside(|| Ok(build_pages::build_with(&builder, &request)?), other)
}

/// Builds the programs of `shared/wasm-check`. They enable features of `shared` that the pages must not contain, so
/// they have a build of their own.
pub(crate) fn build_check() -> Result<()> {
    let mut cargo = tools::cargo(["build", "--locked", "--package=wasm-check"])?;
    cargo
        .args(["--profile=wasm", "--target", tools::WASM_TARGET])
        .arg("--target-dir")
        .arg(wasm_check_directory(&tools::target_dir()?));
    tools::run(&mut cargo)
}
