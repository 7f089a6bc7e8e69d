//! Tests of the job archive: contributors and original requests.

use serde_json::{Value, json};

use crate::support::{Client, TestServer, Worker, value};

const SHARDS: u64 = 400;

/// Returns the only job's entry in the job list.
async fn listed(client: &Client) -> Value {
    client.get("/api/jobs").await.json()["jobs"][0].clone()
}

/// Computes one assignment, so that the worker is sure to contribute, and then all further ones.
async fn work(mut worker: Worker) {
    let assigned = worker.assigned().await;
    worker.compute(&assigned).await;
    worker.work(value).await;
}

#[tokio::test]
async fn job_list_keeps_worker_count_across_restart() {
    let server = TestServer::start().await;
    let workers = [server.worker().await, server.worker().await];
    let request = json!({
        "code": "return 1", "units": SHARDS, "unitsPerShard": 1,
        "reducer": {"type": "sum", "fields": ["hits", "samples"]},
    });
    let id = server.client.submit("/api/jobs/run", &request).await;
    let workers = workers.map(|worker| tokio::spawn(work(worker)));
    while server.client.job(&id).await["status"] != "done" {
        tokio::task::yield_now().await;
    }
    let shards = format!("/api/jobs/{id}/shards");
    let tally = server.client.get(&shards).await.json()["tally"].take();
    let known = tally["workers"].as_array().unwrap();
    for worker in known {
        assert!(worker["runMs"].as_u64() > Some(0), "{worker}");
        assert!(
            worker["slotMs"].as_u64() >= worker["runMs"].as_u64(),
            "{worker}"
        );
    }
    // The worker count is stored after the job has ended.
    while listed(&server.client).await["workers"].is_null() {
        tokio::task::yield_now().await;
    }
    assert_eq!(listed(&server.client).await["workers"], known.len());
    assert_eq!(known.len(), 2);
    for worker in workers {
        worker.abort();
    }
    let directory = server.stop().await;
    let server = TestServer::on(directory, &[]).await;
    assert_eq!(listed(&server.client).await["workers"], 2);
}

#[tokio::test]
async fn stored_job_request_can_be_resubmitted() {
    let server = TestServer::start().await;
    let asked = json!({
        "code": "return 1", "args": {"n": [1, "x"]}, "units": 95, "unitsPerShard": 10, "name": "again",
        "reducer": {"type": "sum", "fields": ["hits"]}, "seed": "7", "redundancy": "quorum",
    });
    let mut before = Value::Null;
    for _ in 0..2 {
        let request = if before.is_null() { &asked } else { &before };
        let id = server.client.submit("/api/jobs/run", request).await;
        let path = format!("/api/jobs/{id}/request");
        let reported = server.client.get(&path).await.json();
        for (name, value) in asked.as_object().unwrap() {
            assert_eq!(reported[name], *value, "{name}");
        }
        assert!(before.is_null() || before == reported);
        before = reported;
    }
    let sum = server
        .client
        .submit("/api/jobs", &json!({"a": 1, "b": 2}))
        .await;
    let rejected = server.client.get(&format!("/api/jobs/{sum}/request")).await;
    assert!(rejected.error(400).contains("has no program"));
}
