//! The dashboard of one node, for a script and a device on another.

use anyhow::Result;
use testkit::postgres::Postgres;
use testkit::{Browser, BrowserKind};

use super::Nodes;
use crate::timeline::follow_script;

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn script_is_followed_and_cancelled_from_another_node() -> Result<()> {
    let postgres = Postgres::start();
    let nodes = Nodes::without_workers(&postgres)?;
    let browser = Browser::launch(BrowserKind::Chromium).await?;
    nodes.wait_for_heartbeats().await?;
    follow_script(&browser, &nodes.servers[0].api(), &nodes.servers[1].api()).await?;
    browser.close().await
}
