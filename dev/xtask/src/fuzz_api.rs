//! `cargo xtask fuzz-api`: tests the server against its OpenAPI description with Schemathesis.

use anyhow::Result;

use crate::{build, tools};

const SCHEMATHESIS: &str = "schemathesis==4.32.5";

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Maximum generated requests per route in each phase.
    #[arg(long, default_value_t = 500)]
    examples: u32,
}

/// Installs Schemathesis if it is missing, and runs it against a test server.
pub(crate) fn run(args: &Args) -> Result<()> {
    let environment = tools::target_dir()?.join("schemathesis");
    let wanted = [SCHEMATHESIS];
    let program =
        tools::ensure_python_program(&environment, "schemathesis", &wanted, &tools::root())?;
    build::for_tests()?;
    let mut test = tools::cargo(["test", "--locked", "--workspace", "--test=e2e"])?;
    test.args(["described::", "--", "--ignored", "--nocapture"]);
    test.env("SCHEMATHESIS", program);
    tools::run(test.env("FUZZ_EXAMPLES", args.examples.to_string()))
}
