//! JavaScript projects, npm libraries, a model and command lines on two real tabs (`dev/real-programs/*.test.mjs`).

use std::process::Command;

use anyhow::{Context, Result, ensure};
use testkit::artifacts;

use crate::cluster::{Cluster, KEY};

#[tokio::test(flavor = "multi_thread")]
async fn npm_packages_give_the_results_of_node() -> Result<()> {
    pass("packages.test.mjs").await
}

#[tokio::test(flavor = "multi_thread")]
async fn verdicts_hold_for_every_runtime_and_reader() -> Result<()> {
    pass("verdicts.test.mjs").await
}

mod gnu_parallel {
    #[tokio::test(flavor = "multi_thread")]
    async fn command_lines_give_the_same_output_and_files() -> anyhow::Result<()> {
        super::pass("parallel.test.mjs").await
    }
}

mod models {
    #[tokio::test(flavor = "multi_thread")]
    async fn projects_run_with_their_libraries_and_models() -> anyhow::Result<()> {
        super::pass("projects.test.mjs").await
    }
}

mod recipes {
    #[tokio::test(flavor = "multi_thread")]
    async fn work_as_the_manual_shows_them() -> anyhow::Result<()> {
        super::pass("recipes.test.mjs").await
    }
}

async fn pass(tests: &str) -> Result<()> {
    let net = Cluster::start().await?;
    net.join_two().await?;
    let program = artifacts::program("cluster")?;
    let mut node = Command::new("node");
    node.arg(artifacts::root().join("dev/real-programs").join(tests))
        .env("CLUSTER_BIN_DIR", program.parent().context("a directory")?)
        .env("CLUSTER_HOST", net.server.base())
        .env("CLIENT_API_KEY", KEY);
    let output = tokio::task::spawn_blocking(move || node.output()).await??;
    let stdout = String::from_utf8_lossy(&output.stdout);
    let stderr = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{stdout}\n{stderr}");
    net.close().await
}
