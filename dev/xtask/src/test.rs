//! `cargo xtask test` and `cargo xtask check`: formatting, lints and tests, cheapest first.
//!
//! The test runner comes last, so that its summary ends the output.

mod prerequisites;
mod selection;

use std::process::Command;

use anyhow::{Result, ensure};

use crate::{build, clients, cross, deny, editor, old_clients, tidy, tools, wasm};
use selection::Target;

/// Arguments of `cargo xtask test`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Build and run only the tests whose names contain this text, without formatting and lints.
    filter: Option<String>,
}

/// Crates that are also compiled for browsers.
const PAGE_CRATES: [&str; 2] = ["--package=worker-wasm", "--package=client-wasm"];

/// The integration tests of `check`. Its profile in `.config/nextest.toml` picks among their tests.
const QUICK_TARGETS: [&str; 3] = ["--test=server", "--test=joined", "--test=e2e"];

/// Short runs of the randomised tests. The joined model needs this many to see every kind of failure.
const QUICK_SIZES: [(&str, &str); 2] = [("MODEL_SCHEDULES", "100"), ("JOINED_SCHEDULES", "200")];

/// Tests that mount a disk or create a machine. Other users than root get them reported as skipped.
const NEED_ROOT: [&str; 11] = [
    "a_folder_that_cannot_be_written_keeps_it_from_starting",
    "a_full_disk_stops_acknowledgements",
    "location_with_dead_upstream_can_be_rolled_back",
    "an_operator_installs_",
    "doctor::fronts::",
    "low_disk::",
    "nodes::upgrade::",
    "_proxies_base_path_without_disturbing_the_site",
    "base_path_of_another_installation_is_rejected",
    "what_compose_starts_",
    "failed_nginx_config_check_rolls_back",
];

/// Runs `cargo xtask test`.
pub(crate) fn run(args: &Args) -> Result<()> {
    args.filter.as_deref().map_or_else(everything, matching)
}

/// Runs `cargo xtask check`.
pub(crate) fn check() -> Result<()> {
    ensure!(
        has_nextest(),
        "`check` needs cargo-nextest: cargo install --locked cargo-nextest"
    );
    tools::step("prerequisites", prerequisites::for_check)?;
    tools::step("formatting", formatting)?;
    tools::step("tidy", tidy::run)?;
    tools::step("lints", native_lints)?;
    tools::step("pages", || wasm::run(&wasm::Args::default()))?;
    let mut command = tools::cargo(["nextest", "run", "--profile=check", "--locked"])?;
    command
        .args(["--workspace", "--lib", "--bins"])
        .args(QUICK_TARGETS);
    tools::run(skip_what_cannot_run(&mut command).envs(QUICK_SIZES))
}

fn everything() -> Result<()> {
    tools::step("prerequisites", prerequisites::for_everything)?;
    tools::step("formatting", formatting)?;
    tools::step("tidy", tidy::run)?;
    tools::step("dependencies", deny::check_with_kept)?;
    tools::step("lints of the clients", clients::lint)?;
    tools::step("dashboard editor", editor::check)?;
    tools::step("lints", native_lints)?;
    tools::step("lints for wasm32", wasm_lints)?;
    build::for_tests()?;
    cross::run()?;
    println!("== tests");
    tools::run(&mut runner(&["--workspace".into()], None)?)
}

fn matching(filter: &str) -> Result<()> {
    let targets = selection::containing(filter)?;
    ensure!(!targets.is_empty(), "no test has {filter:?} in its name");
    let is_in = |packages: &[&str]| targets.iter().any(|it| packages.contains(&&*it.package));
    if is_in(&["e2e", "benchmarks", "installer", "xtask"]) {
        prerequisites::for_everything()?;
    } else if is_in(&["cluster-server", "store", "fuzz"]) {
        prerequisites::for_server()?;
    }
    if is_in(&["e2e", "benchmarks", "cluster-server"]) {
        wasm::run(&wasm::Args::default())?;
    }
    if filter.contains("wine") || filter.contains("windows::") {
        cross::build_windows()?;
    }
    let arguments = selection::cargo_arguments(&targets);
    if targets.iter().any(Target::drives_binaries) {
        let mut build = tools::cargo(["build", "--locked", "--bins"])?;
        tools::run(build.args(&arguments))?;
    }
    tools::run(&mut runner(&arguments, Some(filter))?)
}

fn formatting() -> Result<()> {
    tools::run(&mut tools::cargo(["fmt", "--all", "--check"])?)
}

fn native_lints() -> Result<()> {
    clippy(&["--workspace", "--all-targets"])
}

fn wasm_lints() -> Result<()> {
    clippy(&[["--target", tools::WASM_TARGET], PAGE_CRATES].concat())
}

fn clippy(selection: &[&str]) -> Result<()> {
    let mut command = tools::cargo(["clippy", "--locked"])?;
    tools::run(command.args(selection).args(["--", "--deny=warnings"]))
}

fn has_nextest() -> bool {
    tools::is_installed("cargo-nextest")
}

/// The command that runs the tests of the selected cargo targets.
fn runner(selection: &[String], filter: Option<&str>) -> Result<Command> {
    let runner: &[&str] = if has_nextest() {
        &["nextest", "run"]
    } else {
        &["test"]
    };
    let mut command = tools::cargo(runner)?;
    command.args(["--no-fail-fast", "--locked"]);
    skip_what_cannot_run(command.args(selection).args(filter));
    Ok(command)
}

fn skip_what_cannot_run(command: &mut Command) -> &mut Command {
    command.arg("--");
    if !old_clients::are_available() {
        println!("skipping the compatibility tests, which need the history: git fetch --unshallow");
        command.args(["--skip", old_clients::TESTS]);
    }
    if !devenv::is_root() {
        println!("skipping the tests that mount disks or create machines, which need root");
        let skipped = NEED_ROOT.map(|name| ["--skip", name]);
        command.args(skipped.concat());
    }
    command
}
