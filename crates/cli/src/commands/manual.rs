//! `cluster manual`: installs man pages and shell completions.

use std::path::PathBuf;

use crate::terminal::failure::Failure;
use crate::terminal::output;

#[derive(Debug, clap::Args)]
pub(crate) struct ManualArgs {
    /// Data directory to install into: ~/.local/share, or /usr/local/share for all users
    directory: PathBuf,
}

pub(super) fn run(args: &ManualArgs, cli: clap::Command) -> Result<(), Failure> {
    let summary = manpages::write(cli, &args.directory);
    output::out(&summary.map_err(|error| Failure::message(error.to_string()))?);
    Ok(())
}
