//! Runs the unmodified clients and CLI of an earlier commit against the current server, with real browser tabs.
//!
//! Of the old clients' test files, only those that use a real server are run. The others cannot notice a change in the
//! server.

use std::fs;
use std::process::Command;

use anyhow::{Result, ensure};
use testkit::artifacts;

use crate::clients::pass_with_workers;
use crate::cluster::{Cluster, KEY};

#[tokio::test(flavor = "multi_thread")]
async fn the_old_javascript_client_passes_its_tests() -> Result<()> {
    let mut node = Command::new("node");
    node.args([
        "--test",
        "dist-test/test/cluster.test.js",
        "dist-test/test/readme.test.js",
    ])
    .current_dir(artifacts::old_clients()?.join("clients/js"));
    pass_with_workers(node, None, "NOT TESTED").await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_old_python_client_passes_its_tests() -> Result<()> {
    let old = artifacts::old_clients()?;
    let mut pytest = Command::new(old.join("venv/bin/pytest"));
    pytest
        .args(["tests/test_cluster.py", "tests/test_readme.py"])
        .current_dir(old.join("clients/python"));
    pass_with_workers(pytest, None, "needs a server with devices").await
}

mod cli {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn the_old_cli_maps_a_table() -> Result<()> {
        let net = Cluster::start().await?;
        net.join().await?;
        let directory = tempfile::tempdir()?;
        let file = |name| directory.path().join(name);
        let program = "export default (item, job) => ({ power: item.n ** job.args.exponent });";
        fs::write(file("power.js"), program)?;
        let numbers: String = (0..500).map(|n| format!("{n}\n")).collect();
        fs::write(file("in.csv"), format!("n\n{numbers}"))?;

        let mut map = Command::new(artifacts::old_clients()?.join("cluster"));
        map.args(["map", "power.js", "--input=in.csv", "--output=out.csv"])
            .args(["--arg", "exponent=2", "--host", net.server.base()])
            .env_clear()
            .env("HOME", directory.path())
            .env("CLIENT_API_KEY", KEY)
            .current_dir(&directory);
        let output = tokio::task::spawn_blocking(move || map.output()).await??;
        ensure!(output.status.success(), "{output:?}");
        let rows: String = (0..500).map(|n| format!("{n},{}\r\n", n * n)).collect();
        assert_eq!(
            fs::read_to_string(file("out.csv"))?,
            format!("n,power\r\n{rows}")
        );
        net.close().await
    }
}
