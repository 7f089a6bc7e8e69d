//! Tests of signals while requests, streams and worker connections are open.

use std::fs::{self, File};
use std::path::Path;
use std::time::{Duration, Instant};

use rustix::process::Signal;
use serde_json::json;
use shared::wire::ByeReason;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::support::server::KEY;
use crate::support::{Process, Worker};

const BODY: &str = "{\"a\":2,\"b\":40}";
/// A grace period far longer than any test here needs.
const LONG_GRACE: [(&str, &str); 1] = [("SHUTDOWN_GRACE_SEC", "60")];

fn start(directory: &Path, values: &[(&str, &str)]) -> Process {
    let log = File::create(directory.join("log")).unwrap();
    Process::start_with_log(directory, values, log)
}

fn has_used_up_grace(directory: &Path) -> bool {
    let log = fs::read_to_string(directory.join("log")).unwrap();
    log.contains("the grace period is over")
}

fn authority(server: &Process) -> &str {
    server.url.strip_prefix("http://").unwrap()
}

/// Starts a submission, waits for `100 Continue`, and sends only part of the body.
async fn half_submitted(server: &Process) -> TcpStream {
    let mut socket = TcpStream::connect(authority(server)).await.unwrap();
    let head = format!(
        "POST /api/jobs HTTP/1.1\r\nhost: h\r\nx-client-token: {KEY}\r\nexpect: 100-continue\r\n\
         content-type: application/json\r\ncontent-length: {}\r\n\r\n",
        BODY.len()
    );
    socket.write_all(head.as_bytes()).await.unwrap();
    let mut response = [0; 256];
    let length = socket.read(&mut response).await.unwrap();
    assert!(response[..length].starts_with(b"HTTP/1.1 100 "));
    socket.write_all(&BODY.as_bytes()[..5]).await.unwrap();
    socket
}

/// Waits until the server stops accepting connections.
async fn closed_to_newcomers(server: &Process) {
    while TcpStream::connect(authority(server)).await.is_ok() {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

async fn ended(server: Process) -> std::process::ExitStatus {
    tokio::task::spawn_blocking(|| server.wait()).await.unwrap()
}

#[tokio::test]
async fn shutdown_finishes_requests_and_closes_streams_and_sockets() {
    let directory = tempfile::tempdir().unwrap();
    let server = start(directory.path(), &LONG_GRACE);
    let client = &server.client;
    let job = json!({"code": "return 1"});
    let id = client.submit("/api/jobs/run-js", &job).await;
    let mut stream = client.stream(&id).await;
    assert_eq!(stream.next().await.unwrap().0, "snapshot");
    let mut worker = Worker::join(&server.url, &client.invite().await).await;
    worker.assigned().await;
    let mut stranger = Worker::connect(&server.url).await;
    let mut idle = TcpStream::connect(authority(&server)).await.unwrap();
    let mut request = half_submitted(&server).await;

    server.signal(Signal::TERM);
    assert_eq!(worker.bye().await, ByeReason::ShuttingDown);
    assert_eq!(stranger.bye().await, ByeReason::ShuttingDown);
    while stream.next().await.is_some() {}
    assert_eq!(idle.read(&mut [0; 16]).await.unwrap(), 0);
    closed_to_newcomers(&server).await;
    request.write_all(&BODY.as_bytes()[5..]).await.unwrap();
    let mut response = String::new();
    request.read_to_string(&mut response).await.unwrap();
    assert!(response.starts_with("HTTP/1.1 201 "), "{response}");
    let ended = ended(server).await;
    assert_eq!(ended.code(), Some(0));
    assert!(!has_used_up_grace(directory.path()));

    let (_, body) = response.split_once("\r\n\r\n").unwrap();
    let created: serde_json::Value = serde_json::from_str(body).unwrap();
    let again = Process::start(directory.path(), &[]);
    let stored = again.client.job(created["jobId"].as_str().unwrap()).await;
    assert_eq!(stored["task"]["b"], 40, "the accepted job is stored");
}

#[tokio::test]
async fn shutdown_aborts_requests_after_the_grace_period() {
    let directory = tempfile::tempdir().unwrap();
    let server = start(directory.path(), &[("SHUTDOWN_GRACE_SEC", "1")]);
    let mut request = half_submitted(&server).await;
    let began = Instant::now();
    server.signal(Signal::INT);
    let mut response = Vec::new();
    let _ = request.read_to_end(&mut response).await;
    assert_eq!(response, b"");
    assert_eq!(ended(server).await.code(), Some(0));
    assert!(began.elapsed() >= Duration::from_secs(1));
    assert!(has_used_up_grace(directory.path()));
}

#[tokio::test]
async fn second_signal_skips_the_grace_period() {
    let directory = tempfile::tempdir().unwrap();
    for [first, second] in [[Signal::TERM, Signal::TERM], [Signal::INT, Signal::TERM]] {
        let mut server = start(directory.path(), &LONG_GRACE);
        let mut request = half_submitted(&server).await;
        server.signal(first);
        closed_to_newcomers(&server).await;
        assert!(server.is_running(), "it waits for the request");
        server.signal(second);
        assert_eq!(ended(server).await.code(), Some(0));
        assert!(!has_used_up_grace(directory.path()));
        let read = request.read(&mut [0; 16]).await.unwrap_or(0);
        assert_eq!(read, 0, "the request was cut off before its own timeout");
    }
}
