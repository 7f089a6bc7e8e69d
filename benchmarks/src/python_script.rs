//! Runs the measuring scripts in `clients/python/benchmarks/`.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use serde::de::DeserializeOwned;
use testkit::artifacts::{root, venv_program};

use crate::browser::Cluster;
use crate::setting::{KEY, Setting};

/// Runs a script in the virtual environment `venv`, and parses its JSON output. A smoke test gets `--brief` and the
/// system's Python instead, because the tests do not install the scripts' packages.
pub(crate) fn run<T: DeserializeOwned>(
    setting: &Setting,
    cluster: &Cluster,
    venv: &Path,
    script: &str,
    arguments: &[&str],
) -> Result<T> {
    let client = root().join("clients/python");
    let python = setting.pick(venv_program(venv, "python"), "python3".into());
    let mut command = Command::new(&python);
    command
        .arg(client.join("benchmarks").join(script))
        .args(arguments)
        .args(setting.pick(None, Some("--brief")))
        .env("PYTHONPATH", client.join("src"))
        .env("CLUSTER_HOST", cluster.server.base())
        .env("CLIENT_API_KEY", KEY);
    let output = tokio::task::block_in_place(|| command.output())
        .with_context(|| format!("cannot run {}; use `cargo xtask bench`", python.display()))?;
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{script} failed: {errors}");
    Ok(serde_json::from_slice(&output.stdout)?)
}
