//! `cargo xtask contract`: runs the HTTP contract table against real servers. `--mutate` proves that it
//! detects any dropped or changed field.

use anyhow::Result;

use crate::{build, tools};

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Also mutate each field of the recorded responses, and fail if a mutation goes undetected.
    #[arg(long)]
    mutate: bool,
}

/// Builds the binaries and runs the contract test.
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
