//! Tests of named keys and role permissions: `/api/keys`.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use http_api::IsoTime;
use serde_json::{Value, json};
use shared::time::UnixMillis;

use crate::support::{Client, TestServer};

/// Creates a named key, and returns a client that uses it.
pub(crate) async fn holder(server: &TestServer, name: &str, role: &str) -> Client {
    let request = json!({"name": name, "role": role});
    let made = server.client.post("/api/keys", &request).await;
    assert_eq!(made.status, 201, "{}", made.text);
    let made = made.json();
    assert_eq!(
        (&made["name"], &made["role"]),
        (&request["name"], &request["role"])
    );
    Client::new(&server.url, made["key"].as_str().unwrap())
}

fn script() -> Value {
    json!({"code": "return 1"})
}

#[tokio::test]
async fn read_keys_change_nothing_and_submit_keys_only_their_own_jobs() {
    let server = TestServer::start().await;
    let reader = holder(&server, "reader", "read").await;
    let [ada, ben] = ["Ada", "ben"].map(|name| holder(&server, name, "submit"));
    let (ada, ben) = (ada.await, ben.await);
    let job = ada.submit("/api/jobs/run-js", &script()).await;
    let other = server.client.submit("/api/jobs/run-js", &script()).await;

    for client in [&reader, &ada] {
        assert_eq!(client.job(&job).await["key"], "Ada");
    }
    for client in [&reader, &ben, &ada] {
        assert_eq!(client.get("/api/workers").await.status, 200);
        for path in ["/api/keys", "/api/invites"] {
            assert!(client.get(path).await.error(403).contains("'admin'"));
        }
    }
    assert!(server.client.job(&other).await.get("key").is_none());
    let listed = reader.get("/api/jobs").await.json();
    assert_eq!(listed["jobs"][1]["key"], "Ada", "the newest first");

    let rejected = reader.post("/api/jobs/run-js", &script()).await.error(403);
    assert!(rejected.contains("read-only"), "{rejected}");
    let file = reader.send("POST", "/api/files", &[], b"1".to_vec()).await;
    file.error(403);
    let cancel = format!("/api/jobs/{job}/cancel");
    reader.post(&cancel, &json!({})).await.error(403);
    let rejected = ben.post(&cancel, &json!({})).await.error(400);
    assert_eq!(rejected, "job_not_found");

    // `stop-all` stops only the caller's own jobs.
    let stopped = ben.post("/api/jobs/stop-all", &json!({})).await.json();
    assert_eq!(stopped["stopped"], 0);
    let stopped = ada.post("/api/jobs/stop-all", &json!({})).await.json();
    assert_eq!(stopped["stopped"], 1);
    assert_eq!(ada.job(&job).await["controlState"], "cancelled");
    assert_eq!(server.client.job(&other).await["status"], "queued");
    ben.delete(&format!("/api/jobs/{job}")).await.error(404);
    assert_eq!(ada.delete(&format!("/api/jobs/{job}")).await.status, 204);
}

#[tokio::test]
async fn named_key_survives_restart_and_works_until_removed() {
    let server = TestServer::start().await;
    let admin = holder(&server, "Ops", "admin").await;
    let again = admin.post("/api/keys", &json!({"name": "Ops"})).await;
    assert!(again.error(409).contains("with this name"));
    let check = admin.get("/api/auth/check").await.json();
    assert_eq!(check, json!({"ok": true, "role": "admin", "key": "Ops"}));
    let check = server.client.get("/api/auth/check").await.json();
    assert_eq!(check, json!({"ok": true}));
    let key = admin.clone();
    let directory = server.stop().await;

    let server = TestServer::on(directory, &[]).await;
    let admin = key.at(&server.url);
    let keys = admin.get("/api/keys").await.json();
    assert_eq!(keys["keys"].as_array().map(Vec::len), Some(1));
    assert_eq!(keys["keys"][0]["name"], "Ops");
    assert!(keys["keys"][0].get("key").is_none());
    assert_eq!(server.client.delete("/api/keys/ops").await.status, 404);
    assert_eq!(server.client.delete("/api/keys/Ops").await.status, 204);
    admin.get("/api/keys").await.error(401);
}

