//! Tests of backups of a running server, rejected backup files, and startup with a missing database.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Output;

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::support::{Client, Offer, Process, Worker, run_until_exit};

const SHARDS: u64 = 20_000;

fn sharded() -> Value {
    json!({
        "code": "return 1", "executionModel": "sharded", "allowDowngrade": false,
        "shardConfig": {"totalUnits": SHARDS, "unitsPerShard": 1},
        "reducer": {"type": "sum", "fields": ["hits", "samples"]},
    })
}

fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

/// Asserts that a command succeeded, and returns its stdout.
fn stdout_of(output: &Output) -> String {
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{stderr}");
    String::from_utf8(output.stdout.clone()).unwrap()
}

/// Asserts that a command failed, and returns its single error line.
fn error_line(output: &Output) -> String {
    assert!(!output.status.success());
    assert_eq!(output.stdout, b"");
    let stderr = String::from_utf8(output.stderr.clone()).unwrap();
    let errors = stderr
        .lines()
        .filter(|it| it.starts_with("cluster-server: "));
    let errors: Vec<_> = errors.collect();
    assert_eq!(errors.len(), 1, "{stderr}");
    errors[0].to_owned()
}

fn names(directory: &Path) -> Vec<String> {
    let entries = std::fs::read_dir(directory).unwrap();
    let mut names: Vec<_> = entries
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect();
    names.sort();
    names
}

async fn completed(client: &Client, job: &str) -> u64 {
    let state = client.job_without_result(job).await;
    state["task"]["shards"]["completed"].as_u64().unwrap()
}

/// Computes assignments until the task is aborted or the server is gone.
async fn work(mut worker: Worker) {
    loop {
        let assigned = worker.assigned().await;
        worker.compute(&assigned).await;
        worker.all_disposed(assigned.attempts()).await;
    }
}

/// Starts a server in `directory`, submits a job and kills the server. Returns the job's id.
async fn stopped(directory: &TempDir) -> String {
    let server = Process::start(directory.path(), &[]);
    let job = server.client.submit("/api/jobs/run-js", &sharded()).await;
    server.kill();
    job
}

/// Restores `backup`, and then calls [`stopped`].
async fn stopped_on(directory: &TempDir, backup: &Path) -> String {
    stdout_of(&run_until_exit(
        directory.path(),
        &[],
        &["restore", text(backup)],
    ));
    stopped(directory).await
}

/// Backs up the database in `directory`, and returns the backup's path.
fn backed_up(directory: &TempDir, name: &str) -> PathBuf {
    let file = directory.path().join(name);
    stdout_of(&run_until_exit(
        directory.path(),
        &[],
        &["backup", text(&file)],
    ));
    file
}

#[tokio::test(flavor = "multi_thread")]
async fn online_backup_restores_and_its_job_completes() {
    let directory = tempfile::tempdir().unwrap();
    let server = Process::start(directory.path(), &[]);
    let job = server.client.submit("/api/jobs/run-js", &sharded()).await;
    let worker = Worker::join(&server.url, &server.client.invite().await).await;
    let working = tokio::spawn(work(worker));

    let copies = tempfile::tempdir().unwrap();
    let file = copies.path().join("copy.db");
    let mut before = completed(&server.client, &job).await;
    for args in [
        &["backup", text(&file)][..],
        &["backup", "--force", text(&file)],
        &["backup", text(&file), "--force"],
    ] {
        while completed(&server.client, &job).await == before {
            assert!(!working.is_finished(), "the worker has stopped");
        }
        before = completed(&server.client, &job).await;
        assert!(before < SHARDS, "it is still at work");
        let printed = stdout_of(&run_until_exit(directory.path(), &[], args));
        assert!(printed.contains("jobs: 1 (1 unfinished)"), "{printed}");
    }
    working.abort();
    server.kill();
    assert_eq!(names(copies.path()), ["copy.db"], "nothing else is left");
    let mode = file.metadata().unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o600);

    let elsewhere = tempfile::tempdir().unwrap();
    stdout_of(&run_until_exit(
        elsewhere.path(),
        &[],
        &["restore", text(&file)],
    ));
    let server = Process::start(elsewhere.path(), &[("RECLAIM_SEC", "0")]);
    assert!(completed(&server.client, &job).await >= before);
    let quick = Offer {
        credit: 2000,
        ..Offer::invited(&server.client.invite().await)
    };
    let worker = Worker::offer(&server.url, &quick).await;
    let working = tokio::spawn(work(worker));
    while server.client.job_without_result(&job).await["status"] != "done" {
        assert!(!working.is_finished(), "the worker has stopped");
    }
    working.abort();
    let state = server.client.job(&job).await;
    let sum = SHARDS * (SHARDS - 1) / 2;
    assert_eq!(
        state["result"]["aggregate"],
        json!({"hits": sum, "samples": SHARDS})
    );
}

