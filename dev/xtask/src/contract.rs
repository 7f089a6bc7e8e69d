//! `cargo xtask contract`: runs the HTTP contract table against real servers. `--mutate` proves that it
//! detects any dropped or changed field.

use anyhow::Result;

use crate::{build, tools};

/// What `cargo xtask contract` takes.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Also change one field at a time in the recorded answers; a change that nobody notices fails.
    #[arg(long)]
    mutate: bool,
}

/// Builds what the table is put to, and puts it.
pub(crate) fn run(args: &Args) -> Result<()> {
    build::for_tests()?;
    let test = [
        "test",
        "--locked",
        "--workspace",
        "--test=contract",
        "--",
        "--nocapture",
    ];
    let mut command = tools::cargo(test)?;
    if args.mutate {
        command.arg("--include-ignored");
    }
    tools::run(&mut command)
}
