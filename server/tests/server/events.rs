//! The live events of sharded jobs (`docs/API.md`).

use serde_json::{Value, json};
use shared::wire::{
    ErrorText, ResultBatch, ResultDetails, ResultRow, ResultStatus, ShardResult, ToServer,
};

use crate::support::{Client, Process, TestServer, Worker, returned};

fn sharded(total: u64, reducer: &Value) -> Value {
    json!({
        "code": "return 1", "args": {"x": 1}, "executionModel": "sharded", "allowDowngrade": false,
        "shardConfig": {"totalUnits": total, "unitsPerShard": 1}, "reducer": reducer,
    })
}

async fn page(client: &Client, id: &str, query: &str) -> Value {
    let response = client.get(&format!("/api/jobs/{id}/events{query}")).await;
    assert_eq!(response.status, 200, "{}", response.text);
    response.json()
}

fn kinds(page: &Value) -> Vec<&str> {
    let events = page["events"].as_array().unwrap();
    events
        .iter()
        .map(|event| event["type"].as_str().unwrap())
        .collect()
}

/// Completes every attempt until the job ends. Shard 0 throws.
async fn work_off(worker: &mut Worker, client: &Client, id: &str) {
    while client.job(id).await["status"] == "running" {
        let assigned = worker.assigned().await;
        let given = assigned.leaf.jobs[0].shards.clone();
        let result = |attempt: shared::ids::AttemptId| match given[attempt.index as usize].0.0 {
            0 => thrown(),
            shard => returned(&format!("{{\"shard\":{shard}}}")),
        };
        worker.finish(&assigned, result).await;
        worker.all_disposed(assigned.attempts()).await;
    }
}

fn thrown() -> ShardResult {
    ShardResult {
        status: ResultStatus::Threw,
        duration_us: 1,
        value: None,
        details: Some(Box::new(ResultDetails {
            error: Some(ErrorText {
                message: "boom".into(),
                stack: None,
            }),
            ..ResultDetails::default()
        })),
    }
}

