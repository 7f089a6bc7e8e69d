//! Tests of the `onShardError` policies for shards that fail on every worker.

use serde_json::{Value, json};
use shared::wire::{ResultBatch, ResultRow, ResultStatus, ShardResult, ToServer};

use crate::support::{Client, TestServer, Worker, returned};

fn job(reducer: &Value, on_shard_error: &str) -> Value {
    json!({
        "code": "return 1", "executionModel": "sharded", "allowDowngrade": false,
        "shardConfig": {"totalUnits": 10, "unitsPerShard": 1}, "reducer": reducer,
        "onShardError": on_shard_error, "priority": 5,
    })
}

/// Runs the job with shards 3 and 7 failing each time.
async fn run(worker: &mut Worker, client: &Client, id: &str) -> Value {
    loop {
        let assigned = worker.assigned().await;
        let shards = assigned.leaf.jobs[0].shards.clone();
        worker
            .finish(&assigned, |attempt| {
                match shards[attempt.index as usize].0.0 {
                    3 | 7 => ShardResult::failed(ResultStatus::Threw, 1, "boom".into()),
                    shard => returned(&format!("{{\"n\":{shard}}}")),
                }
            })
            .await;
        worker.all_disposed(assigned.attempts()).await;
        let state = client.job(id).await;
        if state["status"] != "running" {
            return state;
        }
    }
}

#[tokio::test]
async fn skip_policy_omits_and_lists_failed_shards() {
    let server = TestServer::start().await;
    let reducer = json!({"type": "sum", "fields": ["n"]});
    let body = job(&reducer, "skip");
    let id = server.client.submit("/api/jobs/run-js", &body).await;
    let mut worker = server.worker().await;
    let state = run(&mut worker, &server.client, &id).await;
    assert_eq!(state["status"], "done", "{state}");
    assert_eq!(state["result"]["aggregate"], json!({"n": 45 - 3 - 7}));
    assert_eq!(state["result"]["skippedShards"], json!([3, 7]));
    assert_eq!(state["result"]["skippedCount"], 2);
    assert_eq!(state["result"]["completedShards"], 8);
    assert_eq!(
        state["task"]["shards"],
        json!({"total": 10, "completed": 10, "failed": 2})
    );
    assert_eq!(state["task"]["onShardError"], "skip");
    assert_eq!(state["task"]["priority"], 5);
}

#[tokio::test]
async fn first_errors_survive_a_restart_until_their_shards_are_retried() {
    let server = TestServer::start().await;
    let body = job(&json!({"type": "sum", "fields": ["n"]}), "skip");
    let id = server.client.submit("/api/jobs/run-js", &body).await;
    run(&mut server.worker().await, &server.client, &id).await;
    let shards = format!("/api/jobs/{id}/shards");
    let errors = server.client.get(&shards).await.json()["tally"]["errors"].take();
    let first = ["message", "count", "firstShard"].map(|name| &errors[0][name]);
    assert_eq!(json!(first), json!(["boom", 2, 3]));

    let server = TestServer::on(server.stop().await, &[]).await;
    let tally = server.client.get(&shards).await.json()["tally"].take();
    assert_eq!(
        (&tally["errors"], &tally["otherErrors"]),
        (&errors, &json!(0))
    );
    server
        .client
        .post(&format!("/api/jobs/{id}/retry"), &json!({}))
        .await;
    run(&mut server.worker().await, &server.client, &id).await;
    let tally = server.client.get(&shards).await.json()["tally"].take();
    assert_eq!(tally["errors"][0]["count"], 2);
}

#[tokio::test]
async fn collect_reducer_omits_skipped_shards() {
    let server = TestServer::start().await;
    let body = job(&json!({"type": "collect"}), "skip");
    let id = server.client.submit("/api/jobs/run-js", &body).await;
    let mut worker = server.worker().await;
    let state = run(&mut worker, &server.client, &id).await;
    let rows = state["result"]["aggregate"].as_array().unwrap();
    let values: Vec<_> = rows.iter().map(|it| &it["returnValue"]["n"]).collect();
    assert_eq!(json!(values), json!([0, 1, 2, 4, 5, 6, 8, 9]));
    assert_eq!(state["result"]["skippedShards"], json!([3, 7]));
}

