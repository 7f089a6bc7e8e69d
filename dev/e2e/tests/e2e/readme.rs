//! The README's Python example and its commands for the `examples/` directory, on a real tab with NumPy.

use std::process::Command;

use anyhow::{Context, Result, ensure};
use testkit::{PackageMirror, artifacts};

use crate::cluster::{Cluster, KEY};

const README: &str = include_str!("../../../../README.md");

#[tokio::test(flavor = "multi_thread")]
async fn examples_run_without_a_warning() -> Result<()> {
    let mirror = PackageMirror::scientific()?;
    let net = Cluster::start_with(|setup| mirror.used_by(setup)).await?;
    let _tab = net.join().await?;
    let directory = tempfile::tempdir()?;
    std::os::unix::fs::symlink(
        artifacts::root().join("examples"),
        directory.path().join("examples"),
    )?;
    let python = README
        .split("```")
        .find_map(|it| it.strip_prefix("python\n"));
    std::fs::write(
        directory.path().join("bootstrap.py"),
        python.context("no Python example")?,
    )?;
    let programs = [
        artifacts::program("cluster")?.with_file_name(""),
        artifacts::python_client_directory(&artifacts::target_dir()?).join("bin"),
    ];
    let commands = README
        .lines()
        .filter(|it| it.starts_with("cluster map examples/"));
    ensure!(commands.clone().count() > 0, "the README has no commands");
    for line in ["python bootstrap.py"].into_iter().chain(commands) {
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", line]).current_dir(&directory);
        shell.env("PATH", std::env::join_paths(&programs)?);
        shell.env("PYTHONPATH", artifacts::root().join("clients/python/src"));
        shell
            .env("CLUSTER_HOST", net.server.base())
            .env("CLIENT_API_KEY", KEY);
        let output = tokio::task::spawn_blocking(move || shell.output()).await??;
        let stderr = String::from_utf8(output.stderr)?;
        let has_warning = ["Warning", "Differs", "Note:"]
            .iter()
            .any(|it| stderr.contains(it));
        ensure!(output.status.success() && !has_warning, "{line}: {stderr}");
        if line.starts_with("python") {
            assert_eq!(
                String::from_utf8(output.stdout)?,
                "[3.28291667 4.95      ]\n"
            );
        }
    }
    net.close().await
}
