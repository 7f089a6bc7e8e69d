//! `cargo xtask cross`: compiles the programs for macOS and Windows on Linux.
//!
//! The Windows programs are linked, for the tests under Wine. Linking for macOS needs Apple's SDK, so that target is
//! only checked. Warnings are errors on both, because clippy does not see the code of other systems.

use std::process::Command;

use anyhow::{Result, ensure};
use devenv::artifacts::WINDOWS_TARGET;

use crate::{build, tools};

const MACOS_TARGET: &str = "aarch64-apple-darwin";
/// A C compiler with the macOS headers, for SQLite and ring.
const ZIG: &str = "ziglang==0.15.2";
/// These builds only have to work, and optimising them would double their time.
const RUSTFLAGS: &str = "-Copt-level=0 -Cdebuginfo=0 -Dwarnings";

/// Runs `cargo xtask cross`.
pub(crate) fn run() -> Result<()> {
    tools::step("macOS", check_macos)?;
    tools::step("Windows", build_windows)
}

/// Builds the programs that the tests run under Wine, and installs Wine.
pub(crate) fn build_windows() -> Result<()> {
    for (program, package) in [
        ("x86_64-w64-mingw32-gcc", "gcc-mingw-w64-x86-64-win32"),
        ("wine", "wine"),
    ] {
        ensure!(
            tools::is_installed(program) || tools::install(package)?,
            "the Windows build and its tests need {program}: install `{package}`"
        );
    }
    tools::run(&mut cargo("build", WINDOWS_TARGET, "-O0 -g0")?)
}

fn check_macos() -> Result<()> {
    let venv = tools::target_dir()?.join("zig");
    let zig = tools::ensure_python_program(&venv, "python-zig", &[ZIG], &tools::root())?;
    // The `cc` crate names the target as LLVM does, which Zig rejects, so it must not add its own flags.
    let mut cargo = cargo("check", MACOS_TARGET, "-target aarch64-macos -O0 -g0")?;
    cargo
        .env(
            format!("CC_{MACOS_TARGET}"),
            format!("{} cc", zig.display()),
        )
        .env(
            format!("AR_{MACOS_TARGET}"),
            format!("{} ar", zig.display()),
        )
        .env("CRATE_CC_NO_DEFAULTS", "1")
        .env("ZIG_GLOBAL_CACHE_DIR", venv.join("cache"));
    tools::run(&mut cargo)
}

fn cargo(command: &str, target: &str, c_flags: &str) -> Result<Command> {
    let mut rustup = Command::new("rustup");
    tools::run(rustup.args(["target", "add", target]))?;
    let mut cargo = tools::cargo([command, "--locked", "--target", target])?;
    let upper = target.to_uppercase().replace('-', "_");
    cargo
        .args(build::PROGRAMS.map(|name| format!("--package={name}")))
        .env(format!("CARGO_TARGET_{upper}_RUSTFLAGS"), RUSTFLAGS)
        .env(format!("CFLAGS_{target}"), c_flags);
    Ok(cargo)
}
