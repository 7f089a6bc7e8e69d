//! `cargo xtask soak`: many more model schedules and server crashes than a normal test run has time for.

use anyhow::Result;

use crate::{build, tools};

/// Arguments of `cargo xtask soak`.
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
}

/// Runs schedules in release, and the real thing as the tests do.
pub(crate) fn run(args: &Args) -> Result<()> {
    soak("joined schedules", args.schedules, |schedules| {
        test(&["--test=joined"], "JOINED_SCHEDULES", schedules)
    })?;
    soak("model schedules", args.model_schedules, |schedules| {
        let model = ["--lib", "model::random_schedules_keep_invariants"];
        test(&model, "MODEL_SCHEDULES", schedules)
    })?;
    soak("server crashes", args.kills, |kills| {
        real_thing("crash::", "CRASH_KILLS", kills)
    })?;
    soak("tab endurance", args.minutes, |minutes| {
        real_thing("endurance::", "ENDURANCE_SEC", minutes * 60)
    })
}

/// Runs a step unless nothing was asked of it.
fn soak(name: &str, much: u64, step: impl FnOnce(u64) -> Result<()>) -> Result<()> {
    if much == 0 {
        return Ok(());
    }
    tools::step(name, || step(much))
}

fn test(which: &[&str], setting: &str, schedules: u64) -> Result<()> {
    let mut command = tools::cargo(["test", "--release", "--locked", "--package=scheduler"])?;
    command.args(which).args(["--", "--nocapture"]);
    tools::run(command.env(setting, schedules.to_string()))
}

fn real_thing(tests: &str, setting: &str, much: u64) -> Result<()> {
    build::for_tests()?;
    let mut command = tools::cargo(["test", "--locked", "--workspace", "--test=e2e"])?;
    command.args([tests, "--", "--nocapture"]);
    tools::run(command.env(setting, much.to_string()))
}
