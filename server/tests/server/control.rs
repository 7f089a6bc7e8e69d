//! Pausing, resuming and ending jobs.

use serde_json::{Value, json};

use crate::support::{Client, Process, TestServer, Worker, returned, value};

fn sharded(total: u64) -> Value {
    json!({
        "code": "return 1", "executionModel": "sharded", "allowDowngrade": false,
        "shardConfig": {"totalUnits": total, "unitsPerShard": 1},
        "reducer": {"type": "sum", "fields": ["hits", "samples"]},
    })
}

async fn control(client: &Client, id: &str, what: &str) -> Value {
    let response = client
        .post(&format!("/api/jobs/{id}/{what}"), &json!({}))
        .await;
    assert_eq!(response.status, 200, "{}", response.text);
    response.json()
}

async fn rejection(client: &Client, id: &str, what: &str) -> String {
    let response = client
        .post(&format!("/api/jobs/{id}/{what}"), &json!({}))
        .await;
    response.error(400)
}

#[tokio::test]
async fn paused_job_survives_kill_and_finishes_after_resume() {
    let directory = tempfile::tempdir().unwrap();
    let server = Process::start(directory.path(), &[]);
    let id = server.client.submit("/api/jobs/run-js", &sharded(10)).await;
    for _ in 0..2 {
        let paused = control(&server.client, &id, "pause").await;
        assert_eq!(
            paused,
            json!({"ok": true, "jobId": id, "controlState": "paused"})
        );
    }
    server.kill();
    let server = Process::start(directory.path(), &[("RECLAIM_SEC", "0")]);
    let state = server.client.job(&id).await;
    assert_eq!(
        (
            &state["controlState"],
            &state["task"]["controlState"],
            &state["status"]
        ),
        (&json!("paused"), &json!("paused"), &json!("running"))
    );
    let mut worker = Worker::join(&server.url, &server.client.invite().await).await;
    let other = server
        .client
        .submit("/api/jobs", &json!({"a": 1, "b": 1}))
        .await;
    let assigned = worker.assigned().await;
    assert_eq!(
        assigned.leaf.jobs[0].job.to_string(),
        other,
        "not the paused one"
    );
    worker.finish(&assigned, |_| returned("2")).await;
    worker.all_disposed(1).await;

    let resumed = control(&server.client, &id, "resume").await;
    assert_eq!(resumed["controlState"], "running");
    let mut left = 10;
    while left > 0 {
        let assigned = worker.assigned().await;
        worker.finish(&assigned, |_| returned(&value(1))).await;
        worker.all_disposed(assigned.attempts()).await;
        left -= assigned.attempts();
    }
    assert_eq!(server.client.job(&id).await["status"], "done");
    assert_eq!(rejection(&server.client, &id, "pause").await, "terminal");
    assert_eq!(rejection(&server.client, &id, "cancel").await, "terminal");
}

#[tokio::test]
async fn concurrent_pause_and_resume_requests_all_succeed() {
    let server = TestServer::start().await;
    let client = &server.client;
    let id = client.submit("/api/jobs/run-js", &sharded(5)).await;
    for _ in 0..30 {
        let (paused, resumed, again) = tokio::join!(
            control(client, &id, "pause"),
            control(client, &id, "resume"),
            control(client, &id, "pause"),
        );
        assert_eq!(
            [&paused, &resumed, &again].map(|response| &response["controlState"]),
            ["paused", "running", "paused"]
        );
    }
}

#[tokio::test]
async fn cancelled_job_is_failed_and_late_results_are_stale() {
    let server = TestServer::start().await;
    let mut worker = server.worker().await;
    let id = server
        .client
        .submit("/api/jobs/run-js", &sharded(1_000_000_000))
        .await;
    let assigned = worker.assigned().await;
    let cancelled = control(&server.client, &id, "cancel").await;
    assert_eq!(cancelled["controlState"], "cancelled");
    let state = server.client.job(&id).await;
    assert_eq!(
        (
            &state["status"],
            &state["controlState"],
            &state["error"],
            &state["result"]
        ),
        (
            &json!("failed"),
            &json!("cancelled"),
            &json!("stopped_by_client"),
            &Value::Null
        )
    );
    worker.finish(&assigned, |_| returned(&value(1))).await;
    let disposed = worker.all_disposed(assigned.attempts()).await;
    assert!(
        disposed.contains_key(&shared::wire::Disposition::Stale),
        "{disposed:?}"
    );
    assert_eq!(rejection(&server.client, &id, "resume").await, "terminal");
}

/// Submits a huge job and completes one assignment of it. Returns its id and the number of completed shards.
async fn begun(client: &Client, worker: &mut Worker) -> (String, u64) {
    let id = client
        .submit("/api/jobs/run-js", &sharded(1_000_000_000))
        .await;
    let first = worker.assigned().await;
    worker.finish(&first, |_| returned(&value(1))).await;
    worker.all_disposed(first.attempts()).await;
    (id, first.attempts() as u64)
}

#[tokio::test]
async fn cancelled_job_keeps_its_partial_aggregate() {
    let server = TestServer::start().await;
    let mut worker = server.worker().await;
    let (id, counted) = begun(&server.client, &mut worker).await;
    control(&server.client, &id, "cancel").await;
    for state in [
        server.client.job(&id).await,
        server.client.job_without_result(&id).await,
    ] {
        assert_eq!(state["error"], "stopped_by_client");
        assert_eq!(state["result"], Value::Null);
        assert_eq!(
            (
                &state["partial"]["completedShards"],
                &state["partial"]["aggregate"]
            ),
            (
                &json!(counted),
                &json!({"hits": counted, "samples": counted})
            )
        );
    }
}

#[tokio::test]
async fn failed_job_keeps_its_partial_aggregate() {
    let server = TestServer::start().await;
    let mut worker = server.worker().await;
    let (id, counted) = begun(&server.client, &mut worker).await;
    let second = worker.assigned().await;
    worker.finish(&second, |_| returned("{}")).await;
    let mut follower = server.client.stream(&id).await;
    while follower.next().await.is_some() {}
    let state = server.client.job(&id).await;
    assert_eq!(state["status"], "failed");
    let hits = state["partial"]["aggregate"]["hits"].as_u64();
    assert_eq!(hits, Some(counted), "{state}");
}

#[tokio::test]
async fn pause_gets_503_when_its_commit_times_out() {
    let server = TestServer::start().await;
    let id = server.client.submit("/api/jobs/run-js", &sharded(10)).await;
    let database = server.directory.path().join("cluster.db");
    let other = rusqlite::Connection::open(database).unwrap();
    other.execute_batch("BEGIN IMMEDIATE").unwrap();
    let path = format!("/api/jobs/{id}/pause");
    let rejected = server.client.post(&path, &json!({})).await;
    assert_eq!(
        rejected.error(503),
        "The server cannot use its database: the database did not respond in time; the change may still be applied."
    );
    assert_eq!(server.client.job(&id).await["controlState"], "running");
    other.execute_batch("ROLLBACK").unwrap();
    let paused = control(&server.client, &id, "pause").await;
    assert_eq!(paused["controlState"], "paused");
}
