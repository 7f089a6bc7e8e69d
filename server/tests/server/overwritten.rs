//! Tests of a valid database copied over the live database file: nothing more is acknowledged, and no server starts on
//! the mixture.

use std::path::Path;

use rusqlite::Connection;
use rustix::process::Signal;
use serde_json::json;

use crate::support::{Client, Process, run_until_exit};

const MESSAGE: &str = "The server cannot use its database: the database is damaged.";

async fn submit(client: &Client) -> String {
    client.submit("/api/jobs", &json!({"a": 1, "b": 1})).await
}

/// Checkpoints the WAL from another connection, which the server must not mistake for an overwrite.
fn empty_log(database: &Path) {
    let other = Connection::open(database).unwrap();
    let is_busy: bool = other
        .query_row("PRAGMA wal_checkpoint(TRUNCATE)", (), |row| row.get(0))
        .unwrap();
    assert!(!is_busy);
}

/// Copies `earlier` over a running server's newer database, and asserts that this is detected and that a proper restore
/// recovers.
async fn assert_is_noticed(directory: &Path, server: Process, earlier: &Path, job: &str) {
    let database = directory.join("data/cluster.db");
    std::fs::copy(earlier, &database).unwrap();
    for _ in 0..2 {
        let body = json!({"a": 1, "b": 1});
        let response = server.client.post("/api/jobs", &body).await;
        assert_eq!(response.error(503), MESSAGE);
    }
    let unready = server.client.without_key().get("/readyz").await;
    assert_eq!(unready.error(503), MESSAGE);
    server.kill();

    let another = directory.join("another.db");
    for args in [&[][..], &["backup", another.to_str().unwrap()]] {
        let output = run_until_exit(directory, &[], args);
        let printed = String::from_utf8(output.stderr).unwrap();
        assert!(!output.status.success(), "{args:?}: {printed}");
        assert!(printed.contains("was overwritten"), "{args:?}: {printed}");
        assert!(printed.contains("cluster-server restore FILE"), "{printed}");
    }
    let restored = run_until_exit(directory, &[], &["restore", earlier.to_str().unwrap()]);
    assert!(restored.status.success(), "{restored:?}");
    let server = Process::start(directory, &[]);
    server.client.job(job).await;
    submit(&server.client).await;
}

#[tokio::test]
async fn backup_copied_over_live_database_is_detected() {
    let directory = tempfile::tempdir().unwrap();
    let copy = directory.path().join("copy.db");
    let server = Process::start(directory.path(), &[]);
    let job = submit(&server.client).await;
    let backup = ["backup", copy.to_str().unwrap()];
    assert!(
        run_until_exit(directory.path(), &[], &backup)
            .status
            .success()
    );
    submit(&server.client).await;
    assert_is_noticed(directory.path(), server, &copy, &job).await;
}

#[tokio::test]
async fn older_copy_written_over_live_database_is_detected() {
    let directory = tempfile::tempdir().unwrap();
    let database = directory.path().join("data/cluster.db");
    let copy = directory.path().join("copy.db");
    let server = Process::start(directory.path(), &[]);
    let job = submit(&server.client).await;
    server.signal(Signal::TERM);
    assert!(server.wait().success());
    std::fs::copy(&database, &copy).unwrap();

    let server = Process::start(directory.path(), &[]);
    submit(&server.client).await;
    empty_log(&database);
    submit(&server.client).await;
    assert_is_noticed(directory.path(), server, &copy, &job).await;
}