#[tokio::test]
async fn backup_overwrites_a_file_only_with_force() {
    let directory = tempfile::tempdir().unwrap();
    stopped(&directory).await;
    let file = directory.path().join("precious");
    std::fs::write(&file, "precious").unwrap();
    let line = error_line(&run_until_exit(
        directory.path(),
        &[],
        &["backup", text(&file)],
    ));
    assert!(line.contains("--force"), "{line}");
    assert_eq!(std::fs::read(&file).unwrap(), b"precious");
    stdout_of(&run_until_exit(
        directory.path(),
        &[],
        &["backup", text(&file), "--force"],
    ));
    assert_ne!(std::fs::read(&file).unwrap(), b"precious");
}

#[test]
fn backup_without_database_fails_and_creates_nothing() {
    let directory = tempfile::tempdir().unwrap();
    let none = directory.path().join("none");
    let args = ["backup", "copy.db", "--data-dir", text(&none)];
    let line = error_line(&run_until_exit(
        directory.path(),
        &[("DATA_DIR", "")],
        &args,
    ));
    assert!(line.contains("there is no database"), "{line}");
    assert!(names(directory.path()).is_empty());
}

#[tokio::test]
async fn backup_of_damaged_database_fails() {
    let directory = tempfile::tempdir().unwrap();
    stopped(&directory).await;
    backed_up(&directory, "whole.db");
    damage(&directory.path().join("data/cluster.db"));
    let file = directory.path().join("copy.db");
    let line = error_line(&run_until_exit(
        directory.path(),
        &[],
        &["backup", text(&file)],
    ));
    assert!(line.contains("damaged"), "{line}");
    assert!(!file.exists());
}

/// Checkpoints the WAL, and then overwrites every page of the database except the first.
fn damage(database: &Path) {
    let _ = rusqlite::Connection::open(database).unwrap().query_row(
        "PRAGMA wal_checkpoint(TRUNCATE)",
        (),
        |_| Ok(()),
    );
    let mut bytes = std::fs::read(database).unwrap();
    bytes[4096..].fill(0x5a);
    std::fs::write(database, bytes).unwrap();
}

