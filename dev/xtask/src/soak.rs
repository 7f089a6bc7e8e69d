//! `cargo xtask soak`: many more model schedules and server crashes than a normal test run has time for.

use anyhow::Result;

use crate::{build, clients, tools};

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Number of schedules of the joint scheduler and session test. For every option, 0 skips that part.
    #[arg(long, default_value_t = 10_000)]
    schedules: u64,
    /// Number of schedules of the scheduler model test.
    #[arg(long, default_value_t = 100_000)]
    model_schedules: u64,
    /// Number of times to kill a real server with real tabs.
    #[arg(long, default_value_t = 200)]
    kills: u64,
    /// Duration of the browser endurance test, in minutes.
    #[arg(long, default_value_t = 30)]
    minutes: u64,
    /// Duration of the Python client's fault test, in minutes. `FAULT_SEED` selects other faults.
    #[arg(long, default_value_t = 15)]
    fault_minutes: u64,
}

/// Runs the models in release mode, and the end-to-end tests with the usual test build.
pub(crate) fn run(args: &Args) -> Result<()> {
    soak("joined schedules", args.schedules, |schedules| {
        test(&["--test=joined"], "JOINED_SCHEDULES", schedules)
    })?;
    soak("model schedules", args.model_schedules, |schedules| {
        let model = ["--lib", "model::random_schedules_keep_invariants"];
        test(&model, "MODEL_SCHEDULES", schedules)
    })?;
    soak("server crashes", args.kills, |kills| {
        end_to_end("crash::", "CRASH_KILLS", kills)
    })?;
    soak("tab endurance", args.minutes, |minutes| {
        end_to_end("endurance::", "ENDURANCE_SEC", minutes * 60)
    })?;
    soak("Python calls under faults", args.fault_minutes, |minutes| {
        clients::ensure()?;
        end_to_end("calls_survive_faults", "FAULT_MINUTES", minutes)
    })
}

/// Runs a step unless its amount is 0.
fn soak(name: &str, amount: u64, step: impl FnOnce(u64) -> Result<()>) -> Result<()> {
    if amount == 0 {
        return Ok(());
    }
    tools::step(name, || step(amount))
}

fn test(which: &[&str], setting: &str, schedules: u64) -> Result<()> {
    let mut command = tools::cargo(["test", "--release", "--locked", "--package=scheduler"])?;
    command.args(which).args(["--", "--nocapture"]);
    tools::run(command.env(setting, schedules.to_string()))
}

fn end_to_end(tests: &str, setting: &str, amount: u64) -> Result<()> {
    build::for_tests()?;
    let mut command = tools::cargo(["test", "--locked", "--workspace", "--test=e2e"])?;
    command.args([tests, "--", "--nocapture"]);
    tools::run(command.env(setting, amount.to_string()))
}
