//! Runs the measuring scripts in `clients/python/benchmarks/`.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use serde::de::DeserializeOwned;
use testkit::ServerProcess;
use testkit::artifacts::{root, venv_program};

use crate::browser::Cluster;
use crate::setting::{KEY, Setting};

/// Prepares a script for the virtual environment `venv`. A smoke test gets `--brief` and the system's Python instead,
/// because the tests do not install the scripts' packages.
pub(crate) fn command(
    setting: &Setting,
    server: &ServerProcess,
    venv: &Path,
    script: &str,
) -> Command {
    let client = root().join("clients/python");
    let mut command = Command::new(setting.pick(venv_program(venv, "python"), "python3".into()));
    command
        .arg(client.join("benchmarks").join(script))
        .args(setting.pick(None, Some("--brief")))
        .env("PYTHONPATH", client.join("src"))
        .env("CLUSTER_HOST", server.base())
        .env("CLIENT_API_KEY", KEY);
    command
}

/// Runs a script, and parses its JSON output.
pub(crate) fn run<T: DeserializeOwned>(
    setting: &Setting,
    cluster: &Cluster,
    venv: &Path,
    script: &str,
    arguments: &[&str],
) -> Result<T> {
    let mut command = command(setting, &cluster.server, venv, script);
    let output = tokio::task::block_in_place(|| command.args(arguments).output())
        .with_context(|| format!("cannot run {script}; use `cargo xtask bench`"))?;
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{script} failed: {errors}");
    Ok(serde_json::from_slice(&output.stdout)?)
}
