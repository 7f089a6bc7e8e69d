//! Tests of repeated requests with an `Idempotency-Key`.

use serde_json::{Value, json};
use shared::ids::Digest32;

use crate::support::{Client, Response, TestServer};

async fn post(client: &Client, path: &str, key: &str, body: &[u8]) -> Response {
    let headers = [
        ("content-type", "application/json"),
        ("idempotency-key", key),
    ];
    client.send("POST", path, &headers, body.to_vec()).await
}

async fn count(client: &Client) -> usize {
    let jobs = client.get("/api/jobs").await.json();
    jobs["jobs"].as_array().unwrap().len()
}

#[tokio::test]
async fn quoted_idempotency_key_equals_unquoted() {
    let server = TestServer::start().await;
    let add = br#"{"a": 2, "b": 40}"#;
    let first = post(&server.client, "/api/jobs", "abc", add).await;
    let again = post(&server.client, "/api/jobs", "\"abc\"", add).await;
    assert_eq!((again.status, &again.text), (201, &first.text));
    assert_eq!(count(&server.client).await, 1);
}

#[tokio::test]
async fn repeated_submission_creates_no_second_job() {
    let server = TestServer::start().await;
    let add = json!({"a": 2, "b": 40}).to_string();
    let script = json!({"code": "return 1"}).to_string();
    let submissions = [
        ("/api/jobs", &add),
        ("/api/jobs/run-js", &script),
        ("/api/jobs/run", &script),
    ];
    let mut first = Vec::new();
    for (path, body) in submissions {
        let response = post(&server.client, path, "one", body.as_bytes()).await;
        assert_eq!(response.status, 201, "{}", response.text);
        assert_eq!(response.header("idempotent-replayed"), None);
        first.push(response);
    }
    let directory = server.stop().await;

    let server = TestServer::on(directory, &[]).await;
    let client = &server.client;
    for ((path, body), first) in submissions.into_iter().zip(&first) {
        let again = post(client, path, "one", body.as_bytes()).await;
        assert_eq!((again.status, &again.text), (201, &first.text));
        assert_eq!(again.header("idempotent-replayed"), Some("true"));
    }
    assert_eq!(count(client).await, 3);
    let other = post(client, "/api/jobs", "one", b"{\"a\":1,\"b\":1}").await;
    assert!(other.error(422).contains("use a new key"));
    assert_eq!(
        post(client, "/api/jobs", "two", add.as_bytes())
            .await
            .status,
        201
    );
    // What was refused made nothing, and may be right the next time.
    post(client, "/api/jobs", "three", b"{}").await.error(400);
    assert_eq!(
        post(client, "/api/jobs", "three", add.as_bytes())
            .await
            .status,
        201
    );
    assert_eq!(count(client).await, 5);
    post(client, "/api/jobs", &"x".repeat(256), add.as_bytes())
        .await
        .error(400);
}

#[tokio::test]
async fn repeated_upload_replays_the_first_response() {
    let server = TestServer::start().await;
    let client = &server.client;
    let table = b"a,b\n1,2\n";
    let first = post(client, "/api/datasets?format=csv", "one", table).await;
    assert_eq!(first.status, 201, "{}", first.text);
    let again = post(client, "/api/datasets?format=csv", "one", table).await;
    assert_eq!((again.status, &again.text), (201, &first.text));
    post(client, "/api/datasets?format=lines", "one", table)
        .await
        .error(422);
    let listed = client.get("/api/datasets").await.json();
    assert_eq!(listed["datasets"].as_array().map(Vec::len), Some(1));
    let view = client
        .get(&format!("/api/datasets/{}", id(&first)))
        .await
        .json();
    assert_eq!(view["createdAt"], first.json()["createdAt"]);

    let path = format!("/api/files/{}", Digest32::of(table));
    for (key, status) in [("one", 201), ("two", 200), ("one", 201), ("two", 200)] {
        let headers = [("idempotency-key", key)];
        let stored = client.send("PUT", &path, &headers, table.to_vec()).await;
        assert_eq!(stored.status, status, "{key}");
    }
}

fn id(response: &Response) -> String {
    let body: Value = response.json();
    body["dataset"].as_str().unwrap().to_owned()
}
