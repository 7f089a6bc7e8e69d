//! Tests of result verification: trust, detection of wrong results, and reputation across restarts.

use std::time::Duration;

use rusqlite::Connection;
use serde_json::{Value, json};
use shared::wire::ByeReason;
use tempfile::TempDir;

use crate::support::{Client, Offer, Process, TestServer, Worker, value};

const LIAR: u8 = 9;

fn device(number: u8, invite: &str) -> Offer {
    Offer {
        worker: format!("device-{number}"),
        secret: number,
        ..Offer::invited(invite)
    }
}

/// Joins three honest devices, and one that returns a wrong result.
async fn join_all(url: &str, client: &Client) {
    let invite = client.invite().await;
    for number in [1, 2, 3, LIAR] {
        let result = if number == LIAR {
            |_| value(1_000)
        } else {
            value
        };
        let worker = Worker::offer(url, &device(number, &invite)).await;
        tokio::spawn(worker.work(result));
    }
}

/// Runs a job to its end.
async fn run(client: &Client, redundancy: &str) -> Value {
    let request = json!({
        "code": "return 1", "units": 60, "unitsPerShard": 1, "redundancy": redundancy,
        "reducer": {"type": "sum", "fields": ["hits", "samples"]},
    });
    let job = client.submit("/api/jobs/run", &request).await;
    loop {
        let state = client.job(&job).await;
        if ["done", "failed"].contains(&state["status"].as_str().unwrap()) {
            return state;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

async fn workers(client: &Client) -> Value {
    client.get("/api/workers").await.json()
}

async fn until<T>(mut poll: impl AsyncFnMut() -> Option<T>) -> T {
    for _ in 0..1_000 {
        if let Some(found) = poll().await {
            return found;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    panic!("it has not come about in ten seconds");
}

fn stored(directory: &TempDir, sql: &str) -> Option<u64> {
    let database = Connection::open(directory.path().join("data/cluster.db")).unwrap();
    database.query_row(sql, (), |row| row.get(0)).ok()
}

#[tokio::test]
async fn three_strikes_across_restarts_ban_a_device_until_unbanned() {
    let directory = tempfile::tempdir().unwrap();
    let server = Process::start(directory.path(), &[]);
    join_all(&server.url, &server.client).await;
    for strikes in 1..=2 {
        let state = run(&server.client, "quorum").await;
        assert_eq!(state["result"]["aggregate"]["hits"], 59 * 30, "{state}");
        assert_eq!(state["checks"]["refutedWorkers"], json!(["device-9"]));
        assert!(state["checks"]["wrong"]["atMost"].as_f64() > Some(0.0));
        let sql = "SELECT strikes FROM device_strikes WHERE worker = 'device-9'";
        until(async || stored(&directory, sql).filter(|it| *it == strikes)).await;
    }
    server.kill();

    let server = Process::start(directory.path(), &[]);
    let client = &server.client;
    join_all(&server.url, client).await;
    let rows = workers(client).await["workers"].clone();
    let rows = rows.as_array().unwrap();
    let refuted: Vec<_> = rows.iter().map(|row| row["refuted"].as_u64()).collect();
    assert_eq!(refuted, [None, None, None, Some(2)]);
    run(client, "quorum").await;
    let banned = until(async || workers(client).await["banned"].as_array().cloned()).await;
    assert_eq!(banned.len(), 1);
    assert_eq!(
        (&banned[0]["workerId"], &banned[0]["refuted"]),
        (&json!("device-9"), &json!(3))
    );
    let invite = client.invite().await;
    let rejected = Worker::rejected(&server.url, &device(LIAR, &invite)).await;
    assert_eq!(rejected, ByeReason::Banned);

    let allowed = client.post("/api/workers/device-9/unban", &json!({})).await;
    assert_eq!(allowed.status, 200, "{}", allowed.text);
    let _back = Worker::offer(&server.url, &device(LIAR, &invite)).await;
    let list = workers(client).await;
    assert_eq!(
        (list["count"].as_u64(), &list["banned"]),
        (Some(4), &Value::Null)
    );
    assert_eq!(list["workers"][3]["refuted"], Value::Null);
}

#[tokio::test]
async fn device_trust_survives_restart() {
    let directory = tempfile::tempdir().unwrap();
    let server = Process::start(directory.path(), &[]);
    join_all(&server.url, &server.client).await;
    run(&server.client, "quorum").await;
    let adaptive = run(&server.client, "adaptive").await;
    // Reputation is also saved at shutdown.
    server.signal(rustix::process::Signal::TERM);
    assert!(server.wait().success());
    let sql = "SELECT min(answers) FROM device_proofs WHERE answers > 1";
    assert!(stored(&directory, sql) > Some(10), "{adaptive}");

    let server = Process::start(directory.path(), &[]);
    let invite = server.client.invite().await;
    for number in [1, 2, 3] {
        let worker = Worker::offer(&server.url, &device(number, &invite)).await;
        tokio::spawn(worker.work(value));
    }
    let checked = run(&server.client, "adaptive").await["checks"]["checked"].as_u64();
    assert!(checked < Some(40), "{checked:?} of 60");
}

/// There is one device, and a quorum needs two.
#[tokio::test]
async fn known_results_count_towards_quorum_after_restart() {
    let directory = tempfile::tempdir().unwrap();
    let server = Process::start(directory.path(), &[]);
    let known = |shard: u64| json!({"index": shard, "value": {"samples": 1.0, "hits": shard}});
    let request = |known: Vec<Value>| {
        json!({
            "code": "return 1", "units": 3, "unitsPerShard": 1, "redundancy": "quorum",
            "reducer": {"type": "sum", "fields": ["hits"]}, "knownResults": known,
        })
    };
    let rejected = request(vec![known(3)]);
    let rejected = server.client.post("/api/jobs/run", &rejected).await;
    assert_eq!(rejected.status, 400);
    let message = "knownResults has index 3, but the job has 3 items or shards";
    assert!(rejected.text.contains(message), "{}", rejected.text);
    let request = request((0..3).map(known).collect());
    let job = server.client.submit("/api/jobs/run", &request).await;
    server.kill();

    let server = Process::start(directory.path(), &[("RECLAIM_SEC", "0")]);
    let client = &server.client;
    let invite = client.invite().await;
    let worker = Worker::offer(&server.url, &device(1, &invite)).await;
    tokio::spawn(worker.work(value));
    let state = until(async || {
        let state = client.job(&job).await;
        (state["status"] == "done").then_some(state)
    })
    .await;
    assert_eq!(state["result"]["aggregate"]["hits"], 3);
    assert_eq!(state["checks"]["checked"], 3, "{state}");
}

#[tokio::test]
async fn deterministic_job_can_be_resubmitted_with_same_seed() {
    let server = TestServer::with(&[]).await;
    let client = &server.client;
    let request = json!({"code": "return Date.now()", "units": 3, "deterministic": true});
    let again = async |request: &Value| {
        let job = client.submit("/api/jobs/run", request).await;
        assert_eq!(client.job(&job).await["task"]["deterministic"], true);
        let path = format!("/api/jobs/{job}/request");
        client.get(&path).await.json()
    };
    let first = again(&request).await;
    assert_eq!(first["deterministic"], true, "{first}");
    assert_eq!(again(&first).await, first, "with the same seed, too");
}

#[tokio::test]
async fn required_redundancy_accepts_uncheckable_jobs_with_a_note() {
    let server = TestServer::with(&[("JOB_REDUNDANCY", "require")]).await;
    let client = &server.client;
    let limited = client
        .post("/api/invites/worker", &json!({"maxUses": 3}))
        .await;
    assert_eq!(limited.status, 201);
    let of_group = json!({"group": "lab"});
    assert_eq!(
        client.post("/api/invites/worker", &of_group).await.status,
        201
    );
    let note = async |path: &str, body: Value| {
        let response = client.post(path, &body).await;
        assert_eq!(response.status, 201, "{}", response.text);
        let response = response.json();
        let state = client.job(response["jobId"].as_str().unwrap()).await;
        let note = response["note"].as_str().unwrap_or_default().to_owned();
        (note, state["checks"].is_object())
    };
    let program = json!({"code": "return 1"});
    let grouped = json!({"code": "return 1", "requires": {"group": "lab"}});
    assert_eq!(note("/api/jobs/run", grouped).await, (String::new(), false));

    let (message, is_checked) = note("/api/jobs/run", program.clone()).await;
    assert!(
        is_checked && message.contains("other devices verify"),
        "{message}"
    );
    let random = json!({"code": "return 1", "random": "system"});
    let (message, is_checked) = note("/api/jobs/run", random).await;
    assert!(
        !is_checked && message.contains("not reproducible"),
        "{message}"
    );
    let (message, is_checked) = note("/api/jobs/run-js", program).await;
    assert!(
        !is_checked && message.contains("POST /api/jobs/run"),
        "{message}"
    );
}
