//! Arguments of `cargo xtask demo`. xtask includes this file too, to handle `--help` and usage errors before
//! it builds.

use std::path::PathBuf;

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Port to listen on (default: 8080, or any free port).
    #[arg(long)]
    pub(crate) port: Option<u16>,
    /// Directory for keys and jobs (default: target/demo-data).
    #[arg(long)]
    pub(crate) data_dir: Option<PathBuf>,
    /// Exit after computing pi instead of staying up.
    #[arg(long)]
    pub(crate) once: bool,
}
