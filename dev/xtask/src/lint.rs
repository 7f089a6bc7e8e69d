//! `cargo xtask lint`: formatting, repository rules, linters, type checkers and dependency checks, cheapest first.

use anyhow::Result;

use crate::{clients, deny, editor, tidy, tools};

/// Crates that are also compiled for browsers.
const PAGE_CRATES: [&str; 2] = ["--package=worker-wasm", "--package=client-wasm"];

pub(crate) fn run() -> Result<()> {
    tools::ensure_wasm_target()?;
    tools::step("script linters", clients::lint)?;
    tools::step("dependencies", deny::check_with_snapshot)?;
    tools::step("dashboard editor", editor::check)?;
    quick()?;
    tools::step("clippy for wasm32", || {
        clippy(&[["--target", tools::WASM_TARGET], PAGE_CRATES].concat())
    })
}

/// Runs the lints of `cargo xtask check`.
pub(crate) fn quick() -> Result<()> {
    tools::step("formatting", || {
        tools::run(&mut tools::cargo(["fmt", "--all", "--check"])?)
    })?;
    tools::step("tidy", tidy::run)?;
    tools::step("clippy", || clippy(&["--workspace", "--all-targets"]))
}

fn clippy(selection: &[&str]) -> Result<()> {
    let mut command = tools::cargo(["clippy", "--locked"])?;
    tools::run(command.args(selection).args(["--", "--deny=warnings"]))
}
