//! A client that knows nothing but the HTTP contract, against the real server with two real tabs.

use std::io::{BufRead, BufReader, Read};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use testkit::process::OwnedProcess;
use testkit::{WorkerTab, artifacts};

use crate::cluster::{Cluster, KEY};

const SCRIPT: &str = "dev/e2e/tests/e2e/contract_client.mjs";
const LIMIT: Duration = Duration::from_secs(180);
/// The client's expected output: one line per completed check.
const DONE: &str = "ok invite
ok keys
ok add
ok single
ok scripts that throw or run too long
ok sharded
ok collect
ok min and max
ok the harness's suite
ok pause and resume
ok stop all
ok add
";

#[tokio::test(flavor = "multi_thread")]
async fn independent_http_client_works_with_two_tabs() -> Result<()> {
    let cluster = Cluster::start().await?;
    let mut node = Command::new("node");
    node.arg(SCRIPT)
        .current_dir(artifacts::root())
        .env("CLUSTER_HOST", cluster.server.base())
        .env("CLIENT_API_KEY", KEY)
        .stdin(Stdio::null())
        .stdout(Stdio::piped());
    let mut client = OwnedProcess::spawn(&mut node).context("Node.js 26 or newer is needed")?;
    let stdout = client.child_mut().stdout.take().context("it is piped")?;
    let mut lines = BufReader::new(stdout);
    let mut invite = String::new();
    lines.read_line(&mut invite)?;
    let tabs = [
        WorkerTab::join(&cluster.browser, invite.trim()).await?,
        WorkerTab::join(&cluster.browser, invite.trim()).await?,
    ];
    let output = tokio::task::spawn_blocking(move || {
        let mut output = String::new();
        lines.read_to_string(&mut output).map(|_| output)
    });
    let output = tokio::time::timeout(LIMIT, output)
        .await
        .context("it does not end")???;
    let status = client.wait_for(LIMIT)?;
    ensure!(
        status.is_some_and(|status| status.success()),
        "{status:?} after:\n{output}"
    );
    assert_eq!(output, DONE);
    for tab in &tabs {
        let has_worked = "Number.parseInt(document.querySelector('#done-count').textContent) > 0";
        tab.page().wait_until(has_worked).await?;
        tab.check_console(&[])?;
    }
    cluster.close().await
}
