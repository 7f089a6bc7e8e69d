//! `cargo xtask math`: rebuilds the WebAssembly module that has the `Math` of checked jobs.
//!
//! The module is committed, so its results do not depend on the version of Rust that builds a server, and building the
//! pages needs no second target.

use std::fs;
use std::process::Command;

use anyhow::Result;

use crate::tools;

/// Rust ships this target with musl's C library.
const TARGET: &str = "wasm32-wasip1";
const MODULE: &str = "worker-wasm/libm/libm.wasm";

pub(crate) fn run() -> Result<()> {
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
    tools::run(&mut cargo)?;
    let directory = tools::target_dir()?.join(TARGET).join("wasm");
    fs::copy(
        directory.join("portable_math.wasm"),
        tools::root().join(MODULE),
    )?;
    Ok(())
}
