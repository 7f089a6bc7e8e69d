//! `cargo xtask bench`: builds the server and the harness in release mode and runs the benchmarks.

use std::env;
use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use build_pages::Mode;
use devenv::artifacts::{RECOMMENDED_PYTHON, dask_directory, venv_program};

use crate::{clients, interpreters, oldest_browsers, python_wheels, tools, wasm};

/// The parts that compare with native Python.
const PYTHON_PARTS: [&str; 8] = [
    "calls",
    "cold",
    "data",
    "fleet",
    "hybrid",
    "languages",
    "native",
    "shell",
];

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Benchmarks to run, such as `load` or `latency` (default: all). `--smoke` runs them briefly, and
    /// `-- --help` lists everything.
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    harness: Vec<String>,
}

impl Args {
    /// Returns the arguments that select the browser benchmarks.
    pub(crate) fn browser() -> Self {
        Self {
            harness: vec!["browser".into()],
        }
    }
}

pub(crate) fn run(args: &Args) -> Result<()> {
    tools::step("pages", || wasm::build(Mode::WithinBudget))?;
    wasm::build_check()?;
    tools::step("programs", || {
        let build = [
            "build",
            "--release",
            "--locked",
            "--package=cluster-server",
            "--package=cluster",
            "--package=benchmarks",
        ];
        tools::run(&mut tools::cargo(build)?)
    })?;
    let has = |word| args.harness.iter().any(|it| it == word);
    if has("store") && !has("--smoke") {
        tools::step("size of the database", measure_completed_shards)?;
    }
    let names_parts = args.harness.first().is_some_and(|it| !it.starts_with('-'));
    let measures = |part| (has(part) || !names_parts) && !has("--smoke") && !has("--help");
    let mut harness = Command::new(tools::target_dir()?.join("release/bench"));
    if PYTHON_PARTS.into_iter().any(measures) {
        // The machine's own Python may be built without optimisations, as pyenv's is, which would flatter the devices.
        let python = interpreters::fetch(RECOMMENDED_PYTHON)?;
        let inherited = env::var_os("PATH").unwrap_or_default();
        let path = std::iter::once(python.with_file_name("")).chain(env::split_paths(&inherited));
        harness.env("PATH", env::join_paths(path)?);
        if measures("calls") || measures("fleet") {
            ensure_dask(&python)?;
        }
    }
    if measures("native") || measures("cold") || measures("hybrid") || measures("shell") {
        clients::ensure()?;
        python_wheels::ensure()?;
    }
    if has("shell") || !names_parts {
        ensure!(
            tools::ensure_parallel()?,
            "`shell` needs GNU parallel: install it"
        );
    }
    if has("oldest") || !names_parts {
        oldest_browsers::ensure_chromium()?;
    }
    tools::exec(harness.args(&args.harness))
}

fn ensure_dask(python: &Path) -> Result<()> {
    const PACKAGES: [&str; 2] = ["dask[distributed]", "joblib"];
    let directory = dask_directory(&tools::target_dir()?);
    tools::ensure_directory(&directory, &format!("{python:?} {PACKAGES:?}"), || {
        tools::run(Command::new(python).args(["-m", "venv"]).arg(&directory))?;
        let mut pip = Command::new(venv_program(&directory, "pip"));
        tools::run(pip.args(tools::PIP_INSTALL).args(PACKAGES))
    })
}

/// Measures the disk size of completed-shard sets: twice 10⁷ in order, and 10⁷ of these scattered for the
/// maximum number of ranges. Clients cannot choose the order, so a store test measures it.
fn measure_completed_shards() -> Result<()> {
    let test = [
        "test",
        "--release",
        "--locked",
        "--package=store",
        "--lib",
        "completed_shards_take",
        "--",
        "--nocapture",
    ];
    tools::run(tools::cargo(test)?.env("STORE_SHARDS", "20000000"))
}
