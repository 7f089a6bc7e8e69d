//! A group's job across nodes: it reaches the node with the group's tab, and follows the tab to another.

use anyhow::Result;
use serde_json::{Value, json};
use testkit::postgres::Postgres;
use testkit::{ApiClient, Browser, BrowserKind, WorkerTab};

use super::{Nodes, until};
use crate::cable::Cable;
use crate::cluster::{JOB_LIMIT, text};
use crate::groups::{assert_right, invite_to, shows_group, submit};

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn job_for_a_group_follows_its_tab_between_nodes() -> Result<()> {
    let postgres = Postgres::start();
    let nodes = Nodes::without_workers(&postgres)?;
    let api = nodes.servers[0].api();
    let browser = Browser::launch(BrowserKind::Chromium).await?;
    let outsider = WorkerTab::join(&browser, &api.invite_url()?).await?;
    let lab = invite_to(&api, "lab")?;
    let key = api
        .post("/api/keys", &json!({"name": "ben", "role": "submit"}))?
        .body;
    nodes.wait_for_heartbeats().await?;

    let job = submit(&api, json!({"requires": {"group": "lab"}}), 1_000)?;
    let status = format!("/api/jobs/{job}");
    let names_group = |state: &Value| {
        state["waiting"]
            .as_str()
            .is_some_and(|it| it.contains("group 'lab'"))
    };
    for server in &nodes.servers {
        until(&server.api(), &status, names_group).await?;
    }
    let cable = Cable::to(nodes.servers[1].base()).await?;
    let link = format!(
        "{}/worker?invite={}",
        cable.base(),
        text(&lab, "inviteToken")?
    );
    let member = WorkerTab::join(&browser, &link).await?;
    until(&api, "/api/groups", |list| {
        list["groups"][0]["workers"] == 1
    })
    .await?;
    api.completed(&job, 1, JOB_LIMIT).await?;
    let ben = ApiClient::new(nodes.servers[2].base(), text(&key, "key")?);
    for path in ["/api/workers", "/api/metrics/cluster", "/api/jobs"] {
        assert!(!ben.text(path)?.contains(&job), "{path}");
    }
    assert_eq!(ben.get(&status)?.status, 404);

    // The tab moves to the outsider's node.
    cable.lead_to(nodes.servers[0].address()?);
    assert_right(&api, &job).await?;
    shows_group(&member, "lab").await?;
    assert_eq!(outsider.done_count().await?, 0);

    // The outsider's node has no verifier, and leaves the job to the one that has.
    cable.lead_to(nodes.servers[2].address()?);
    until(&nodes.servers[2].api(), "/api/nodes", |list| {
        list["nodes"][0]["workers"] == 1
    })
    .await?;
    assert_right(&api, &submit(&api, json!({"verifyOn": "lab"}), 0)?).await?;
    browser.close().await?;
    nodes.end().await
}