#[tokio::test]
async fn restore_rejects_invalid_files_and_keeps_the_database() {
    let directory = tempfile::tempdir().unwrap();
    let job = stopped(&directory).await;
    let good = backed_up(&directory, "good.db");
    let make = |name: &str, change: &dyn Fn(&Path)| {
        let file = directory.path().join(name);
        std::fs::copy(&good, &file).unwrap();
        change(&file);
        file
    };
    let sql = |file: &Path, sql: &str| {
        let connection = rusqlite::Connection::open(file).unwrap();
        connection.execute_batch(sql).unwrap();
    };
    let cases = [
        (directory.path().join("missing.db"), "there is no file"),
        (
            make("empty.db", &|file| std::fs::write(file, "").unwrap()),
            "not a database of this program",
        ),
        (
            make("text.db", &|file| {
                std::fs::write(file, "x".repeat(9999)).unwrap()
            }),
            "damaged",
        ),
        (
            make("foreign.db", &|file| sql(file, "PRAGMA application_id = 7")),
            "not a database of this program",
        ),
        (
            make("newer.db", &|file| sql(file, "PRAGMA user_version = 9999")),
            "use the newer program",
        ),
        (make("damaged.db", &damage), "damaged"),
    ];
    for (file, words) in cases {
        let line = error_line(&run_until_exit(
            directory.path(),
            &[],
            &["restore", text(&file)],
        ));
        assert!(line.contains(words), "{line}");
        assert!(line.contains(text(&file)), "{line}");
    }
    let there = names(&directory.path().join("data"));
    assert!(
        !there.iter().any(|name| name.contains("restor")),
        "{there:?}"
    );
    let server = Process::start(directory.path(), &[]);
    server.client.job(&job).await;

    let line = error_line(&run_until_exit(
        directory.path(),
        &[],
        &["restore", text(&good)],
    ));
    assert!(line.contains("another server uses"), "{line}");
}

#[tokio::test]
async fn restore_keeps_replaced_database_with_all_commits() {
    let directory = tempfile::tempdir().unwrap();
    let first = stopped(&directory).await;
    let good = backed_up(&directory, "good.db");
    let second = stopped(&directory).await;
    let printed = stdout_of(&run_until_exit(
        directory.path(),
        &[],
        &["restore", text(&good)],
    ));
    let server = Process::start(directory.path(), &[]);
    server.client.job(&first).await;
    let gone = server.client.get(&format!("/api/jobs/{second}")).await;
    assert_eq!(gone.error(404), "Job not found.");
    server.kill();

    let kept = printed.split("kept as ").nth(1).unwrap();
    let kept = kept.trim_end().trim_end_matches('.');
    assert!(kept.contains("cluster-replaced-2"), "{kept}");
    stdout_of(&run_until_exit(directory.path(), &[], &["restore", kept]));
    let server = Process::start(directory.path(), &[]);
    server.client.job(&second).await;
}

#[tokio::test]
async fn missing_or_empty_database_prevents_startup() {
    let directory = tempfile::tempdir().unwrap();
    let job = stopped(&directory).await;
    let good = backed_up(&directory, "good.db");
    let data = directory.path().join("data");
    let database = data.join("cluster.db");

    std::fs::write(&database, "").unwrap();
    let line = error_line(&run_until_exit(directory.path(), &[], &[]));
    assert!(
        line.contains("is empty") && line.contains("restore"),
        "{line}"
    );
    assert_eq!(std::fs::read(&database).unwrap(), b"");

    // After `kill -9` and a manual delete, the WAL remains without its database.
    let other = stopped_on(&directory, &good).await;
    std::fs::remove_file(&database).unwrap();
    assert!(data.join("cluster.db-wal").metadata().unwrap().len() > 0);
    let line = error_line(&run_until_exit(directory.path(), &[], &[]));
    assert!(line.contains("is missing"), "{line}");
    stdout_of(&run_until_exit(
        directory.path(),
        &[],
        &["restore", text(&good)],
    ));
    let server = Process::start(directory.path(), &[]);
    server.client.job(&job).await;
    let gone = server.client.get(&format!("/api/jobs/{other}")).await;
    assert_eq!(gone.error(404), "Job not found.");
    server.kill();
    for name in ["cluster.db", "cluster.db-wal"] {
        std::fs::remove_file(data.join(name)).unwrap();
    }

    // An interrupted restore leaves this file.
    std::fs::copy(&good, data.join("cluster.db.restoring")).unwrap();
    let line = error_line(&run_until_exit(directory.path(), &[], &[]));
    assert!(line.contains("is missing"), "{line}");

    stdout_of(&run_until_exit(
        directory.path(),
        &[],
        &["restore", text(&good)],
    ));
    let server = Process::start(directory.path(), &[]);
    server.client.job(&job).await;
}
