//! The storage quota is freed by acknowledging the results of calls, and by deleting jobs.

use std::time::Duration;

use serde_json::{Value, json};
use shared::ids::Digest32;

use crate::support::{Assigned, Response, TestServer, Worker, returned};

const PATH: &str = "/api/calls";
/// Holds two of the tests' files, but not three.
const QUOTA: &[(&str, &str)] = &[("STORAGE_MAX_BYTES", "10mb")];

fn file(number: u8) -> Vec<u8> {
    vec![number; 4 << 20]
}

async fn upload(server: &TestServer, token: &str, job: &str, shard: u8) -> Response {
    let path = format!("/api/content/results/{job}?shard={shard}");
    let client = server.client.without_key();
    client
        .send("POST", &path, &[("x-worker-token", token)], file(shard))
        .await
}

async fn is_stored(server: &TestServer, number: u8) -> bool {
    let path = format!("/api/files/{}", Digest32::of(&file(number)));
    server
        .client
        .send("HEAD", &path, &[], Vec::new())
        .await
        .status
        == 200
}

/// Submits three calls, of which the worker gets all. The task returns the response.
async fn calls(
    server: &TestServer,
    worker: &mut Worker,
    query: &str,
) -> (String, Assigned, tokio::task::JoinHandle<Response>) {
    let (client, path) = (server.client.clone(), format!("{PATH}{query}"));
    let body = json!({"job": {"code": "return item", "items": [0, 1, 2]}});
    let response = tokio::spawn(async move { client.post(&path, &body).await });
    let assigned = worker.assigned().await;
    assert_eq!(assigned.attempts(), 3);
    (assigned.leaf.jobs[0].job.to_string(), assigned, response)
}

fn first_line(response: &Response) -> Value {
    serde_json::from_str(response.text.lines().next().unwrap()).unwrap()
}

#[tokio::test]
async fn acknowledged_calls_may_return_more_than_the_quota() {
    let server = TestServer::with(QUOTA).await;
    let (client, mut worker) = (&server.client, server.worker().await);
    let token = worker.welcome().token.clone();
    let (id, assigned, response) = calls(&server, &mut worker, "?acknowledge=1").await;
    for shard in [0, 1] {
        assert_eq!(upload(&server, &token, &id, shard).await.status, 200);
    }
    worker.compute_first(&assigned, 1).await;
    worker.all_disposed(1).await;

    // The third file waits for a client that is slower than the server's minimum wait.
    let (third, _) = tokio::join!(upload(&server, &token, &id, 2), async {
        tokio::time::sleep(Duration::from_secs(2)).await;
        client.post(PATH, &json!({"received": {&id: 1}})).await
    });
    assert_eq!(third.status, 200, "{}", third.text);
    assert!(!is_stored(&server, 0).await && is_stored(&server, 1).await);

    worker.finish(&assigned, |_| returned("1")).await;
    assert_eq!(first_line(&response.await.unwrap())["acknowledge"], true);
    let again = client.post(PATH, &json!({"follow": {&id: 1}})).await;
    assert_eq!(first_line(&again)["seq"], 2);
    let has_copy = async || {
        let events = client.get(&format!("/api/jobs/{id}/events")).await;
        events.text.contains("shard_done")
    };
    assert!(has_copy().await);
    client.post(PATH, &json!({"received": {&id: 3}})).await;
    assert!(!has_copy().await, "the event log must not keep the results");
    assert!(!is_stored(&server, 1).await && !is_stored(&server, 2).await);
    let state = client.job(&id).await;
    assert_eq!(
        (&state["status"], &state["result"]["items"]),
        (&json!("done"), &json!(3))
    );
    let gone = client.get(&format!("/api/jobs/{id}/results")).await;
    assert!(gone.error(410).contains("run that program again"));
    client
        .post(&format!("/api/jobs/{id}/retry"), &json!({}))
        .await
        .error(410);
}

#[tokio::test]
async fn unacknowledged_calls_keep_results_until_job_is_deleted() {
    let server = TestServer::with(QUOTA).await;
    let (client, mut worker) = (&server.client, server.worker().await);
    let token = worker.welcome().token.clone();
    let (id, assigned, response) = calls(&server, &mut worker, "").await;
    for shard in [0, 1] {
        assert_eq!(upload(&server, &token, &id, shard).await.status, 200);
    }
    upload(&server, &token, &id, 2).await.error(503);
    worker.finish(&assigned, |_| returned("1")).await;
    assert_eq!(
        first_line(&response.await.unwrap()).get("acknowledge"),
        None
    );

    client.post(PATH, &json!({"received": {&id: 3}})).await;
    let results = client.get(&format!("/api/jobs/{id}/results")).await;
    assert_eq!(results.text.lines().count(), 3);
    let store = || client.send("POST", "/api/files", &[], file(9));
    let full = store().await.error(507);
    assert!(
        full.contains("Delete jobs") && full.contains("STORAGE_MAX_BYTES"),
        "{full}"
    );
    assert_eq!(client.delete(&format!("/api/jobs/{id}")).await.status, 204);
    assert_eq!(store().await.status, 201);
}

