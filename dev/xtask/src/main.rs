//! `cargo xtask <command>`: the repository's development tasks.
//!
//! This file lists the commands. Each has its own module, and shared helpers are in `tools`.

#![expect(clippy::print_stdout, reason = "a tool for people at a terminal")]

mod axe;
mod bench;
mod build;
mod clean_debian;
mod clients;
mod contract;
mod cross;
mod debian_browsers;
mod demo;
mod deny;
mod deploy_matrix;
mod editor;
mod fuzz;
mod fuzz_api;
mod interpreters;
mod lint;
mod math;
mod newer_caddy;
mod oldest_browsers;
mod package;
mod phases;
mod profile;
mod python_wheels;
mod reproduce;
mod soak;
mod source;
mod test;
mod tidy;
mod tools;
mod vectors;
mod wasm;
mod webkit;
mod windows_python;

use anyhow::Result;
use clap::{Parser, Subcommand};

/// Development tasks for this repository.
#[derive(Debug, Parser)]
#[command(bin_name = "cargo xtask")]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Build the pages (WASM, scripts, styles) into dist/.
    Wasm(wasm::Args),
    /// Build the pages, then target/release/cluster-server and target/release/cluster.
    Build,
    /// Build the release packages for this platform: an archive, Python wheels, an npm tarball, and on Linux a
    /// Debian package and a container build context.
    Package(package::Args),
    /// Run the demo: a local cluster that computes pi.
    Demo(demo::Args),
    /// Check that the programs compile for macOS and Windows.
    Cross,
    /// The quick loop after an edit: formatting, clippy, unit and server tests, Chromium smoke tests.
    Check,
    /// Run formatting, linters, type checkers and dependency checks.
    Lint,
    /// Test every main path once, or another tier of tests.
    Test(test::Args),
    /// Run tests of the Python client that need no browser, without building the programs.
    Pytest(clients::PytestArgs),
    /// Run the benchmarks in release mode, against baselines from the same run.
    Bench(bench::Args),
    /// Run only the browser benchmarks: throughput, efficiency, verification and page responsiveness.
    BenchBrowser,
    /// Run the HTTP contract test against real servers.
    Contract(contract::Args),
    /// Run many more random schedules than `test` does.
    Soak(soak::Args),
    /// Fuzz each parser of untrusted input with ten million inputs.
    Fuzz(fuzz::Args),
    /// Fuzz the HTTP API and check each response against the OpenAPI description.
    FuzzApi(fuzz_api::Args),
    /// Run the sandbox attack and job tests in WebKitGTK, installing what they need.
    Webkit,
    /// Test deployment on many kinds of machines, making each step fail once.
    DeployMatrix,
    /// Regenerate the golden vectors of the envelope.
    Vectors(vectors::Args),
    /// Rebuild the dashboard's editor bundle after a change in client-wasm/editor/.
    Editor(editor::Args),
    /// Rebuild the `Math` of checked jobs after a change in worker-wasm/libm/.
    Math,
    /// Train the profile of Python's scientific libraries again, after a change of their wheels.
    Profile,
    /// Check repository rules: pure crates, import cycles, module headers, and links, names and routes in the
    /// docs.
    Tidy,
    /// Check dependencies against deny.toml and the latest security advisories. Needs github.com.
    Deny(deny::Args),
    /// Build the binaries twice, in different directories, and compare them byte for byte.
    Reproduce,
}

fn main() -> Result<()> {
    match Cli::parse().command {
        Command::Wasm(args) => wasm::run(&args),
        Command::Build => build::run(),
        Command::Package(args) => package::run(&args),
        Command::Demo(args) => demo::run(&args),
        Command::Cross => cross::check(),
        Command::Lint => lint::run(),
        Command::Check => test::check(),
        Command::Test(args) => test::run(&args),
        Command::Pytest(args) => clients::pytest(&args),
        Command::Bench(args) => bench::run(&args),
        Command::BenchBrowser => bench::run(&bench::Args::browser()),
        Command::Contract(args) => contract::run(&args),
        Command::Soak(args) => soak::run(&args),
        Command::Fuzz(args) => fuzz::run(&args),
        Command::FuzzApi(args) => fuzz_api::run(&args),
        Command::Webkit => webkit::run(),
        Command::DeployMatrix => deploy_matrix::run(),
        Command::Vectors(args) => vectors::run(&args),
        Command::Editor(args) => editor::run(&args),
        Command::Math => math::run(),
        Command::Profile => profile::run(),
        Command::Tidy => tidy::run(),
        Command::Deny(args) => deny::run(&args),
        Command::Reproduce => reproduce::run(),
    }
}
