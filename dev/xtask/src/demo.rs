//! `cargo xtask demo`: builds everything and runs `dev/demo`.

use std::os::unix::process::CommandExt;
use std::process::Command;

use anyhow::{Context, Result};
use devenv::BrowserKind;

use crate::{build, tools};

#[path = "../../demo/src/args.rs"]
mod args;

pub(crate) use args::Args;

/// Builds everything and runs the demo, forwarding the arguments verbatim.
pub(crate) fn run() -> Result<()> {
    tools::ensure_wasm_target()?;
    tools::ensure_browser(BrowserKind::Chromium)?;
    build::run()?;
    let demo = ["build", "--locked", "--package=demo"];
    tools::step("demo", || tools::run(&mut tools::cargo(demo)?))?;
    let mut demo = Command::new(tools::target_dir()?.join("debug/demo"));
    // It takes our place, so that signals reach it and whoever waits for us waits for it.
    Err(demo.args(std::env::args_os().skip(2)).exec()).context("cannot start the demo")
}
