//! Tests of fair quotas: no key can exhaust a shared resource.

use std::time::Duration;

use futures_util::future::join_all;
use serde_json::{Value, json};
use shared::ids::Digest32;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};
use tokio::time::{sleep, timeout};

use crate::keys::holder;
use crate::support::server::KEY;
use crate::support::{Client, Response, TestServer};

/// A quota for 16 short files, which take a block each.
const SMALL_DISK: [(&str, &str); 1] = [("STORAGE_MAX_BYTES", "64kb")];

const EVENTS: &str = "text/event-stream";

async fn open_streams(server: &TestServer, job: &str) -> Vec<TcpStream> {
    open_until_rejected(server, 1025, |_| format!("/api/jobs/{job}/stream"), EVENTS).await
}

/// Opens up to `most` requests with `CLIENT_API_KEY` until one is rejected, reading only the status of each.
async fn open_until_rejected(
    server: &TestServer,
    most: usize,
    path: impl Fn(usize) -> String,
    accept: &str,
) -> Vec<TcpStream> {
    let address = server.url.strip_prefix("http://").unwrap();
    let mut open = Vec::new();
    while open.len() < most {
        let request = format!(
            "GET {} HTTP/1.1\r\nHost: {address}\r\nAuthorization: Bearer {KEY}\r\nAccept: {accept}\r\n\r\n",
            path(open.len())
        );
        let socket = TcpSocket::new_v4().unwrap();
        socket.set_recv_buffer_size(4096).unwrap();
        let mut socket = socket.connect(address.parse().unwrap()).await.unwrap();
        socket.write_all(request.as_bytes()).await.unwrap();
        let mut status = [0; 12];
        socket.read_exact(&mut status).await.unwrap();
        if &status != b"HTTP/1.1 200" {
            break;
        }
        open.push(socket);
    }
    open
}

async fn send(client: &Client, text: &str) -> Response {
    client.send("POST", "/api/files", &[], text.into()).await
}

/// Uploads files until one is rejected. Returns the number stored and the error message.
async fn fill(client: &Client, name: &str) -> (usize, String) {
    for count in 0..100 {
        let response = send(client, &format!("{name} {count}")).await;
        if response.status != 201 {
            return (count, response.error(507));
        }
    }
    panic!("the disk takes any number");
}

#[tokio::test]
async fn one_key_cannot_take_all_streams() {
    server::raise_file_limit();
    let server = TestServer::start().await;
    let reader = holder(&server, "reader", "read").await;
    let script = json!({"code": "return 1"});
    let job = server.client.submit("/api/jobs/run-js", &script).await;
    let open = open_streams(&server, &job).await;
    assert_eq!(open.len(), 896);
    let rejected = server.client.get("/api/connection/stream").await;
    assert!(rejected.error(503).contains("streams of this key"));
    assert!(rejected.header("retry-after").is_some());
    assert_eq!(reader.get("/api/connection/stream").await.status, 200);

    assert_eq!(server.client.delete("/api/keys/reader").await.status, 204);
    let rest = open_streams(&server, &job).await;
    assert_eq!(rest.len(), 128, "the only key may have all");
}

#[tokio::test]
async fn one_key_cannot_take_all_job_capacity_across_restarts() {
    const PATH: &str = "/api/jobs/run-js";
    let server = TestServer::start().await;
    let ada = holder(&server, "ada", "submit").await;
    // This reducer may take 256 KiB, so about 3,400 such jobs fill a key's seven eighths of the capacity.
    let wide = json!({
        "code": "return 1", "executionModel": "sharded", "allowDowngrade": false,
        "shardConfig": {"totalUnits": 2, "unitsPerShard": 1},
        "reducer": {"type": "sum", "fields": ["*"]},
    });
    let submit_all = async || {
        for _ in 0..4000 {
            let response = ada.post(PATH, &wide).await;
            if response.status != 201 {
                return response.error(503);
            }
        }
        panic!("there is room for any number");
    };
    for rejection in join_all((0..16).map(|_| submit_all())).await {
        assert!(rejection.contains("jobs for this key"), "{rejection}");
    }
    server.client.submit(PATH, &wide).await;

    let server = TestServer::on(server.stop().await, &[]).await;
    let ada = ada.at(&server.url);
    ada.post(PATH, &wide).await.error(503);
    server.client.submit(PATH, &wide).await;
    assert_eq!(ada.post("/api/jobs/stop-all", &json!({})).await.status, 200);
    ada.submit(PATH, &wide).await;
}

