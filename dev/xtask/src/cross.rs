//! `cargo xtask cross`: checks on Linux that the programs compile for macOS and Windows.
//!
//! Warnings are errors, because clippy does not see the code of other systems. The programs for Windows and for Linux
//! on ARM are also linked, for the tests under Wine and QEMU. Linking for macOS would need Apple's SDK.

use std::process::Command;

use anyhow::{Result, ensure};
use devenv::artifacts::{ARM_EMULATOR, ARM_TARGET, WINDOWS_TARGET};

use crate::{build, tools};

/// The checked targets, as Rust and as Zig name them.
const TARGETS: [(&str, &str); 2] = [
    ("aarch64-apple-darwin", "aarch64-macos"),
    (WINDOWS_TARGET, "x86_64-windows-gnu"),
];
/// A C compiler with the headers of both systems, for SQLite and ring.
const ZIG: &str = "ziglang==0.17.1";
/// These builds only have to work, and optimising them would double their time.
const RUSTFLAGS: &str = "-Copt-level=0 -Cdebuginfo=0 -Dwarnings";
const CFLAGS: &str = "-O0 -g0";

pub(crate) fn check() -> Result<()> {
    let venv = tools::target_dir()?.join("zig");
    let zig = tools::ensure_python_program(&venv, "python-zig", &[ZIG], &tools::root())?;
    let mut cargo = cargo("check", &TARGETS.map(|(target, _)| target))?;
    for (target, zig_target) in TARGETS {
        cargo
            .env(format!("CC_{target}"), format!("{} cc", zig.display()))
            .env(format!("AR_{target}"), format!("{} ar", zig.display()))
            .env(
                format!("CFLAGS_{target}"),
                format!("-target {zig_target} {CFLAGS}"),
            );
    }
    // Cargo locks a target directory while it builds, which would hold up the tests beside this check.
    cargo.env("CARGO_TARGET_DIR", tools::target_dir()?.join("cross"));
    // The `cc` crate names targets as LLVM does, which Zig rejects, so it must not add its own flags.
    cargo
        .env("CRATE_CC_NO_DEFAULTS", "1")
        .env("ZIG_GLOBAL_CACHE_DIR", venv.join("cache"));
    tools::step("macOS and Windows", || tools::run(&mut cargo))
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
    let mut cargo = cargo("build", &[WINDOWS_TARGET])?;
    tools::run(cargo.env(format!("CFLAGS_{WINDOWS_TARGET}"), CFLAGS))
}

/// Builds the programs for 64-bit ARM Linux, and installs the emulator that runs them.
pub(crate) fn build_arm() -> Result<()> {
    const COMPILER: &str = "aarch64-linux-gnu-gcc";
    // Unlike the compiler's own package, this one includes the C library.
    for (program, package) in [
        (COMPILER, "crossbuild-essential-arm64"),
        (ARM_EMULATOR, "qemu-user"),
    ] {
        ensure!(
            tools::is_installed(program) || tools::install(package)?,
            "the ARM build and its test need {program}: install `{package}`"
        );
    }
    let mut cargo = cargo("build", &[ARM_TARGET])?;
    cargo
        .env(target_setting(ARM_TARGET, "LINKER"), COMPILER)
        .env(format!("CFLAGS_{ARM_TARGET}"), CFLAGS);
    tools::run(&mut cargo)
}

fn cargo(command: &str, targets: &[&str]) -> Result<Command> {
    tools::run(Command::new("rustup").args(["target", "add"]).args(targets))?;
    let mut cargo = tools::cargo([command, "--locked"])?;
    cargo.args(build::PROGRAMS.map(|name| format!("--package={name}")));
    for target in targets {
        cargo
            .args(["--target", target])
            .env(target_setting(target, "RUSTFLAGS"), RUSTFLAGS);
    }
    Ok(cargo)
}

/// Returns the name of the environment variable with cargo's `setting` for one target.
fn target_setting(target: &str, setting: &str) -> String {
    let target = target.to_uppercase().replace('-', "_");
    format!("CARGO_TARGET_{target}_{setting}")
}
