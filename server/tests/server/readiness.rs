//! Tests of the readiness check while the disk fails.

use std::path::Path;

use rustix::process::{Pid, Resource, Rlimit, getrlimit, prlimit};
use serde_json::json;

use crate::support::{Process, Response};

/// Polls `/readyz` until it responds with `status`.
async fn ready(server: &Process, status: u16) -> Response {
    for _ in 0..100 {
        let response = server.client.without_key().get("/readyz").await;
        if response.status == status {
            return response;
        }
        tokio::time::sleep(std::time::Duration::from_millis(50)).await;
    }
    panic!("/readyz never returned {status}");
}

/// Asserts that `/readyz` reports a write outage and its end. `fail` starts the outage, and returns the function that
/// ends it.
async fn assert_reports_outage(directory: &Path, text: &str, fail: impl FnOnce(&Process) -> Heal) {
    let server = Process::start(directory, &[]);
    ready(&server, 200).await;
    let heal = fail(&server);
    let rejected = ready(&server, 503).await;
    let error = rejected.error(503);
    assert_eq!(
        error,
        format!("The server cannot use its database: {text}.")
    );
    assert_eq!(
        server.client.get("/healthz").await.status,
        200,
        "still live"
    );
    let sum = json!({"a": 1, "b": 1});
    assert_eq!(server.client.post("/api/jobs", &sum).await.status, 503);
    heal();
    ready(&server, 200).await;
    server.client.submit("/api/jobs", &sum).await;
}

type Heal = Box<dyn FnOnce()>;

/// The server reports a database that cannot grow (`RLIMIT_FSIZE`), and recovers by itself.
#[tokio::test]
async fn readyz_fails_while_disk_is_unwritable() {
    let directory = tempfile::tempdir().unwrap();
    assert_reports_outage(directory.path(), "the disk cannot be used", |server| {
        let pid = Pid::from_raw(i32::try_from(server.id()).unwrap());
        let none = Rlimit {
            current: Some(1),
            ..getrlimit(Resource::Fsize)
        };
        let usual = prlimit(pid, Resource::Fsize, none).unwrap();
        Box::new(move || {
            prlimit(pid, Resource::Fsize, usual).unwrap();
        })
    })
    .await;
}

#[tokio::test]
async fn readyz_fails_while_database_is_locked() {
    let directory = tempfile::tempdir().unwrap();
    assert_reports_outage(directory.path(), "the database is locked", |_| {
        let path = directory.path().join("data/cluster.db");
        let other = rusqlite::Connection::open(path).unwrap();
        other.execute_batch("BEGIN IMMEDIATE").unwrap();
        Box::new(move || other.execute_batch("ROLLBACK").unwrap())
    })
    .await;
}
