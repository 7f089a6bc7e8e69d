//! Any node behind a load balancer responds for the whole cluster.

use std::time::Duration;

use anyhow::{Context, Result};
use serde_json::{Value, json};
use shared::ids::Digest32;
use testkit::postgres::Postgres;
use testkit::{ApiClient, Browser, BrowserKind, WorkerTab};

use super::{Nodes, SERVERS, counting, steady_kernel, until};
use crate::cable::Cable;
use crate::cluster::{JOB_LIMIT, KEY, text};
use crate::{accessibility, client_page};

fn sum(list: &Value, number: impl Fn(&Value) -> &Value) -> u64 {
    let all = list.as_array().into_iter().flatten();
    all.filter_map(|it| number(it).as_u64()).sum()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn node_lists_remote_workers_and_forwards_admin_actions() -> Result<()> {
    const SHARDS: u64 = 400;
    let postgres = Postgres::start();
    let mut nodes = Nodes::set_up(&postgres, |setup| setup.env("METRICS_TOKEN", KEY))?;
    let api = nodes.servers[2].api();
    let invite = api.invite()?;
    for node_index in 0..2 {
        let base = nodes.servers[node_index].base().to_owned();
        nodes.add_worker(&base, &invite, 1, steady_kernel(Duration::from_millis(10)))?;
    }
    until(&api, "/api/nodes", |list| {
        sum(&list["nodes"], |it| &it["slots"]) == 2
    })
    .await?;
    nodes.wait_for_heartbeats().await?;
    let list = api.workers()?;
    let names = [0, 1].map(|node_index| list["workers"][node_index]["workerId"].clone());
    assert_eq!(names, ["native-0", "native-1"], "{list}");

    // The job would be downgraded to a single run unless this node counted the two remote slots.
    let mut job = counting(SHARDS);
    job["allowDowngrade"] = true.into();
    let job = api.run_js(&job)?;
    assert_eq!(
        api.result(&job, JOB_LIMIT).await?["aggregate"]["hits"],
        SHARDS
    );
    until(&api, &format!("/api/jobs/{job}/shards"), |shards| {
        let (statistics, map) = (&shards["tally"], &shards["tally"]["map"]);
        let second = statistics["workers"][1]["completed"].as_u64().unwrap_or(0);
        second > 0
            && sum(&statistics["workers"], |it| &it["completed"]) == SHARDS
            && sum(&map["done"], |it| it) == SHARDS
            && sum(&map["worker"], |it| it) == SHARDS + second
    })
    .await?;
    until(&api, "/api/metrics/cluster", |cluster| {
        let workers = &cluster["workers"];
        workers["totals"]["workersConnected"] == 2
            && workers["totals"]["completedShards"] == SHARDS
            && sum(&workers["workers"], |it| &it["completedShards"]) == SHARDS
            && sum(&cluster["activity"]["completed"], |it| it) == SHARDS
    })
    .await?;
    let monitored = api.text("/metrics/prometheus")?;
    assert!(monitored.contains("\ncluster_nodes 3\n"), "{monitored}");
    assert!(monitored.contains("\ncluster_workers_elsewhere 2\n"));

    let browser = Browser::launch(BrowserKind::Chromium).await?;
    let page = browser
        .open_isolated(&format!("{}/client", api.base()))
        .await?;
    page.wait_until("document.querySelector('#key')").await?;
    page.fill("#key", KEY).await?;
    page.click("#sign-in").await?;
    page.wait_until("!document.querySelector('#key')").await?;
    client_page::go(&page, "devices").await?;
    for (list, rows) in [("#workers", 2), ("#servers", SERVERS)] {
        let shown = format!("document.querySelectorAll('{list} tbody tr').length === {rows}");
        page.wait_until(&shown).await?;
    }
    accessibility::check(&page, "several servers").await?;
    page.check_console(&[])?;

    api.post("/api/workers/pause", &json!({"all": true}))?;
    until(&api, "/api/workers", |list| {
        [0, 1]
            .iter()
            .all(|it| list["workers"][it]["paused"] == true)
    })
    .await?;
    let job = api.run_js(&counting(40))?;
    api.post("/api/workers/resume", &json!({"workers": ["native-1"]}))?;
    api.result(&job, JOB_LIMIT).await?;
    until(&api, &format!("/api/jobs/{job}/shards"), |shards| {
        let first = &shards["tally"]["workers"][0];
        first["workerId"] == "native-1" && first["completed"] == 40
    })
    .await?;

    assert_eq!(
        api.post("/api/workers/native-0/drain", &json!({}))?.status,
        200
    );
    until(&api, "/api/workers", |list| list["count"] == 1).await?;
    browser.close().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn content_access_and_unique_worker_ids_span_nodes() -> Result<()> {
    let postgres = Postgres::start();
    let nodes = Nodes::without_workers(&postgres)?;
    let api = nodes.servers[0].api();
    let browser = Browser::launch(BrowserKind::Chromium).await?;
    let tab = WorkerTab::join(&browser, &api.invite_url()?).await?;
    nodes.wait_for_heartbeats().await?;

    // The item and the code are too long to be inlined in the assignment.
    let (item, file) = (json!("item ".repeat(60_000)), json!("file"));
    let code = format!(
        "await new Promise((done) => setTimeout(done, 1e6)) // {}",
        "-".repeat(5_000)
    );
    let [needed, other] = [&file, &json!("other")].map(|it| api.post("/api/files", it));
    let (needed, other) = (needed?.body, other?.body);
    let dataset = api.post("/api/datasets", &json!([item]))?.body;
    let job = json!({"code": code, "items": dataset["dataset"], "files": {"a": needed["hash"]}});
    let job = api.post("/api/jobs/run", &job)?.body;
    tab.wait_for_state(&["running"], JOB_LIMIT).await?;
    let token = tab
        .page()
        .evaluate("sessionStorage.cluster_session_token")
        .await?;
    let elsewhere = ApiClient::new(nodes.servers[1].base(), token.as_str().context("a token")?);
    for text in [item.to_string(), file.to_string(), code] {
        let got = elsewhere.text(&format!("/api/content/{}", Digest32::of(text.as_bytes())))?;
        assert!(got == text, "{got:.80} instead of {text:.80}");
    }
    let refused = elsewhere.get(&format!("/api/content/{}", text(&other, "hash")?))?;
    assert_eq!(refused.status, 404);
    api.cancel(text(&job, "jobId")?)?;
    tab.close().await?;
    until(&api, "/api/workers", |list| list["count"] == 0).await?;

    // Both tabs use one origin. The first keeps its socket while new connections go to another node.
    let cable = Cable::to(api.base()).await?;
    let link = api.invite_url()?.replace(api.base(), cable.base());
    let first = WorkerTab::join(&browser, &link).await?;
    first.overlook_other_tabs().await?;
    cable.lead_new_to(nodes.servers[1].address()?);
    let second = WorkerTab::open_beside(&browser, &first, &link).await?;
    second.start().await?;
    until(&api, "/api/nodes", |list| {
        let nodes = list["nodes"].as_array().into_iter().flatten();
        nodes.filter(|it| it["workers"] == 1).count() == 2
    })
    .await?;
    let list = api.workers()?;
    assert_ne!(
        list["workers"][0]["workerId"],
        list["workers"][1]["workerId"]
    );
    browser.close().await
}
