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
mod demo;
mod deny;
mod deploy_matrix;
mod editor;
mod fuzz;
mod fuzz_api;
mod newer_caddy;
mod package;
mod reproduce;
mod soak;
mod source;
mod test;
mod tidy;
mod tools;
mod trunk;
mod vectors;
mod wasm;
mod webkit;

use anyhow::Result;
use clap::{Parser, Subcommand};

/// The chores of this repository.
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
    /// Pack what a release offers for machines like this one: an archive, a Debian package, an image's context.
    Package(package::Args),
    /// Show the system at work: a server, two browser workers, and pi.
    Demo(demo::Args),
    /// The five-minute tier: formatting, lints, unit and server tests, short model runs, Chromium smoke tests.
    Check,
    /// Formatting, lints and every test. Installs what they need.
    Test(test::Args),
    /// Measure the server against baselines of the same run, in release.
    Bench(bench::Args),
    /// The same for real tabs alone: rates, efficiency, verification, what a volunteer feels.
    BenchBrowser,
    /// Put the table of the HTTP contract to real servers, and its checks to changed answers.
    Contract(contract::Args),
    /// Run many more random schedules than `test` does.
    Soak(soak::Args),
    /// Put ten million made-up inputs to each parser of strangers' bytes.
    Fuzz(fuzz::Args),
    /// Send the HTTP API what a fuzzer makes up, and hold each answer against the description.
    FuzzApi(fuzz_api::Args),
    /// Attack the sandbox in WebKitGTK, and see jobs through there. Installs what that needs.
    Webkit,
    /// Put the server on many kinds of machines, and let every step of that fail once.
    DeployMatrix,
    /// Make the golden vectors of the envelope anew.
    Vectors(vectors::Args),
    /// Bundle the editor of the client page anew, after a change in client-wasm/editor/.
    Editor(editor::Args),
    /// Check the rules that the compiler cannot: pure rooms, links, names in the documents.
    Tidy,
    /// Check every dependency against the rules in deny.toml, and for faults that became known. Needs github.com.
    Deny(deny::Args),
    /// Build the programs twice, in two folders, and compare them byte for byte.
    Reproduce,
    /// Check that Trunk.toml, for page development, still builds; Trunk must be installed.
    Trunk,
}

fn main() -> Result<()> {
    match Cli::parse().command {
        Command::Wasm(args) => wasm::run(&args),
        Command::Build => build::run(),
        Command::Package(args) => package::run(&args),
        Command::Demo(_) => demo::run(),
        Command::Check => test::check(),
        Command::Test(args) => test::run(&args),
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
        Command::Tidy => tidy::run(),
        Command::Deny(args) => deny::run(&args),
        Command::Reproduce => reproduce::run(),
        Command::Trunk => trunk::run(),
    }
}
