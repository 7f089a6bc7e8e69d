//! The test runner, which is cargo-nextest if that is installed, and its report of the slowest tests.

use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use super::environment;
use crate::tools;

const SLOWEST_SHOWN: usize = 20;

/// Runs the tests with these exact names, in the cargo targets that `targets` select.
pub(super) fn run(targets: &[String], names: &[&str], variables: &[(&str, &str)]) -> Result<()> {
    let has_nextest = tools::is_installed("cargo-nextest");
    let mut command = match has_nextest {
        true => nextest()?,
        false => tools::cargo(["test"])?,
    };
    environment::isolate(&mut command);
    tools::cache_downloads(&mut command)?
        .envs(variables.iter().copied())
        .args(["--no-fail-fast", "--locked"])
        .args(targets)
        .args(["--", "--exact"])
        .args(names);
    let runner = command.spawn().context("cannot start cargo")?;
    let output = runner.wait_with_output()?;
    if has_nextest {
        println!("The slowest tests:");
        for (seconds, name) in slowest(&String::from_utf8(output.stdout)?) {
            println!("{seconds:8.1} s  {name}");
        }
    } else {
        println!("Install cargo-nextest to see the slowest tests, and to run the tests faster.");
    }
    ensure!(output.status.success(), "tests failed");
    Ok(())
}

/// nextest writes its progress to standard error, and here also an event for each test to standard output.
fn nextest() -> Result<Command> {
    let mut command = tools::cargo(["nextest", "run", "--message-format=libtest-json"])?;
    command
        .arg("--message-format-version=0.1")
        .env("NEXTEST_EXPERIMENTAL_LIBTEST_JSON", "1")
        .stdout(Stdio::piped());
    Ok(command)
}

/// Returns the seconds and the names of the slowest tests among nextest's `events`, the slowest first.
fn slowest(events: &str) -> Vec<(f64, String)> {
    let time = |line: &str| {
        let event: Value = serde_json::from_str(line).ok()?;
        let name = event["name"].as_str()?.replacen('$', " ", 1);
        Some((event["exec_time"].as_f64()?, name))
    };
    let mut times: Vec<_> = events.lines().filter_map(time).collect();
    times.sort_by(|one, other| other.0.total_cmp(&one.0));
    times.truncate(SLOWEST_SHOWN);
    times
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slowest_tests_include_failures_and_no_suites() {
        let events = r#"{"type":"test","event":"started","name":"e2e::e2e$pi::runs"}
            {"type":"test","event":"ok","name":"e2e::e2e$pi::runs","exec_time":2.5}
            {"type":"test","event":"failed","name":"store::store$opens","exec_time":7.0}
            {"type":"suite","event":"failed","passed":1,"failed":1,"exec_time":9.5}"#;
        assert_eq!(
            slowest(events),
            [
                (7.0, "store::store opens".into()),
                (2.5, "e2e::e2e pi::runs".into())
            ]
        );
    }
}
