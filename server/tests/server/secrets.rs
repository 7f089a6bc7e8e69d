//! Tests of secret exposure, and of secret rotation while devices work.
//!
//! `dev/e2e/tests/e2e/secrets.rs` checks the responses to bad requests and real tabs, and every test checks its
//! server's log. These tests cover files, backups, exports and responses to less privileged keys. Crashes are in
//! `crashes.rs`.

use std::fs::File;
use std::net::TcpListener;
use std::path::Path;

use serde_json::{Value, json};
use shared::wire::Stage;
use testkit::Secrets;

use crate::support::{Client, Offer, Process, Worker, held, run_until_exit};

const INVITE_SECRET: &str = "an invite secret: 100% its own / & more";
const METRICS_TOKEN: &str = "a metrics token + nothing else";
const DATABASE_PASSWORD: &str = "a-password-of-PostgreSQL";

fn sharded(code: &str) -> Value {
    json!({
        "code": code, "executionModel": "sharded", "allowDowngrade": false,
        "shardConfig": {"totalUnits": 40, "unitsPerShard": 1}, "reducer": {"type": "collect"},
    })
}

/// Lists the files in a directory, recursively.
pub(crate) fn files(directory: &Path) -> Vec<std::path::PathBuf> {
    let entries = std::fs::read_dir(directory).unwrap();
    let paths = entries.map(|entry| entry.unwrap().path());
    let nested = paths.map(|path| {
        if path.is_dir() {
            files(&path)
        } else {
            vec![path]
        }
    });
    nested.flatten().collect()
}

/// Requests every GET route in the OpenAPI description, except streams. Returns each path with its response body.
async fn responses(client: &Client, job: &str) -> Vec<(String, String)> {
    let description = client.get("/api/openapi.json").await.json();
    let paths = description["paths"].as_object().unwrap();
    let mut responses = Vec::new();
    for (path, _) in paths
        .iter()
        .filter(|(_, methods)| methods["get"].is_object())
    {
        let path = path.replace("{job}", job).replace("{jobId}", job);
        if path.contains("/stream") || path.contains("/events") {
            continue;
        }
        for query in ["", "?format=csv", "?format=ndjson"] {
            let path = format!("{path}{query}");
            let response = client.get_with(&path, &[("accept", "*/*")]).await;
            responses.push((path, response.text));
        }
    }
    assert!(responses.len() > 40, "{responses:?}");
    responses
}

#[tokio::test]
async fn files_backups_and_unprivileged_responses_contain_no_secrets() {
    let directory = tempfile::tempdir().unwrap();
    let log = directory.path().join("log");
    let values = [
        ("WORKER_INVITE_SECRET", INVITE_SECRET),
        ("METRICS_TOKEN", METRICS_TOKEN),
        ("LOG_LEVEL", "trace"),
    ];
    let written = File::create(&log).unwrap();
    let server = Process::start_with_log(directory.path(), &values, written);
    let client = &server.client;
    let mut secrets = Secrets::default();
    secrets.add("CLIENT_API_KEY", crate::support::server::KEY);
    secrets.add("WORKER_INVITE_SECRET", INVITE_SECRET);
    secrets.add("METRICS_TOKEN", METRICS_TOKEN);
    // The server saves the secrets that it generates in this file.
    let kept = directory.path().join("data/secrets.env");
    secrets.add_lines(&std::fs::read_to_string(&kept).unwrap());

    let mut lesser = Vec::new();
    for role in ["read", "submit"] {
        let request = json!({"name": role, "role": role});
        let made = client.post("/api/keys", &request).await.json();
        let key = made["key"].as_str().unwrap();
        secrets.add(role, key);
        lesser.push(Client::new(&server.url, key));
    }
    let invite = client.invite().await;
    let mut worker = Worker::join(&server.url, &invite).await;
    secrets.add("a session", &worker.welcome().token);
    let job = lesser[1]
        .submit("/api/jobs/run-js", &sharded("return 1"))
        .await;
    let mut open = 40;
    while open > 0 {
        let assigned = worker.assigned().await;
        worker.compute(&assigned).await;
        worker.all_disposed(assigned.attempts()).await;
        open -= assigned.attempts();
    }
    let table = b"a,b\n1,2\n".to_vec();
    let made = lesser[1].send("POST", "/api/datasets", &[], table).await;
    assert_eq!(made.status, 201, "{}", made.text);

    for client in [&lesser[0], &lesser[1], &client.without_key()] {
        for (path, response) in responses(client, &job).await {
            assert_eq!(secrets.find(&response), None, "{path}: {response}");
            assert!(!response.contains(&invite), "{path}");
        }
    }
    let copy = directory.path().join("copy.db");
    let copied = run_until_exit(
        directory.path(),
        &values,
        &["backup", copy.to_str().unwrap()],
    );
    assert!(copied.status.success(), "{copied:?}");
    let files = files(directory.path());
    assert!(files.contains(&copy) && files.contains(&log));
    for file in files.iter().filter(|file| **file != kept) {
        let held = secrets.find_in_bytes(&std::fs::read(file).unwrap());
        assert_eq!(held, None, "{}", file.display());
    }
}

