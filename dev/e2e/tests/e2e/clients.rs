//! Test suites of the Python and JavaScript clients, against the real server with two real tabs.

use std::env;
use std::process::Command;

use anyhow::{Result, ensure};
use testkit::{PackageMirror, artifacts};

use crate::cluster::{Cluster, KEY};

#[tokio::test(flavor = "multi_thread")]
async fn the_client_in_javascript_passes_its_tests() -> Result<()> {
    let mut npm = Command::new("npm");
    npm.arg("test")
        .current_dir(artifacts::root().join("clients/js"));
    pass(npm, "NOT TESTED").await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_client_in_python_passes_its_tests() -> Result<()> {
    let tools = artifacts::python_client_folder(&artifacts::target_dir()?);
    let mut pytest = Command::new(tools.join("bin/pytest"));
    pytest.current_dir(artifacts::root().join("clients/python"));
    // For `LocalCluster`.
    let programs = artifacts::program("cluster")?.with_file_name("");
    let path = env::var_os("PATH").unwrap_or_default();
    let path = [programs].into_iter().chain(env::split_paths(&path));
    pytest.env("PATH", env::join_paths(path)?);
    pass(pytest, "needs a server").await
}

/// Runs tests that leave nothing out, which they would tell of with `left_out`.
#[expect(
    clippy::print_stdout,
    reason = "long reports are cut, and the server's log precedes the error"
)]
pub(crate) async fn pass(mut tests: Command, left_out: &str) -> Result<()> {
    let mirror = PackageMirror::scientific()?;
    let net = Cluster::start_with(|setup| mirror.used_by(setup)).await?;
    net.join_two().await?;
    tests.env("CLUSTER_HOST", net.server.base());
    tests.env("CLIENT_API_KEY", KEY);
    let output = tokio::task::spawn_blocking(move || tests.output()).await??;
    let said = String::from_utf8_lossy(&output.stdout);
    let complained = String::from_utf8_lossy(&output.stderr);
    let is_summary = |line: &&str| {
        ["FAILED ", "ERROR ", "E  "]
            .iter()
            .any(|it| line.starts_with(it))
    };
    for line in said.lines().filter(is_summary).take(30) {
        println!("{line:.300}");
    }
    ensure!(output.status.success(), "{said}\n{complained}");
    ensure!(!said.contains(left_out), "{said}");
    net.close().await
}
