//! Devices that move between nodes keep their attempts and their reputation.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::Result;
use serde_json::{Value, json};
use shared::limits::RESUME_GRACE_MS;
use testkit::native_worker::Kernel;
use testkit::postgres::Postgres;
use testkit::{Browser, BrowserKind, WorkerTab};
use tokio::task::block_in_place;

use super::{Nodes, counting, steady_kernel, until};
use crate::cable::Cable;
use crate::cluster::JOB_LIMIT;
use crate::long_shards::{self, STEP_MS, STEPS, printed_steps, submit, value_of};

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn device_keeps_its_attempts_when_moving_between_nodes() -> Result<()> {
    const SHARDS: u64 = 14;
    let postgres = Postgres::start();
    let mut nodes = Nodes::without_workers(&postgres)?;
    let api = nodes.servers[2].api();
    let cable = Cable::to(nodes.servers[0].base()).await?;
    let slow = steady_kernel(Duration::from_secs(1));
    // `block_in_place` keeps the relay running while the kernel sleeps.
    let kernel: Kernel = Arc::new(move |run, shard| block_in_place(|| slow(run, shard)));
    let counters = nodes.add_worker(cable.base(), &api.invite()?, 1, kernel)?;
    nodes.wait_for_heartbeats().await?;
    let job = api.run_js(&counting(SHARDS))?;

    api.completed(&job, 1, JOB_LIMIT).await?;
    cable.lead_to(nodes.servers[1].address()?);
    let has_it = |list: &Value| list["nodes"][0]["workers"] == 1;
    until(&nodes.servers[1].api(), "/api/nodes", has_it).await?;
    // The old node drops the worker well before the resume grace period ends.
    let took = until(&nodes.servers[0].api(), "/api/nodes", |list| !has_it(list)).await?;
    assert!(
        took.as_millis() < u128::from(RESUME_GRACE_MS) / 2,
        "{took:?}"
    );
    api.completed(&job, 4, JOB_LIMIT).await?;
    nodes.servers[1].kill()?;
    cable.lead_to(nodes.servers[2].address()?);

    let result = api.result(&job, JOB_LIMIT).await?;
    assert_eq!(result["aggregate"]["hits"], SHARDS);
    assert_eq!(counters.joins.load(Ordering::Relaxed), 3);
    assert_eq!(counters.computed.load(Ordering::Relaxed), SHARDS);
    nodes.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn reputation_follows_a_device_to_another_node() -> Result<()> {
    let postgres = Postgres::start();
    let mut nodes = Nodes::without_workers(&postgres)?;
    let api = nodes.servers[1].api();
    let (cable, invite) = (Cable::to(nodes.servers[0].base()).await?, api.invite()?);
    for _ in 0..2 {
        nodes.add_worker(cable.base(), &invite, 1, steady_kernel(Duration::ZERO))?;
    }
    nodes.wait_for_heartbeats().await?;
    let job = json!({"code": "return 1", "units": 20, "unitsPerShard": 1, "reducer": {"type": "count"}, "redundancy": "quorum"});
    let job = api.post("/api/jobs/run", &job)?.body;
    api.result(job["jobId"].as_str().unwrap_or_default(), JOB_LIMIT)
        .await?;

    nodes.servers[0].stop()?;
    cable.lead_to(nodes.servers[1].address()?);
    until(&api, "/api/workers", |list| {
        list["count"] == 2
            && (0..2).all(|node_index| list["workers"][node_index]["confirmed"] == 20)
    })
    .await?;
    nodes.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn long_shard_is_visible_and_resumes_on_another_node() -> Result<()> {
    let postgres = Postgres::start();
    let mut nodes = Nodes::without_workers(&postgres)?;
    let browser = Browser::launch(BrowserKind::Chromium).await?;
    let tab = WorkerTab::join(&browser, &nodes.servers[0].api().invite_url()?).await?;
    nodes.wait_for_heartbeats().await?;
    let api = nodes.servers[2].api();
    let undisturbed = value_of(&api, &submit(&api, "javascript", 0)?).await?;
    let job = submit(&api, "javascript", STEP_MS)?;

    until(&api, &format!("/api/jobs/{job}"), |it| {
        it["progress"].as_f64() > Some(0.0)
    })
    .await?;
    let stored = || postgres.sql(&nodes.url, "SELECT count(*) FROM cluster.checkpoints");
    long_shards::until(|| Ok(stored()?.trim() == "1" && !printed_steps(&api, &job)?.is_empty()))
        .await?;
    nodes.servers[0].kill()?;
    tab.close().await?;

    let _tab = WorkerTab::join(&browser, &nodes.servers[1].api().invite_url()?).await?;
    assert_eq!(value_of(&api, &job).await?, undisturbed);
    long_shards::until(|| Ok(printed_steps(&api, &job)?.last() == Some(&STEPS))).await?;
    let steps = printed_steps(&api, &job)?;
    assert!(!steps[1..].contains(&1), "{steps:?}");
    browser.close().await?;
    nodes.end().await
}
