//! Tests of `POST /api/calls`, and of the files that workers upload as parts of results.

use std::time::Duration;

use serde_json::{Value, json};
use shared::envelope::Task;
use shared::ids::Digest32;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::support::{Assigned, Client, KEY, Response, TestServer, returned};

const PATH: &str = "/api/calls";

fn job(items: Value) -> Value {
    json!({"job": {"code": "return item", "session": "a", "items": items}})
}

/// Returns the JSON lines of a response, except progress lines.
fn lines(response: &Response) -> Vec<Value> {
    assert_eq!(response.status, 200, "{}", response.text);
    let lines = response.text.lines().filter(|it| !it.is_empty());
    let lines = lines.map(|it| serde_json::from_str::<Value>(it).unwrap());
    lines.filter(|it| it["progress"].is_null()).collect()
}

fn session_of(assigned: &Assigned) -> Option<Digest32> {
    assigned.leaf.jobs[0].task.environment_digest()
}

async fn upload(client: &Client, token: &str, job: &str, bytes: &[u8]) -> Response {
    let (path, headers) = (
        format!("/api/content/results/{job}?shard=0"),
        [("x-worker-token", token)],
    );
    client
        .without_key()
        .send("POST", &path, &headers, bytes.to_vec())
        .await
}

#[tokio::test]
async fn a_repeated_request_follows_the_same_job() {
    let server = TestServer::start().await;
    let mut worker = server.worker().await;
    let body = br#"{"job": {"code": "return item", "items": [12345678901234567891]}}"#;
    let send = || {
        server
            .client
            .send("POST", PATH, &[("idempotency-key", "one")], body.to_vec())
    };
    let (first, ()) = tokio::join!(send(), async {
        let assigned = worker.assigned().await;
        let Task::Program(task) = assigned.leaf.jobs[0].task else {
            panic!("a program");
        };
        assert_eq!(task.items, Some(Digest32::of(b"12345678901234567891")));
        worker.finish(&assigned, |_| returned("7")).await;
    });
    let first = lines(&first);
    let id = &first[0]["jobId"];
    let expected = [
        json!({"jobId": id, "accepted": true}),
        json!({"jobId": id, "index": 0, "seq": 1, "value": 7}),
        json!({"jobId": id, "end": {"status": "done"}}),
    ];
    assert_eq!(first, expected);
    assert_eq!(lines(&send().await), expected);

    let id = id.as_str().unwrap();
    let follow = json!({"follow": {id: 1}});
    assert_eq!(
        lines(&server.client.post(PATH, &follow).await),
        expected[2..]
    );
    server.client.post(PATH, &json!({"release": [id]})).await;
    assert_eq!(
        lines(&server.client.post(PATH, &follow).await)[0]["end"]["status"],
        "unknown"
    );
}

#[tokio::test]
async fn invalid_calls_are_rejected_with_the_reason() {
    let server = TestServer::start().await;
    let with = |name: &str, value: Value| {
        let mut body = job(json!([1]));
        body["job"][name] = value;
        body
    };
    for (body, reason) in [
        (job(json!([])), "job.items must be a list"),
        (job(json!(["x".repeat(2 << 20)])), "Item 0 is larger"),
        (with("session", json!("a b")), "session must be"),
        (with("requires", json!({"memory": 1})), "requires must be"),
        (
            with("reducer", json!({"type": "count"})),
            "to use a reducer",
        ),
        (json!({"follow": {"x": 0}}), "must name job ids"),
    ] {
        let error = server.client.post(PATH, &body).await.error(400);
        assert!(error.contains(reason), "{error}");
    }
    let hash = Digest32::of(b"absent").to_string();
    let response = server
        .client
        .post(PATH, &job(json!([{"$bytes": {"$file": hash}}])))
        .await;
    assert_eq!(
        (response.status, &response.json()["missing"]),
        (409, &json!([hash]))
    );
}

#[tokio::test]
async fn only_unchecked_jobs_of_one_session_share_executors() {
    let server = TestServer::start().await;
    let mut worker = server.worker().await;
    let mut digests = Vec::new();
    for fields in [
        json!({"code": "return 1", "session": "a"}),
        json!({"code": "return 2", "session": "a"}),
        json!({"code": "return 1", "session": "b"}),
        json!({"code": "return 1"}),
        json!({"code": "return 1", "session": "a", "deterministic": true}),
        json!({"code": "return 1", "session": "a", "redundancy": "quorum"}),
    ] {
        server.client.submit("/api/jobs/run", &fields).await;
        let assigned = worker.assigned().await;
        worker.finish(&assigned, |_| returned("1")).await;
        digests.push(session_of(&assigned));
    }
    assert!(digests[0].is_some() && digests[0] == digests[1]);
    assert!(digests[2].is_some() && digests[2] != digests[0]);
    assert_eq!(digests[3..], [None; 3]);
}

#[tokio::test]
async fn calls_are_cancelled_once_their_client_has_gone() {
    let server = TestServer::with(&[("CALLS_ABANDONED_SEC", "1")]).await;
    let (client, body) = (&server.client, job(json!([1])).to_string());
    let status = async || client.get("/api/jobs").await.json()["jobs"][0]["controlState"].clone();
    let request = format!(
        "POST {PATH} HTTP/1.1\r\nhost: a\r\nauthorization: Bearer {KEY}\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    );
    let address = server.url.trim_start_matches("http://");
    let mut connection = TcpStream::connect(address).await.unwrap();
    connection.write_all(request.as_bytes()).await.unwrap();
    assert_eq!(connection.read_u8().await.unwrap(), b'H');
    tokio::time::sleep(Duration::from_secs(2)).await;
    assert_eq!(status().await, "running", "it is followed");

    drop(connection);
    let cancelled = async {
        while status().await != "cancelled" {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), cancelled)
        .await
        .unwrap();
    let id = client.get("/api/jobs").await.json()["jobs"][0]["jobId"].clone();
    let followed = client
        .post(PATH, &json!({"follow": {id.as_str().unwrap(): 0}}))
        .await;
    assert_eq!(
        lines(&followed)[0]["end"],
        json!({"status": "cancelled", "abandoned": true})
    );
}

#[tokio::test]
async fn a_result_file_needs_an_attempt_and_lives_as_long_as_its_job() {
    let server = TestServer::with(&[("RESULT_MAX_BYTES", "1mb")]).await;
    let mut worker = server.worker().await;
    let token = worker.welcome().token.clone();
    let id = server
        .client
        .submit("/api/jobs/run", &json!({"code": "return 1"}))
        .await;
    let assigned = worker.assigned().await;
    let path = format!("/api/files/{}", Digest32::of(b"part"));

    assert_eq!(
        upload(&server.client, "wrong", &id, b"part").await.status,
        401
    );
    assert_eq!(
        upload(&server.client, &token, &id, &vec![0; (1 << 20) + 1])
            .await
            .status,
        413
    );
    assert_eq!(
        upload(&server.client, &token, &id, b"part").await.status,
        200
    );
    worker.finish(&assigned, |_| returned("1")).await;
    worker.all_disposed(1).await;
    assert_eq!(
        upload(&server.client, &token, &id, b"late").await.status,
        404
    );

    let server = TestServer::on(server.stop().await, &[]).await;
    assert_eq!(server.client.download(&path).await, b"part");
    assert_eq!(
        server.client.get("/api/files").await.json()["files"],
        json!([])
    );
    assert_eq!(
        server
            .client
            .delete(&format!("/api/jobs/{id}"))
            .await
            .status,
        204
    );
    assert_eq!(server.client.get(&path).await.status, 404);
}