#[tokio::test]
async fn one_key_cannot_take_all_file_quota_across_restarts() {
    let server = TestServer::with(&SMALL_DISK).await;
    let ada = holder(&server, "ada", "submit").await;
    let (count, rejection) = fill(&ada, "ada").await;
    assert_eq!(count, 14);
    assert!(rejection.contains("of this key"), "{rejection}");

    let server = TestServer::on(server.stop().await, &SMALL_DISK).await;
    let ada = ada.at(&server.url);
    assert_eq!(fill(&ada, "again").await.0, 0);
    let first = format!("/api/files/{}", Digest32::of(b"ada 0"));
    assert_eq!(ada.delete(&first).await.status, 204);
    assert_eq!(fill(&ada, "again").await.0, 1);
    assert_eq!(send(&server.client, "another's").await.status, 201);
}

#[tokio::test]
async fn datasets_count_towards_key_quota_until_deleted() {
    let server = TestServer::with(&SMALL_DISK).await;
    let ada = holder(&server, "ada", "submit").await;
    let mut paths = Vec::new();
    for _ in 0..2 {
        let made = ada
            .send("POST", "/api/datasets", &[], "1\n2\n".into())
            .await;
        assert_eq!(made.status, 201, "{}", made.text);
        let id = made.json()["dataset"].as_str().unwrap().to_owned();
        paths.push(format!("/api/datasets/{id}"));
    }
    // Each dataset takes two blocks: its items and their offsets.
    assert_eq!(fill(&ada, "beside both").await.0, 14 - 2 * 2);
    assert_eq!(ada.delete(&paths[0]).await.status, 204);

    let server = TestServer::on(server.stop().await, &SMALL_DISK).await;
    let ada = ada.at(&server.url);
    assert_eq!(fill(&ada, "beside one").await.0, 2);
    assert_eq!(ada.delete(&paths[1]).await.status, 204);
    assert_eq!(fill(&ada, "beside none").await.0, 2);
}

#[tokio::test]
async fn read_only_keys_reserve_no_storage_quota() {
    let server = TestServer::with(&SMALL_DISK).await;
    holder(&server, "reader", "read").await;
    let (count, rejection) = fill(&server.client, "first").await;
    assert_eq!(count, 16);
    assert!(rejection.contains("in total"), "{rejection}");
}

#[tokio::test]
async fn key_over_storage_quota_cannot_submit_until_it_deletes_jobs() {
    const PATH: &str = "/api/jobs/run-js";
    let server = TestServer::with(&[("STORAGE_MAX_BYTES", "1mb")]).await;
    let ada = holder(&server, "ada", "submit").await;
    let long = json!({"code": format!("return 1 // {}", "x".repeat(30_000))});
    let mut jobs = Vec::new();
    let rejected = loop {
        let response = ada.post(PATH, &long).await;
        if response.status != 201 {
            break response.error(507);
        }
        jobs.push(response.json()["jobId"].as_str().unwrap().to_owned());
        assert!(jobs.len() < 400, "there is room for any number");
        sleep(Duration::from_millis(20)).await;
    };
    assert!(rejected.contains("jobs of this key"), "{rejected}");
    server.client.submit(PATH, &long).await;

    ada.post("/api/jobs/stop-all", &json!({})).await;
    for job in jobs {
        assert_eq!(ada.delete(&format!("/api/jobs/{job}")).await.status, 204);
    }
    for _ in 0..100 {
        if ada.post(PATH, &long).await.status == 201 {
            return;
        }
        sleep(Duration::from_millis(100)).await;
    }
    panic!("deleting makes no room");
}

/// Waits until the metrics report this state of the storage, and returns those for Prometheus.
async fn storage_reported(server: &TestServer, full: Value, full_keys: Value) -> String {
    let reported = async {
        loop {
            let metrics = server.client.get("/api/metrics/cluster").await.json();
            if metrics["storage"]["full"] == full && metrics["storage"]["fullKeys"] == full_keys {
                return server.client.get("/metrics/prometheus").await.text;
            }
            sleep(Duration::from_millis(50)).await;
        }
    };
    timeout(Duration::from_secs(60), reported).await.unwrap()
}

