//! `cargo xtask wasm`: builds the pages for development into `dist/`.
//!
//! A development build of the server reads them from there, and any other build does with `--assets-dir
//! dist`. Release binaries embed their own; see `server/build.rs`.

use anyhow::Result;
use build_pages::{BuildRequest, Mode};

use crate::tools;

/// Arguments of `cargo xtask wasm`.
#[derive(Debug, Default, clap::Args)]
pub(crate) struct Args {
    /// Optimise for build time instead of size, and skip the page size check.
    #[arg(long)]
    dev: bool,
}

/// Builds `dist/`, unless it is already what would come out.
pub(crate) fn run(args: &Args) -> Result<()> {
    tools::ensure_wasm_target()?;
    let root = tools::root();
    build_pages::build(&BuildRequest {
        root: &root,
        target: &tools::target_dir()?.join(build_pages::TARGET),
        dist: &root.join("dist"),
        demand: if args.dev {
            Mode::Quick
        } else {
            Mode::WithinBudget
        },
    })?;
    Ok(())
}
