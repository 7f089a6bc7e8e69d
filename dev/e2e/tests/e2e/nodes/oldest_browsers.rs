//! A node that has only old browsers does not spoil a job.

use anyhow::Result;
use testkit::postgres::Postgres;
use testkit::{Browser, BrowserKind, WorkerTab};

use super::Nodes;
use crate::cluster::{JOB_LIMIT, sharded, single};

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn failed_shards_move_to_the_node_with_a_newer_browser() -> Result<()> {
    let postgres = Postgres::start();
    let nodes = Nodes::without_workers(&postgres)?;
    let mut devices = Vec::new();
    for (server, kind) in nodes
        .servers
        .iter()
        .zip([BrowserKind::OldestChromium, BrowserKind::Chromium])
    {
        let browser = Browser::launch(kind).await?;
        let tab = WorkerTab::join(&browser, &server.api().invite_url()?).await?;
        devices.push((tab, browser));
    }
    let api = nodes.servers[0].api();
    api.joined(2, JOB_LIMIT).await?;
    nodes.wait_for_heartbeats().await?;
    for one in ["[1].values().map((x) => x).next().value", "+/a/v.test('a')"] {
        let code = format!("return {{hits: {one}, samples: 1}}");
        let (sum, run) = (
            api.run_js(&sharded(&code, 40, 1))?,
            api.run_js(&single(&code))?,
        );
        assert_eq!(api.result(&sum, JOB_LIMIT).await?["aggregate"]["hits"], 40);
        assert_eq!(api.result(&run, JOB_LIMIT).await?["returnValue"]["hits"], 1);
    }
    nodes.end().await
}
