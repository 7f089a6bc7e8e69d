//! The `condition` of jobs and scripts, which every route must report alike.

use serde_json::{Value, json};
use shared::wire::{ResultDetails, ResultStatus, ShardResult};

use crate::keys::holder;
use crate::long_shards::eventually;
use crate::scripts::report;
use crate::support::{TestServer, returned};

const RUN: &str = "/api/jobs/run";

/// Waits until the job's state, the job list and the metrics all have the `expected` condition.
async fn assert_everywhere(server: &TestServer, job: &str, expected: &Value) {
    let client = &server.client;
    let is_listed = |jobs: &Value| {
        let mut jobs = jobs.as_array().unwrap().iter();
        jobs.any(|it| it["jobId"] == job && it["condition"] == *expected)
    };
    eventually(async || {
        client.job(job).await["condition"] == *expected
            && is_listed(&client.get("/api/jobs").await.json()["jobs"])
            && is_listed(&client.get("/api/metrics/cluster").await.json()["runtime"]["jobs"])
    })
    .await;
}

pub(crate) fn thrown() -> ShardResult {
    ShardResult {
        status: ResultStatus::Threw,
        value: None,
        ..returned("null")
    }
}

#[tokio::test]
async fn outcomes_are_the_same_in_all_routes_and_after_a_restart() {
    let server = TestServer::start().await;
    let mut worker = server.worker().await;
    let single = json!({"code": "return 1"});
    let search = json!({"code": "return 1", "units": 1, "reducer": {"type": "first"}});
    let mut ended = Vec::new();
    for (body, result, outcome) in [
        (&single, returned("1"), "result"),
        (&single, thrown(), "error"),
        (&search, returned("7"), "hit"),
        (&search, returned("null"), "no-hit"),
    ] {
        let job = server.client.submit(RUN, body).await;
        let assigned = worker.assigned().await;
        worker.finish(&assigned, |_| result.clone()).await;
        let condition = json!({"working": false, "outcome": outcome});
        assert_everywhere(&server, &job, &condition).await;
        ended.push((job, condition));
    }
    let server = TestServer::on(server.stop().await, &[]).await;
    for (job, condition) in &ended {
        assert_everywhere(&server, job, condition).await;
    }
}

#[tokio::test]
async fn verdict_shows_in_all_routes_and_in_the_name_of_a_download() {
    let server = TestServer::start().await;
    let (client, mut worker) = (&server.client, server.worker().await);
    let job = client.submit(RUN, &json!({"code": "return 1"})).await;
    let details = ResultDetails {
        notes: vec!["a note".into()],
        misses: serde_json::from_value(json!({"paths": ["a.txt"]})).unwrap(),
        ..ResultDetails::default()
    };
    let result = ShardResult {
        details: Some(Box::new(details)),
        ..returned("1")
    };
    let assigned = worker.assigned().await;
    worker.finish(&assigned, |_| result.clone()).await;
    let pending = json!({"working": false, "outcome": "result", "verdict": "pending"});
    assert_everywhere(&server, &job, &pending).await;

    let path = format!("/api/jobs/{job}");
    let record = client.get(&format!("{path}/misses")).await.json();
    let verdict = json!({"recordId": record["recordId"], "doubt": "it lacked a.txt"});
    client.post(&format!("{path}/verdict"), &verdict).await;
    let rejected = json!({"working": false, "outcome": "doubted", "verdict": "rejected"});
    assert_everywhere(&server, &job, &rejected).await;

    let plain = client.get(&format!("{path}/results")).await;
    let name = plain.headers["content-disposition"].to_str().unwrap();
    assert!(name.ends_with("\"results.doubted.ndjson\""), "{name}");
    let line = json!({"index": 0, "value": 1, "notes": ["a note"]});
    assert_eq!(plain.json(), line);
    let whole = client.get(&format!("{path}/results?misses=1")).await;
    assert_eq!(whole.json()["misses"]["paths"], json!(["a.txt"]));
}

#[tokio::test]
async fn job_of_a_removed_key_is_marked_although_a_new_key_has_its_name() {
    let server = TestServer::start().await;
    let body = json!({"code": "return 1"});
    let old = holder(&server, "ada", "submit").await;
    let old = old.submit(RUN, &body).await;
    assert_eq!(server.client.delete("/api/keys/ada").await.status, 204);
    let new = holder(&server, "ada", "submit").await;
    let new = new.submit(RUN, &body).await;
    let mut waiting = json!({"working": false, "waitsFor": "device"});
    assert_everywhere(&server, &new, &waiting).await;
    waiting["keyRemoved"] = true.into();
    assert_everywhere(&server, &old, &waiting).await;
    let cancel = format!("/api/jobs/{old}/cancel");
    server.client.post(&cancel, &json!({})).await;
    let cancelled = json!({"working": false, "keyRemoved": true, "outcome": "cancelled"});
    assert_everywhere(&server, &old, &cancelled).await;
}

#[tokio::test]
async fn script_has_the_condition_of_its_jobs() {
    let server = TestServer::start().await;
    let client = &server.client;
    let script = report(client, json!({})).await;
    let calls = json!({"job": {"code": "return 1", "session": "a", "items": [1]}});
    let has_condition = async |expected: Value| {
        eventually(async || {
            client.get(&script).await.json()["condition"] == expected
                && client.get("/api/sessions").await.json()["sessions"][0]["condition"] == expected
        })
        .await;
    };
    let work = async {
        has_condition(json!({"working": false, "waitsFor": "device"})).await;
        let mut worker = server.worker().await;
        let assigned = worker.assigned().await;
        has_condition(json!({"working": true})).await;
        worker.finish(&assigned, |_| returned("1")).await;
    };
    tokio::join!(client.post("/api/calls", &calls), work);
}