#[tokio::test]
async fn results_after_the_acknowledged_seq_stay_readable_in_completion_order() {
    let server = TestServer::with(QUOTA).await;
    let (client, mut worker) = (&server.client, server.worker().await);
    let (id, assigned, response) = calls(&server, &mut worker, "?acknowledge=1").await;
    worker.finish(&assigned, |_| returned("1")).await;
    response.await.unwrap();
    client.post(PATH, &json!({"received": {&id: 1}})).await;

    let path = format!("/api/jobs/{id}/results");
    for (query, expected) in [("after=1", vec![2, 3]), ("after=2&follow=1", vec![3])] {
        let rest = client.get(&format!("{path}?order=done&{query}")).await;
        assert_eq!(rest.status, 200, "{}", rest.text);
        let seqs: Vec<u64> = rest
            .text
            .lines()
            .filter_map(|line| serde_json::from_str::<Value>(line).ok()?["seq"].as_u64())
            .collect();
        assert_eq!(seqs, expected, "{query}");
    }
    for query in ["order=done", "order=done&after=0", "from=1", "after=1"] {
        let gone = client.get(&format!("{path}?{query}")).await.error(410);
        assert!(gone.contains("keeps the others"), "{gone}");
    }
}

#[tokio::test]
async fn results_of_a_job_over_a_dataset_can_be_acknowledged() {
    let server = TestServer::with(QUOTA).await;
    let client = &server.client;
    let dataset = client.send("POST", "/api/datasets?format=ndjson", &[], b"1\n2\n".into());
    let mut job = json!({"code": "return 1", "items": dataset.await.json()["dataset"]});
    let id = client.submit("/api/jobs/run?acknowledge=1", &job).await;
    tokio::spawn(server.worker().await.work(|_| "1".to_owned()));
    let results = format!("/api/jobs/{id}/results?order=done");
    client.get(&format!("{results}&follow=1")).await;

    client.post(PATH, &json!({"received": {&id: 1}})).await;
    let rest = client.get(&format!("{results}&after=1")).await;
    assert_eq!(first_line(&rest)["seq"], 2);
    let gone = client.get(&results).await.error(410);
    assert!(gone.contains("run that command again"), "{gone}");

    job["reducer"] = json!({"type": "count"});
    let refused = client.post("/api/jobs/run?acknowledge=1", &job).await;
    assert!(refused.error(400).contains("neither reducer nor reuse"));
}

/// Polls a job until `is_reached` accepts its state.
async fn until(server: &TestServer, job: &str, is_reached: impl Fn(&Value) -> bool) {
    let reached = async {
        while !is_reached(&server.client.job(job).await) {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), reached)
        .await
        .unwrap();
}

#[tokio::test]
async fn job_waits_with_a_reason_until_its_result_file_fits() {
    let server = TestServer::with(QUOTA).await;
    let (client, mut worker) = (&server.client, server.worker().await);
    let token = worker.welcome().token.clone();
    let other = client.send("POST", "/api/files", &[], file(9)).await.json();
    let (id, ..) = calls(&server, &mut worker, "").await;
    assert_eq!(upload(&server, &token, &id, 0).await.status, 200);
    upload(&server, &token, &id, 1).await.error(503);
    until(&server, &id, |state| {
        state["waiting"].to_string().contains("storage space")
    })
    .await;

    client
        .delete(&format!("/api/files/{}", other["hash"].as_str().unwrap()))
        .await;
    until(&server, &id, |state| state["waiting"].is_null()).await;
    assert_eq!(upload(&server, &token, &id, 1).await.status, 200);
}

#[tokio::test]
async fn cancelled_job_delivers_its_finished_results() {
    let server = TestServer::start().await;
    let (client, mut worker) = (&server.client, server.worker().await);
    let (id, assigned, _) = calls(&server, &mut worker, "").await;
    worker.compute_first(&assigned, 2).await;
    worker.all_disposed(2).await;
    client
        .post(&format!("/api/jobs/{id}/cancel"), &json!({}))
        .await;

    let table = client
        .get(&format!("/api/jobs/{id}/results?format=csv"))
        .await;
    assert_eq!(table.text.lines().count(), 1 + 2, "{}", table.text);
    let followed = client.post(PATH, &json!({"follow": {&id: 1}})).await;
    assert_eq!(first_line(&followed)["seq"], 2);
    assert!(!followed.text.contains("abandoned"), "{}", followed.text);
}

#[cfg(target_os = "linux")]
mod root {
    use super::*;

    #[tokio::test]
    async fn job_whose_result_does_not_fit_on_the_disk_names_the_disk() {
        let directory = tempfile::tempdir().unwrap();
        // The reserve of 1 GiB, the database, one file, and more than the margin that counts as full.
        let _disk = testkit::SmallDisk::mount(directory.path(), "size=1032m,mode=700").unwrap();
        let server = TestServer::on(directory, &[("STORAGE_MAX_BYTES", "5gb")]).await;
        let mut worker = server.worker().await;
        let token = worker.welcome().token.clone();
        let (id, _assigned, _response) = calls(&server, &mut worker, "").await;
        assert_eq!(upload(&server, &token, &id, 0).await.status, 200);
        upload(&server, &token, &id, 1).await.error(503);
        let waiting = loop {
            match server.client.job(&id).await["waiting"].as_str() {
                Some(text) if text.starts_with("storage") => break text.to_owned(),
                Some(_) | None => tokio::time::sleep(Duration::from_millis(50)).await,
            }
        };
        assert!(waiting.contains("disk is nearly full"), "{waiting}");
    }
}