#[tokio::test]
async fn retry_of_a_cancelled_job_runs_its_failed_and_unfinished_shards() {
    let server = TestServer::start().await;
    let client = &server.client;
    let order = async |id: &str, order: &str| {
        let path = format!("/api/jobs/{id}/{order}");
        client.post(&path, &json!({})).await.status
    };
    let body = job(&json!({"type": "count"}), "fold");
    let counting = client.submit("/api/jobs/run-js", &body).await;
    order(&counting, "cancel").await;
    assert_eq!(order(&counting, "retry").await, 409);

    let body = job(&json!({"type": "collect"}), "fold");
    let id = client.submit("/api/jobs/run-js", &body).await;
    let mut worker = server.worker().await;
    // Shard 2 fails, and shard 8 never ends.
    while client.job(&id).await["task"]["shards"]["completed"] != 9 {
        let assigned = worker.assigned().await;
        let attempts = (0..).zip(assigned.shards());
        let rows = attempts.filter_map(|(index, (_, shard))| {
            let result = match shard {
                2 => ShardResult::failed(ResultStatus::Threw, 1, "boom".into()),
                8 => return None,
                _ => returned("{\"n\":-1}"),
            };
            Some(ResultRow { index, result })
        });
        let (nonce, rows) = (assigned.leaf.nonce, Vec::from_iter(rows));
        let count = u32::try_from(rows.len()).unwrap();
        if count > 0 {
            let results = ToServer::Results(vec![ResultBatch { nonce, rows }]);
            worker.send_message(&results).await;
            worker.all_disposed(count).await;
        }
    }
    order(&id, "pause").await;
    order(&id, "cancel").await;

    let server = TestServer::on(server.stop().await, &[]).await;
    let (client, retry) = (&server.client, format!("/api/jobs/{id}/retry"));
    assert_eq!(client.post(&retry, &json!({})).await.status, 200);
    let state = run(&mut server.worker().await, client, &id).await;
    let rows = state["result"]["aggregate"].as_array().unwrap();
    let values = Vec::from_iter(rows.iter().map(|it| &it["returnValue"]["n"]));
    assert_eq!(json!(values), json!([-1, -1, 2, -1, -1, -1, -1, -1, 8, -1]));
    assert_eq!(
        state["task"]["shards"],
        json!({"total": 10, "completed": 10, "failed": 0})
    );
}

#[tokio::test]
async fn fail_policy_fails_the_job_on_shard_error() {
    let server = TestServer::start().await;
    let reducer = json!({"type": "sum", "fields": ["n"]});
    let body = job(&reducer, "fail");
    let id = server.client.submit("/api/jobs/run-js", &body).await;
    let mut worker = server.worker().await;
    let state = run(&mut worker, &server.client, &id).await;
    assert_eq!(state["status"], "failed");
    let text = state["error"].as_str().unwrap();
    let ends = [3, 7].map(|shard| format!("Shard {shard} failed after 3/3 attempts: boom"));
    assert!(ends.contains(&text.to_owned()), "{text}");
    let for_people =
        [3, 7].map(|shard| json!(format!("boom\nThis error in shard {shard} ended the job.")));
    assert!(for_people.contains(&state["errorMessage"]), "{state}");
    let fields = [3, 7].map(|shard| json!({"shard": shard, "kind": "other", "message": "boom"}));
    assert!(fields.contains(&state["failure"]), "{state}");
}

#[tokio::test]
async fn download_of_a_job_that_is_not_done_is_named_partial() {
    let server = TestServer::start().await;
    let (client, body) = (&server.client, job(&json!({"type": "collect"}), "fold"));
    let cancelled = client.submit("/api/jobs/run-js", &body).await;
    client
        .post(&format!("/api/jobs/{cancelled}/cancel"), &json!({}))
        .await;
    let done = client.submit("/api/jobs/run-js", &body).await;
    run(&mut server.worker().await, client, &done).await;
    for (id, stem) in [(cancelled, "results.partial"), (done, "results")] {
        for format in ["csv", "json", "ndjson"] {
            let response = client
                .get(&format!("/api/jobs/{id}/results?format={format}"))
                .await;
            let disposition = response.headers["content-disposition"].to_str().unwrap();
            assert!(
                disposition.ends_with(&format!("\"{stem}.{format}\"")),
                "{disposition}"
            );
        }
    }
}
