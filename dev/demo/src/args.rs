//! Arguments of `cargo xtask demo`. xtask includes this file too, to handle `--help` and usage errors before
//! it builds.

use std::path::PathBuf;

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Listen on this port; by default on 8080, or another that is free.
    #[arg(long)]
    pub(crate) port: Option<u16>,
    /// Keep keys and jobs here; by default in target/demo-data.
    #[arg(long)]
    pub(crate) data_dir: Option<PathBuf>,
    /// End when pi is known instead of staying up.
    #[arg(long)]
    pub(crate) once: bool,
}
