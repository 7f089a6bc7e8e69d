//! `cargo xtask lint`: formatting, repository rules, linters, type checkers and dependency checks.

use anyhow::Result;

use crate::{clients, deny, editor, math, tidy, tools};

/// Crates that are also compiled for browsers.
const PAGE_CRATES: [&str; 3] = [
    "--package=worker-wasm",
    "--package=client-wasm",
    "--package=unpacker",
];

pub(crate) fn run() -> Result<()> {
    tools::ensure_wasm_target()?;
    // These use one CPU core each, and so does clippy for much of its time.
    let others = || {
        tools::step("script linters", clients::lint)?;
        tools::step("dependencies", deny::check_with_snapshot)?;
        tools::step("portable Math", math::check)?;
        tools::step("dashboard editor", editor::check)
    };
    tools::beside(others, || {
        quick()?;
        tools::step("clippy for wasm32", || {
            // Use the target directory in which the web pages are built, because their procedural macros are already
            // compiled there.
            let pages = tools::target_dir()?.join(build_pages::TARGET);
            let directory = format!("--target-dir={}", pages.display());
            clippy(&[["--target", tools::WASM_TARGET, &directory], PAGE_CRATES].concat())
        })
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
