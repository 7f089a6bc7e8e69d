//! `cargo xtask trunk`: checks that the page development configuration (`Trunk.toml`) still builds.
//!
//! It is not part of `cargo xtask test`, because Trunk takes 15 minutes to install.

use std::process::Command;

use anyhow::{Result, ensure};

use crate::tools;

/// Builds the client page with Trunk, which must be installed.
pub(crate) fn run() -> Result<()> {
    tools::ensure_wasm_target()?;
    ensure!(
        tools::is_installed("trunk"),
        "Trunk is not installed; `cargo install --locked trunk --version 0.21.14`"
    );
    tools::run(
        Command::new("trunk")
            .arg("build")
            .current_dir(tools::root()),
    )
}
