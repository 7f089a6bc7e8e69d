//! `cargo xtask profile`: trains the profile of Python's scientific libraries again.
//!
//! The profile is committed, because training needs the wheels and a build must not.

use std::process::Command;

use anyhow::Result;
use build_pages::Mode;
use devenv::artifacts::executable;

use crate::{clients, python_wheels, tools, wasm};

const PROGRAM: &str = "library-profile";

pub(crate) fn run() -> Result<()> {
    let wheels = || clients::ensure().and_then(|()| python_wheels::ensure());
    tools::beside(wheels, || wasm::build(Mode::Quick))?;
    run_program("train")
}

/// Edits the wheels for the tests that run without a server.
pub(crate) fn serve_wheels() -> Result<()> {
    run_program("serve")
}

fn run_program(command: &str) -> Result<()> {
    tools::run(&mut tools::cargo_build(&[PROGRAM])?)?;
    let target = tools::target_dir()?;
    let mut program = Command::new(executable(&target.join("debug"), PROGRAM));
    program.env("CARGO_MANIFEST_DIR", tools::root());
    tools::run(program.env("CARGO_TARGET_DIR", target).arg(command))
}
