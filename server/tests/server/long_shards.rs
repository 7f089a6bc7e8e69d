//! Tests of checkpoints, reported progress and job logs.

use std::time::Duration;

use serde_json::{Value, json};
use shared::ids::AttemptId;
use shared::limits::MAX_CHECKPOINT_BYTES;
use shared::wire::{ResultDetails, ShardResult, ShardUpdate, ToServer};

use crate::support::{Assigned, Offer, Response, TestServer, Worker, returned};

const SETTINGS: &[(&str, &str)] = &[("RECLAIM_SEC", "0")];

async fn start(job: Value) -> (TestServer, Worker, String, Assigned) {
    let server = TestServer::with(SETTINGS).await;
    let mut worker = server.worker().await;
    let id = server.client.submit("/api/jobs/run", &job).await;
    let assigned = worker.assigned().await;
    (server, worker, id, assigned)
}

/// Uploads a checkpoint of shard 0, or downloads it if `data` is empty.
async fn checkpoint(server: &TestServer, worker: &Worker, job: &str, data: &[u8]) -> Response {
    let path = format!("/api/content/checkpoints/{job}/0");
    let headers = [
        ("x-worker-token", &*worker.welcome().token),
        ("expect", "100-continue"),
    ];
    let method = if data.is_empty() { "GET" } else { "PUT" };
    server
        .client
        .without_key()
        .send(method, &path, &headers, data.to_vec())
        .await
}

pub(crate) async fn eventually(holds: impl AsyncFn() -> bool) {
    let wait = async {
        while !holds().await {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), wait)
        .await
        .unwrap();
}

fn lines(texts: &[&str]) -> Vec<String> {
    texts.iter().map(|it| (*it).to_owned()).collect()
}

#[tokio::test]
async fn checkpoint_survives_restart_and_is_deleted_on_completion() {
    let (server, worker, id, assigned) =
        start(json!({"code": "return 1", "units": 2, "unitsPerShard": 1})).await;
    assert!(!assigned.leaf.jobs[0].task.resumes());
    assert_eq!(checkpoint(&server, &worker, &id, b"").await.status, 204);
    assert_eq!(checkpoint(&server, &worker, &id, b"half").await.status, 201);
    let stranger = server.worker().await;
    for data in [&b""[..], b"forged"] {
        assert_eq!(checkpoint(&server, &stranger, &id, data).await.status, 409);
    }

    drop((worker, stranger));
    let data = server.stop().await;
    let database = data.path().join("cluster.db");
    let server = TestServer::on(data, SETTINGS).await;
    let mut worker = server.worker().await;
    let assigned = worker.assigned().await;
    assert!(assigned.leaf.jobs[0].task.resumes());
    assert_eq!(checkpoint(&server, &worker, &id, b"").await.text, "half");
    let too_large = vec![0; MAX_CHECKPOINT_BYTES + 1];
    assert_eq!(
        checkpoint(&server, &worker, &id, &too_large).await.status,
        413
    );

    let stored = || {
        let connection = rusqlite::Connection::open(&database).unwrap();
        connection
            .query_row("SELECT count(*) FROM checkpoints", (), |row| {
                row.get::<_, i64>(0)
            })
            .unwrap()
    };
    assert_eq!(stored(), 1);
    worker.compute_first(&assigned, 1).await;
    eventually(async || stored() == 0).await;
    assert_eq!(
        server.client.job(&id).await["task"]["shards"]["completed"],
        1
    );
}

#[tokio::test]
async fn checked_job_hides_checkpoints_from_other_devices() {
    let (server, mut liar, id, _) =
        start(json!({"code": "return 1", "redundancy": "quorum"})).await;
    assert_eq!(checkpoint(&server, &liar, &id, b"forged").await.status, 201);
    assert_eq!(checkpoint(&server, &liar, &id, b"").await.text, "forged");
    liar.send_message(&ToServer::Leave).await;
    let other_device = Offer {
        secret: 2,
        ..Offer::invited(&server.client.invite().await)
    };
    let mut honest = Worker::offer(&server.url, &other_device).await;
    honest.assigned().await;
    assert_eq!(checkpoint(&server, &honest, &id, b"").await.status, 204);
}

#[tokio::test]
async fn running_shard_reports_progress_and_logs_without_duplicates() {
    let (server, mut worker, id, assigned) = start(json!({"code": "return 1"})).await;
    let path = format!("/api/jobs/{id}/logs");
    let update = ShardUpdate {
        attempt: AttemptId {
            nonce: assigned.leaf.nonce,
            index: 0,
        },
        progress: Some(2_500),
        has_checkpoint: false,
        printed: 1,
        lines: lines(&["[log] one"]),
    };
    worker.send_message(&ToServer::Update(update)).await;
    eventually(async || server.client.job(&id).await["progress"] == 0.25).await;
    let first = "{\"seq\":1,\"shard\":0,\"line\":\"[log] one\"}\n";
    assert_eq!(server.client.get(&path).await.text, first);

    let details = ResultDetails {
        logs: lines(&["[log] one", "[log] two"]),
        ..ResultDetails::default()
    };
    let result = |_| ShardResult {
        details: Some(Box::new(details.clone())),
        ..returned("1")
    };
    let follow = format!("{path}?after=1&follow=1");
    let (followed, _) = tokio::join!(server.client.get(&follow), worker.finish(&assigned, result));
    let second = "{\"seq\":2,\"shard\":0,\"line\":\"[log] two\"}\n";
    assert_eq!(followed.text.trim_start(), second);
    assert_eq!(server.client.job(&id).await["progress"], Value::Null);

    let server = TestServer::on(server.stop().await, SETTINGS).await;
    assert_eq!(
        server.client.get(&path).await.text,
        [first, second].concat()
    );
    assert_eq!(
        server.client.get(&format!("{path}?after=x")).await.status,
        400
    );
    server.client.delete(&format!("/api/jobs/{id}")).await;
    assert_eq!(server.client.get(&path).await.status, 404);
}

#[tokio::test]
async fn checkpoints_stay_within_the_share_of_their_key() {
    let server = TestServer::with(&[("STORAGE_MAX_BYTES", "24mb")]).await;
    let mut worker = server.worker().await;
    let ada = crate::keys::holder(&server, "ada", "submit").await;
    let mut jobs = Vec::new();
    for _ in 0..3 {
        jobs.push(
            ada.submit("/api/jobs/run", &json!({"code": "return 1"}))
                .await,
        );
        worker.assigned().await;
    }
    for (job, bytes, status) in [
        (0, 16_000_000, 201),
        (1, 16_000_000, 507),
        (2, 1_000_000, 201),
    ] {
        let response = checkpoint(&server, &worker, &jobs[job], &vec![1; bytes]).await;
        assert_eq!(response.status, status, "{}", response.text);
    }
    let other = server
        .client
        .send("POST", "/api/files", &[], vec![2; 100_000]);
    assert_eq!(other.await.status, 201);

    // A shard may save one checkpoint a second. Replacing one needs no further quota.
    tokio::time::sleep(Duration::from_millis(1100)).await;
    let replaced = checkpoint(&server, &worker, &jobs[0], &vec![3; 16_000_000]).await;
    assert_eq!(replaced.status, 201, "{}", replaced.text);
}