#[tokio::test]
async fn removing_a_key_closes_its_streams() {
    let server = TestServer::start().await;
    let [ada, ben] = ["ada", "ben"].map(|name| holder(&server, name, "read"));
    let (ada, ben) = (ada.await, ben.await);
    let job = server.client.submit("/api/jobs/run-js", &script()).await;
    let (mut removed, mut kept) = (ada.stream(&job).await, ben.stream(&job).await);
    assert!(removed.next().await.is_some() && kept.next().await.is_some());
    assert!(server.client.delete("/api/keys/ada").await.status < 300);
    assert_eq!(removed.next().await, None);
    let cancel = format!("/api/jobs/{job}/cancel");
    server.client.post(&cancel, &json!({})).await;
    assert!(kept.next().await.is_some());
}

#[tokio::test]
async fn streams_of_previous_key_close_when_it_expires() {
    const BEFORE: &str = "the-key-of-the-day-before-this-one";
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    let until = IsoTime(UnixMillis(now.as_millis() as u64 + 10_000));
    let previous = format!("key:{BEFORE}@{until}");
    let server = TestServer::with(&[("CLIENT_API_KEY_PREVIOUS", &previous)]).await;
    let job = server.client.submit("/api/jobs/run-js", &script()).await;
    let mut stream = Client::new(&server.url, BEFORE).stream(&job).await;
    assert!(stream.next().await.is_some());
    let end = tokio::time::timeout(Duration::from_secs(30), stream.next());
    assert_eq!(end.await, Ok(None));
}

#[tokio::test]
async fn dataset_cannot_reference_another_keys_file() {
    let server = TestServer::start().await;
    let ada = holder(&server, "ada", "submit").await;
    let hash = ada.post("/api/files", &json!("hers")).await.json()["hash"].clone();
    let items = json!([{"$file": hash}]);
    assert_eq!(
        server.client.post("/api/datasets", &items).await.json()["missing"],
        json!([hash])
    );
    assert_eq!(ada.post("/api/datasets", &items).await.status, 201);
}

#[tokio::test]
async fn a_new_key_inherits_nothing_from_a_revoked_one_of_its_name() {
    let server = TestServer::start().await;
    let mut worker = server.worker().await;
    let in_session = json!({"code": "return 1", "session": "s"});
    let old = holder(&server, "room", "submit").await;
    let file = old.post("/api/files", &json!("private")).await.json();
    let file = format!("/api/files/{}", file["hash"].as_str().unwrap());
    assert_eq!(old.post("/api/datasets", &json!([1])).await.status, 201);
    let job = old.submit("/api/jobs/run", &in_session).await;
    let old_session = worker.assigned().await.leaf.jobs[0]
        .task
        .environment_digest();
    server.client.delete("/api/keys/room").await;

    let new = holder(&server, "room", "submit").await;
    new.get(&file).await.error(404);
    for kind in ["files", "datasets"] {
        let listed = new.get(&format!("/api/{kind}")).await.json();
        assert_eq!(listed[kind], json!([]));
    }
    let cancel = format!("/api/jobs/{job}/cancel");
    new.post(&cancel, &json!({})).await.error(400);
    let stopped = new.post("/api/jobs/stop-all", &json!({})).await.json();
    assert_eq!(stopped["stopped"], 0);
    new.get(&format!("/api/jobs/{job}")).await.error(404);
    assert_eq!(server.client.job(&job).await["key"], "room");
    new.submit("/api/jobs/run", &in_session).await;
    let new_session = worker.assigned().await.leaf.jobs[0]
        .task
        .environment_digest();
    assert!(old_session.is_some() && new_session.is_some() && old_session != new_session);
}
