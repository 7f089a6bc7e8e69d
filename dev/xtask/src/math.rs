//! `cargo xtask math`: rebuilds the WebAssembly module that has the `Math` of checked jobs.
//!
//! The module is committed, so its results do not depend on the version of Rust that builds a server, and building the
//! pages needs no second target. `cargo xtask lint` checks that it is what its source builds.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Result, ensure};

use crate::tools;

/// Rust ships this target with musl's C library.
const TARGET: &str = "wasm32-wasip1";
const MODULE: &str = "worker-wasm/libm/libm.wasm";
/// The output of `rustc --version` for the compiler that built the module. Another one may emit other bytes.
const COMPILER: &str = "worker-wasm/libm/compiler.txt";

pub(crate) fn run() -> Result<()> {
    fs::copy(build()?, tools::root().join(MODULE))?;
    Ok(fs::write(tools::root().join(COMPILER), compiler()?)?)
}

/// Fails if the committed module is out of date.
pub(crate) fn check() -> Result<()> {
    let recorded = fs::read_to_string(tools::root().join(COMPILER))?;
    if recorded.trim() != compiler()?.trim() {
        let recorded = recorded.trim();
        println!("Skipped: only {recorded} can build {MODULE} again byte for byte.");
        return Ok(());
    }
    ensure!(
        fs::read(build()?)? == fs::read(tools::root().join(MODULE))?,
        "{MODULE} is not what its source builds: run `cargo xtask math`"
    );
    Ok(())
}

fn compiler() -> Result<String> {
    let output = Command::new("rustc").arg("--version").output()?;
    Ok(String::from_utf8(output.stdout)?)
}

/// Returns the path of the built module.
fn build() -> Result<PathBuf> {
    tools::run(Command::new("rustup").args(["target", "add", TARGET]))?;
    let mut cargo = tools::cargo([
        "rustc",
        "--locked",
        "--package=portable-math",
        "--crate-type=cdylib",
        "--profile=wasm",
        "--target",
        TARGET,
        "--",
        // Each executor allocates the stack, which is a megabyte by default.
        "-Clink-arg=-zstack-size=16384",
    ])?;
    tools::run(cargo.args(build_pages::WASM_FEATURES))?;
    let directory = tools::target_dir()?.join(TARGET).join("wasm");
    Ok(directory.join("portable_math.wasm"))
}
