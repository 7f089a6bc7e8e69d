//! Cross-checking between devices on different nodes.

use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::Result;
use serde_json::json;
use testkit::postgres::Postgres;

use super::{Nodes, steady_kernel, until};
use crate::cluster::{JOB_LIMIT, text};

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn devices_on_different_nodes_form_a_quorum() -> Result<()> {
    const SHARDS: u64 = 60;
    let postgres = Postgres::start();
    let mut nodes = Nodes::without_workers(&postgres)?;
    nodes.wait_for_heartbeats().await?;
    let api = nodes.servers[2].api();
    let invite = api.invite()?;
    let join = |nodes: &mut Nodes, node_index: usize| {
        let base = nodes.servers[node_index].base().to_owned();
        nodes.add_worker(&base, &invite, 1, steady_kernel(Duration::from_millis(1)))
    };
    let submit = |rule: &str| -> Result<String> {
        let job = json!({
            "code": "return 1", "units": SHARDS, "unitsPerShard": 1, "reducer": {"type": "count"}, "redundancy": rule,
        });
        Ok(text(&api.post("/api/jobs/run", &job)?.body, "jobId")?.to_owned())
    };
    let mut devices = vec![join(&mut nodes, 0)?];
    let job = submit("quorum")?;
    // The queried node has neither a device nor a shard.
    until(&api, &format!("/api/jobs/{job}"), |state| {
        let why = state["waiting"].as_str().unwrap_or_default();
        why.starts_with("another device to confirm") && state["checks"]["waiting"] == SHARDS
    })
    .await?;

    devices.push(join(&mut nodes, 1)?);
    api.result(&job, JOB_LIMIT).await?;
    let checks = &api.get(&format!("/api/jobs/{job}"))?.body["checks"];
    assert!(
        checks["checked"] == SHARDS && checks["waiting"] == 0,
        "{checks}"
    );
    for device in &devices {
        assert_eq!(
            device.computed.load(Ordering::Relaxed),
            SHARDS,
            "no result was lost in transit"
        );
    }

    // Now the first node has two devices, and the second has one.
    join(&mut nodes, 0)?;
    for _ in 0..2 {
        api.result(&submit("adaptive")?, JOB_LIMIT).await?;
    }
    nodes.end().await
}