#[tokio::test]
async fn results_keep_their_infinities_and_digits() {
    let server = TestServer::start().await;
    let client = &server.client;
    let request = sharded(1, &json!({"type": "collect"}));
    let id = client.submit("/api/jobs/run-js", &request).await;
    let mut worker = server.worker().await;
    let assigned = worker.assigned().await;
    let value = "[-1e999,123456789012345678901234567890]";
    worker.finish(&assigned, |_| returned(value)).await;
    worker.all_disposed(1).await;
    let text = client.get(&format!("/api/jobs/{id}/events")).await.text;
    assert!(text.contains(&format!(r#""result":{value}"#)), "{text}");
}

#[tokio::test]
async fn shard_events_have_distinct_ids_and_the_last_event_has_the_collected_results() {
    let server = TestServer::start().await;
    let client = &server.client;
    let reducer = json!({"type": "collect"});
    let id = client
        .submit("/api/jobs/run-js", &sharded(3, &reducer))
        .await;
    let mut worker = server.worker().await;
    let assigned = worker.assigned().await;
    worker
        .finish(&assigned, |attempt| {
            returned(&format!("{{\"n\":{}}}", attempt.index))
        })
        .await;
    worker.all_disposed(3).await;

    let whole = page(client, &id, "").await;
    assert_eq!(
        kinds(&whole),
        [
            "job_started",
            "shard_done",
            "shard_done",
            "shard_done",
            "job_done"
        ]
    );
    let events = &whole["events"];
    assert_ne!(events[1]["childJobId"], events[2]["childJobId"]);
    let last = events[4]["result"]["aggregate"].as_array().unwrap();
    let values: Vec<_> = last.iter().map(|row| row["returnValue"].clone()).collect();
    assert_eq!(json!(values), json!([{"n": 0}, {"n": 1}, {"n": 2}]));
}

#[tokio::test]
async fn job_done_event_omits_collection_over_two_mib() {
    let server = TestServer::start().await;
    let client = &server.client;
    let reducer = json!({"type": "collect"});
    let id = client
        .submit("/api/jobs/run-js", &sharded(3, &reducer))
        .await;
    let mut worker = server.worker().await;
    let assigned = worker.assigned().await;
    let large = json!("x".repeat(1_000_000)).to_string();
    let nonce = assigned.leaf.nonce;
    for index in 0..3 {
        let result = returned(&large);
        let rows = vec![ResultRow { index, result }];
        worker
            .send_message(&ToServer::Results(vec![ResultBatch { nonce, rows }]))
            .await;
    }
    worker.all_disposed(3).await;
    let end = page(client, &id, "?after=4").await;
    assert_eq!(kinds(&end), ["job_done"]);
    let event = &end["events"][0];
    assert_eq!(event["payloadTruncated"], true);
    assert_eq!(event["result"]["aggregate"], json!([]));
    assert_eq!(event["result"]["completedShards"], 3);
}

#[tokio::test]
async fn shard_failed_event_includes_the_error() {
    let server = TestServer::start().await;
    let client = &server.client;
    let reducer = json!({"type": "sum", "fields": ["*"]});
    let id = client
        .submit("/api/jobs/run-js", &sharded(2, &reducer))
        .await;
    let mut worker = server.worker().await;
    work_off(&mut worker, client, &id).await;
    let all = page(client, &id, "").await;
    let failed = all["events"]
        .as_array()
        .unwrap()
        .iter()
        .find(|it| it["type"] == "shard_failed");
    let failed = failed.unwrap();
    assert_eq!(
        (
            &failed["error"],
            &failed["shardIndex"],
            &failed["failedShards"]
        ),
        (&json!("boom"), &json!(0), &json!(1))
    );
}

#[tokio::test]
async fn event_buffer_is_bounded_and_sequence_survives_kill() {
    let directory = tempfile::tempdir().unwrap();
    let server = Process::start(directory.path(), &[("JOB_EVENT_BUFFER_SIZE", "100")]);
    let reducer = json!({"type": "max", "field": "shard"});
    let body = sharded(1000, &reducer);
    let id = server.client.submit("/api/jobs/run-js", &body).await;
    let mut worker = Worker::join(&server.url, &server.client.invite().await).await;
    let mut done = 0;
    while done < 200 {
        let assigned = worker.assigned().await;
        worker
            .finish(&assigned, |_| returned(r#"{"shard":1}"#))
            .await;
        worker.all_disposed(assigned.attempts()).await;
        done += u64::from(assigned.attempts());
    }
    let before = page(&server.client, &id, "?limit=1000").await;
    assert_eq!(
        before["events"].as_array().unwrap().len(),
        100,
        "a page holds what is kept"
    );
    assert_eq!(before["nextSeq"], done + 2);
    assert_eq!(before["firstSeq"], done + 2 - 100);
    assert_eq!(before["droppedBeforeSeq"], done + 1 - 100);
    server.kill();
    let server = Process::start(directory.path(), &[]);
    let after = page(&server.client, &id, &format!("?after={}", done + 1)).await;
    assert!(
        after["nextSeq"].as_u64() > Some(done + 1),
        "no number comes twice"
    );
    assert!(kinds(&after).is_empty());
    server
        .client
        .post(&format!("/api/jobs/{id}/cancel"), &json!({}))
        .await;
    let ended = page(&server.client, &id, &format!("?after={}", done + 1)).await;
    assert_eq!(kinds(&ended), ["job_cancelled"]);
    assert_eq!(ended["events"][0]["reason"], "stopped_by_client");
    server.kill();
    let server = Process::start(directory.path(), &[]);
    let stored = page(&server.client, &id, "").await;
    assert_eq!(kinds(&stored), ["job_started", "job_cancelled"]);
}
