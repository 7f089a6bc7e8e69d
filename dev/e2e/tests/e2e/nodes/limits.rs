//! Limits cannot be evaded by switching nodes.

use std::time::Instant;

use anyhow::{Result, ensure};
use serde_json::json;
use testkit::ApiClient;
use testkit::postgres::Postgres;

use super::{Nodes, PROPAGATION_TIME, SERVERS};
use crate::cluster::{JOB_LIMIT, KEY, text};

/// The blob store's path within a data directory.
const FILES: &str = "cluster.db-files/files";

#[tokio::test(flavor = "multi_thread")]
async fn wrong_key_and_invite_limits_span_nodes() -> Result<()> {
    let postgres = Postgres::start();
    let nodes = Nodes::without_workers(&postgres)?;
    nodes.wait_for_heartbeats().await?;
    let config = ureq::Agent::config_builder().http_status_as_error(false);
    let agent = config.proxy(None).build().new_agent();
    let status = |node_index: usize, path: &str, key: &str, from: &str| {
        let request = agent.get(format!("{}{path}", nodes.servers[node_index].base()));
        let request = request.header("x-client-token", key);
        let response = request.header("x-forwarded-for", from).call()?;
        anyhow::Ok(response.status().as_u16())
    };
    for (path, most, rejection) in [("/api/workers", 30, 401), ("/j/zzzzzz", 120, 404)] {
        for turn in 1..most {
            assert_eq!(status(turn % 2, path, "guess", "192.0.2.1")?, rejection);
        }
        tokio::time::sleep(2 * PROPAGATION_TIME).await;
        assert_eq!(status(2, path, "guess", "192.0.2.1")?, rejection);
        tokio::time::sleep(2 * PROPAGATION_TIME).await;
        for node_index in 0..SERVERS {
            assert_eq!(status(node_index, path, KEY, "192.0.2.1")?, 429, "{path}");
        }
    }
    assert_eq!(status(2, "/api/workers", KEY, "192.0.2.2")?, 200);
    Ok(())
}

/// Uploads one-block files until the quota is reached, and returns their hashes.
fn fill(api: &ApiClient, name: &str) -> Result<Vec<String>> {
    let mut hashes = Vec::new();
    loop {
        let response = api.post("/api/files", &json!([name, hashes.len()]))?;
        if response.status == 507 {
            return Ok(hashes);
        }
        hashes.push(text(&response.body, "hash")?.to_owned());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn file_quota_and_deletion_span_nodes() -> Result<()> {
    let postgres = Postgres::start();
    // The budget is 16 blocks of 4 KiB.
    let nodes = Nodes::set_up(&postgres, |setup| setup.env("STORAGE_MAX_BYTES", "65536"))?;
    let made = json!({"name": "ada", "role": "submit"});
    let made = nodes.servers[0].api().post("/api/keys", &made)?.body;
    nodes.wait_for_heartbeats().await?;
    let key = text(&made, "key")?;
    let ada = |node_index: usize| ApiClient::new(nodes.servers[node_index].base(), key);
    let hashes = fill(&ada(0), "first")?;
    assert_eq!(hashes.len(), 14);
    tokio::time::sleep(2 * PROPAGATION_TIME).await;
    assert_eq!(fill(&ada(1), "second")?.len(), 0);
    assert_eq!(fill(&nodes.servers[2].api(), "another's")?.len(), 1);

    let path = format!("/api/files/{}", hashes[0]);
    assert_eq!(ada(1).text(&path)?, r#"["first",0]"#);
    let copies = || {
        let directories = nodes.data.iter().map(|it| it.path().join(FILES));
        directories
            .filter(|it| it.join(&hashes[0]).exists())
            .count()
    };
    assert_eq!(copies(), 2);
    for hash in &hashes[..2] {
        assert_eq!(ada(2).delete(&format!("/api/files/{hash}"))?.status, 204);
    }
    tokio::time::sleep(2 * PROPAGATION_TIME).await;
    assert_eq!(copies(), 0);
    // The quota is seven eighths of the 15 blocks that the other key leaves.
    assert_eq!(fill(&ada(0), "third")?.len(), 1);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn job_storage_quota_spans_nodes() -> Result<()> {
    const PATH: &str = "/api/jobs/run-js";
    let postgres = Postgres::start();
    let nodes = Nodes::set_up(&postgres, |setup| setup.env("STORAGE_MAX_BYTES", "1mb"))?;
    let made = json!({"name": "ada", "role": "submit"});
    let made = nodes.servers[0].api().post("/api/keys", &made)?.body;
    nodes.wait_for_heartbeats().await?;
    let key = text(&made, "key")?;
    let ada = |node_index: usize| ApiClient::new(nodes.servers[node_index].base(), key);
    // Submits small jobs until the status is `wanted`; returns the last body.
    let until_status = async |node_index: usize, wanted: u16| {
        let since = Instant::now();
        loop {
            let response = ada(node_index).post(PATH, &json!({"code": "return 1"}))?;
            if response.status == wanted {
                return Ok(response.body);
            }
            ensure!(since.elapsed() < JOB_LIMIT, "{}", response.body);
            tokio::time::sleep(PROPAGATION_TIME).await;
        }
    };

    // Only the last of these exceeds seven eighths, and no node has seen more than a third.
    let mut jobs = Vec::new();
    for (number, bytes) in [15_000; 29].into_iter().chain([30_000]).enumerate() {
        let filler = "x".repeat(bytes);
        let large = json!({"code": format!("return 1 // {filler}"), "args": {"text": filler}});
        jobs.push(ada(number % SERVERS).run_js(&large)?);
    }
    for node_index in 0..SERVERS {
        let problem = until_status(node_index, 507).await?.to_string();
        assert!(problem.contains("jobs of this key"), "{problem}");
    }
    nodes.servers[0].api().add(1, 2)?;

    for job in &jobs[..SERVERS * 2] {
        ada(0).cancel(job)?;
        ada(0).ended(job, JOB_LIMIT).await?;
        assert_eq!(ada(0).delete(&format!("/api/jobs/{job}"))?.status, 204);
    }
    until_status(2, 201).await.map(drop)
}