#[test]
fn database_connection_errors_omit_the_password() {
    let directory = tempfile::tempdir().unwrap();
    let port = TcpListener::bind("127.0.0.1:0")
        .unwrap()
        .local_addr()
        .unwrap()
        .port();
    let url = format!("postgres://cluster:{DATABASE_PASSWORD}@127.0.0.1:{port}/cluster");
    let mut secrets = Secrets::default();
    secrets.add("the password", DATABASE_PASSWORD);
    for url in [
        url.clone(),
        url.replace("/cluster", ":x/cluster"),
        format!("{url}?sslmode=x"),
    ] {
        let values = [("DATABASE_URL", &*url), ("LOG_LEVEL", "trace")];
        let output = run_until_exit(directory.path(), &values, &[]);
        assert!(!output.status.success());
        let printed = [output.stdout, output.stderr].concat();
        assert_eq!(
            secrets.find_in_bytes(&printed),
            None,
            "{}",
            String::from_utf8_lossy(&printed)
        );
    }
}

#[tokio::test]
async fn invite_secret_rotates_without_losing_sessions() {
    let directory = tempfile::tempdir().unwrap();
    let other = "another secret, which nobody has seen";
    let server = Process::start(directory.path(), &[("WORKER_INVITE_SECRET", INVITE_SECRET)]);
    let job = server
        .client
        .submit("/api/jobs/run-js", &sharded("return 1"))
        .await;
    let invite = server.client.invite().await;
    let mut worker = Worker::join(&server.url, &invite).await;
    let running = worker.assigned().await;
    let before = worker.vanish().await;
    server.kill();

    let both = [
        ("WORKER_INVITE_SECRET", other),
        ("WORKER_INVITE_SECRET_PREVIOUS", INVITE_SECRET),
    ];
    let server = Process::start(directory.path(), &both);
    let resumed = Offer {
        held: vec![held(&running, Stage::Running)],
        ..Offer::with_token(&before, true)
    };
    let mut worker = Worker::offer(&server.url, &resumed).await;
    assert_eq!(worker.session(), before.session, "it goes on");
    let newcomer = Offer {
        secret: 2,
        worker: "worker-newcomer".into(),
        ..Offer::invited(&invite)
    };
    drop(Worker::offer(&server.url, &newcomer).await);
    worker.compute(&running).await;
    assert_ne!(server.client.job(&job).await["status"], "queued");
    let renewed = worker.vanish().await;
    server.kill();

    let server = Process::start(directory.path(), &both[..1]);
    let resumed = Offer::with_token(&renewed, true);
    let worker = Worker::offer(&server.url, &resumed).await;
    assert_eq!(
        worker.session(),
        before.session,
        "its token was signed again"
    );
    let rejected = Worker::rejected(&server.url, &newcomer).await;
    assert_eq!(
        rejected,
        shared::wire::ByeReason::Unauthorized("invalid_signature".into())
    );
}