#[tokio::test]
async fn only_key_cannot_submit_beyond_the_quota() {
    const PATH: &str = "/api/jobs/run-js";
    let server = TestServer::with(&[("STORAGE_MAX_BYTES", "1mb")]).await;
    let client = &server.client;
    let long = json!({"code": format!("return 1 // {}", "x".repeat(30_000))});
    let mut jobs = Vec::new();
    let rejected = loop {
        let response = client.post(PATH, &long).await;
        if response.status != 201 {
            break response.error(507);
        }
        jobs.push(response.json()["jobId"].as_str().unwrap().to_owned());
        // The first MiB of the database is free of charge.
        assert!(jobs.len() * 30_000 < 2 << 20, "the quota is exceeded");
    };
    assert!(rejected.contains("in total"), "{rejected}");
    client
        .post("/api/jobs", &json!({"a": 1, "b": 2}))
        .await
        .error(507);
    client.post("/api/jobs/run", &long).await.error(507);
    let prometheus = storage_reported(&server, json!("quota"), json!([])).await;
    for line in [
        "cluster_storage_full 1\n",
        "cluster_storage_quota_bytes 1048576\n",
    ] {
        assert!(prometheus.contains(line), "{prometheus}");
    }

    client.post("/api/jobs/stop-all", &json!({})).await;
    for job in &jobs[..10] {
        assert_eq!(client.delete(&format!("/api/jobs/{job}")).await.status, 204);
    }
    client.submit(PATH, &long).await;
    let prometheus = storage_reported(&server, Value::Null, json!([])).await;
    assert!(
        prometheus.contains("cluster_storage_full 0\n"),
        "{prometheus}"
    );
}

#[tokio::test]
async fn key_is_reported_when_full_and_listed_after_its_revocation() {
    const BYTES: usize = 7 << 17;
    let server = TestServer::with(&[("STORAGE_MAX_BYTES", "1mb")]).await;
    let ada = holder(&server, "ada", "submit").await;
    // A file that fills its last block is charged for one more.
    assert_eq!(send(&ada, &"x".repeat(BYTES - 1)).await.status, 201);
    let prometheus = storage_reported(&server, Value::Null, json!(["ada"])).await;
    assert!(
        prometheus.contains("cluster_storage_full_keys 1\n"),
        "{prometheus}"
    );

    assert_eq!(server.client.delete("/api/keys/ada").await.status, 204);
    holder(&server, "ada", "submit").await;
    let listed = server.client.get("/api/keys").await.json();
    let expected = json!([
        {"name": null, "usedBytes": 0, "quotaBytes": BYTES / 8},
        {"name": "ada", "usedBytes": 0, "quotaBytes": BYTES / 8},
        {"name": "ada", "usedBytes": BYTES, "quotaBytes": 0, "revoked": true},
    ]);
    assert_eq!(listed["storage"], expected);
}

#[tokio::test]
async fn slow_reader_cannot_take_all_response_memory() {
    let server = TestServer::start().await;
    let ada = holder(&server, "ada", "submit").await;
    let lines = format!("{}\n", "x".repeat(1_000_000)).repeat(4);
    let mut paths = Vec::new();
    for client in [&server.client, &ada] {
        let path = "/api/datasets?format=lines";
        let made = client.send("POST", path, &[], lines.clone().into()).await;
        let id = made.json()["dataset"].as_str().unwrap().to_owned();
        paths.push(format!("/api/datasets/{id}/items"));
    }
    let waiting = open_until_rejected(&server, 100, |_| paths[0].clone(), "*/*").await;
    assert_eq!(waiting.len(), 58, "seven eighths of 256 MiB");
    let rejected = server.client.get(&paths[0]).await.error(503);
    assert!(rejected.contains("large responses"), "{rejected}");
    assert_eq!(ada.get(&paths[1]).await.status, 200);
}

#[tokio::test]
async fn metrics_streams_allow_at_most_32_distinct_limits() {
    let server = TestServer::start().await;
    let path = |limit| format!("/api/metrics/cluster?limit={limit}");
    let different = open_until_rejected(&server, 40, path, EVENTS).await;
    assert_eq!(different.len(), 32);
    let same = open_until_rejected(&server, 40, |_| path(1), EVENTS).await;
    assert_eq!(same.len(), 40);
}
