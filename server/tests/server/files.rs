//! Tests of `/api/files`.

use std::io::Write;
use std::path::Path;

use flate2::Compression;
use flate2::write::GzEncoder;
use serde_json::json;
use shared::ids::Digest32;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

use crate::support::server::KEY;
use crate::support::{Client, Process, Response, TestServer, run_until_exit};

const TEXT: &[u8] = b"0123456789";

fn path_of(bytes: &[u8]) -> String {
    format!("/api/files/{}", Digest32::of(bytes))
}

async fn put(client: &Client, path: &str, bytes: &[u8]) -> Response {
    client.send("PUT", path, &[], bytes.to_vec()).await
}

fn packed(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

/// Counts the files in a directory, recursively.
fn files_in(directory: &Path) -> usize {
    let entries = std::fs::read_dir(directory).unwrap().map(|it| it.unwrap());
    let count = |entry: std::fs::DirEntry| match entry.file_type().unwrap().is_dir() {
        true => files_in(&entry.path()),
        false => 1,
    };
    entries.map(count).sum()
}

#[tokio::test]
async fn files_are_deduplicated_and_support_range_requests() {
    let server = TestServer::start().await;
    let (client, path) = (&server.client, path_of(TEXT));
    let stored = put(client, &path, TEXT).await;
    let hash = Digest32::of(TEXT).to_string();
    assert_eq!(stored.status, 201, "{}", stored.text);
    assert_eq!(stored.json(), json!({"hash": hash, "bytes": 10}));
    assert_eq!(put(client, &path, TEXT).await.status, 200);
    let gzip = [("content-encoding", "gzip")];
    let again = client.send("POST", "/api/files", &gzip, packed(TEXT)).await;
    assert_eq!((again.status, again.json()), (200, stored.json()));

    let head = client.send("HEAD", &path, &[], Vec::new()).await;
    let tag = format!("\"{hash}\"");
    assert_eq!((head.status, head.text.as_str()), (200, ""));
    assert_eq!(head.header("content-length"), Some("10"));
    assert_eq!(head.header("etag"), Some(tag.as_str()));
    let whole = client.get(&path).await;
    assert_eq!(whole.text.as_bytes(), TEXT);
    assert_eq!(whole.header("content-disposition"), Some("attachment"));
    let part = client.get_with(&path, &[("range", "bytes=3-5")]).await;
    assert_eq!((part.status, part.text.as_str()), (206, "345"));
    assert_eq!(part.header("content-range"), Some("bytes 3-5/10"));
    let known = client.get_with(&path, &[("if-none-match", &tag)]).await;
    assert_eq!(known.status, 304);

    let listed = client.get("/api/files").await.json();
    assert_eq!(listed["files"][0]["hash"], hash);
    assert_eq!(listed["files"][0]["jobs"], 0);
    assert!(listed["files"][0]["expiresAt"].is_string());
    assert_eq!(listed["files"].as_array().unwrap().len(), 1);
    assert_eq!(client.delete(&path).await.status, 204);
    assert_eq!(client.get(&path).await.error(404), "File not found.");
    assert_eq!(client.delete(&path).await.error(404), "File not found.");
    assert_eq!(
        files_in(&server.directory.path().join("cluster.db-files")),
        0
    );
}

#[tokio::test]
async fn file_list_is_paginated_newest_first() {
    let server = TestServer::start().await;
    let mut hashes = Vec::new();
    for text in [b"1", b"2", b"3"] {
        let stored = put(&server.client, &path_of(text), text).await;
        hashes.insert(0, stored.json()["hash"].clone());
    }
    let (mut listed, mut next) = (Vec::new(), String::new());
    loop {
        let page = format!("/api/files?limit=2&after={next}");
        let page = server.client.get(&page).await.json();
        let files = page["files"].as_array().unwrap();
        listed.extend(files.iter().map(|file| file["hash"].clone()));
        let Some(text) = page["next"].as_str() else {
            break;
        };
        next = text.to_owned();
    }
    assert_eq!(listed, hashes);
}

/// Also covers the limits `UPLOAD_MAX_BYTES` and `STORAGE_MAX_BYTES`.
#[tokio::test]
async fn rejected_uploads_leave_no_files() {
    let limits = [("UPLOAD_MAX_BYTES", "1000"), ("STORAGE_MAX_BYTES", "20000")];
    let server = TestServer::with(&limits).await;
    let client = &server.client;
    let other = put(client, &path_of(b"other"), TEXT).await.error(400);
    assert!(other.contains(&Digest32::of(TEXT).to_string()), "{other}");
    let large = vec![b'x'; 1001];
    let max = "Body exceeds max size (1000 bytes).";
    assert_eq!(put(client, &path_of(&large), &large).await.error(413), max);
    for (encoding, body, status) in [
        ("gzip", packed(&vec![0; 10_000_000]), 413),
        ("gzip", TEXT.to_vec(), 400),
        ("gzip", packed(TEXT)[..12].to_vec(), 400),
        ("br", TEXT.to_vec(), 415),
    ] {
        let headers = [("content-encoding", encoding)];
        let response = client.send("POST", "/api/files", &headers, body).await;
        response.error(status);
    }
    let no_hash = client.get("/api/files/readme.txt").await.error(400);
    assert!(no_hash.contains("SHA-256"), "{no_hash}");
    assert_eq!(
        files_in(&server.directory.path().join("cluster.db-files")),
        0
    );

    // Files uploaded within the last hour are not evicted.
    for text in [b"1", b"2", b"3", b"4"] {
        assert_eq!(put(client, &path_of(text), text).await.status, 201);
    }
    let full = put(client, &path_of(b"5"), b"5").await;
    assert!(full.header("retry-after").is_some());
    let full = full.error(507);
    assert!(full.contains("STORAGE_MAX_BYTES"), "{full}");
    assert_eq!(client.get(&path_of(b"1")).await.text, "1");
}

#[tokio::test]
async fn kill_keeps_stored_files_and_discards_partial_uploads() {
    let directory = tempfile::tempdir().unwrap();
    let server = Process::start(directory.path(), &[]);
    assert_eq!(put(&server.client, &path_of(TEXT), TEXT).await.status, 201);
    let stored = directory.path().join("data/cluster.db-files");
    let authority = server.url.strip_prefix("http://").unwrap();
    let mut socket = TcpStream::connect(authority).await.unwrap();
    let head = format!(
        "POST /api/files HTTP/1.1\r\nhost: x\r\nauthorization: Bearer {KEY}\r\ncontent-length: 9000000\r\n\r\n"
    );
    socket.write_all(head.as_bytes()).await.unwrap();
    socket.write_all(&vec![b'x'; 3_000_000]).await.unwrap();
    while files_in(&stored) < 2 {
        tokio::time::sleep(std::time::Duration::from_millis(5)).await;
    }
    server.kill();
    assert_eq!(files_in(&stored), 2);

    let server = Process::start(directory.path(), &[]);
    assert_eq!(files_in(&stored), 1);
    assert_eq!(
        server.client.get(&path_of(TEXT)).await.text.as_bytes(),
        TEXT
    );
}

#[tokio::test]
async fn backup_and_restore_include_files_and_datasets() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("copy.db");
    let file = file.to_str().unwrap();
    let server = Process::start(directory.path(), &[]);
    put(&server.client, &path_of(TEXT), TEXT).await;
    let dataset = server
        .client
        .send("POST", "/api/datasets?format=lines", &[], b"a\nb".to_vec());
    let dataset = dataset.await.json()["dataset"].as_str().unwrap().to_owned();
    let stdout_of = |args: &[&str]| {
        let output = run_until_exit(directory.path(), &[], args);
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    let printed = stdout_of(&["backup", file]);
    assert!(printed.contains("copy.db-files: 2."), "{printed}");
    assert_eq!(server.client.delete(&path_of(TEXT)).await.status, 204);
    put(&server.client, &path_of(b"later"), b"later").await;
    server.kill();

    let printed = stdout_of(&["restore", file]);
    let server = Process::start(directory.path(), &[]);
    let client = &server.client;
    assert_eq!(client.get(&path_of(TEXT)).await.text.as_bytes(), TEXT);
    let items = client.get(&format!("/api/datasets/{dataset}/items")).await;
    assert_eq!(items.json()["items"], json!(["a", "b"]));
    assert_eq!(client.get(&path_of(b"later")).await.status, 404);
    server.kill();

    // The replaced database is a valid backup too.
    let replaced = printed.split("kept as ").nth(1).unwrap();
    stdout_of(&["restore", replaced.trim_end().trim_end_matches('.')]);
    let server = Process::start(directory.path(), &[]);
    assert_eq!(server.client.get(&path_of(b"later")).await.text, "later");
}
