//! Uploads that continue after a broken or stalled connection.

use std::time::Duration;

use shared::ids::Digest32;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::support::server::KEY;
use crate::support::{Client, Response, TestServer};

const LENGTH: usize = 3_000_000;

fn content() -> (Vec<u8>, String) {
    let content = Vec::from_iter((0..LENGTH).map(|it| (it % 251) as u8));
    let path = format!("/api/files/{}", Digest32::of(&content));
    (content, path)
}

async fn send(client: &Client, path: &str, offset: Option<usize>, piece: &[u8]) -> Response {
    let (length, offset) = (LENGTH.to_string(), offset.map(|it| it.to_string()));
    let mut headers = vec![("upload-id", "one"), ("upload-length", length.as_str())];
    headers.extend(offset.as_deref().map(|it| ("upload-offset", it)));
    client.send("PUT", path, &headers, piece.to_vec()).await
}

/// Announces the rest from `offset`, sends only `piece` of it, and waits until the server has that.
async fn begin(server: &TestServer, path: &str, offset: usize, piece: &[u8]) -> TcpStream {
    let authority = server.url.strip_prefix("http://").unwrap();
    let mut socket = TcpStream::connect(authority).await.unwrap();
    let head = format!(
        "PUT {path} HTTP/1.1\r\nhost: x\r\nauthorization: Bearer {KEY}\r\nupload-id: one\r\n\
         upload-length: {LENGTH}\r\nupload-offset: {offset}\r\ncontent-length: {}\r\n\r\n",
        LENGTH - offset
    );
    socket.write_all(head.as_bytes()).await.unwrap();
    socket.write_all(piece).await.unwrap();
    while send(&server.client, path, None, &[]).await.json()["offset"] != offset + piece.len() {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    socket
}

#[tokio::test]
async fn upload_continues_after_a_cut_and_after_a_stall() {
    let server = TestServer::start().await;
    let (client, (content, path)) = (&server.client, content());
    drop(begin(&server, &path, 0, &content[..1_200_001]).await);
    let _stalled = begin(&server, &path, 1_200_001, &content[1_200_001..2_000_000]).await;
    let misplaced = send(client, &path, Some(5), b"x").await;
    assert_eq!(misplaced.status, 202);
    assert_eq!(misplaced.json()["offset"], 2_000_000);
    assert_eq!(client.get(&path).await.status, 404);

    let last = send(client, &path, Some(2_000_000), &content[2_000_000..]).await;
    assert_eq!(last.status, 201, "{}", last.text);
    assert!(client.download(&path).await == content);
    // As after a lost response.
    assert_eq!(send(client, &path, None, &[]).await.status, 200);
}

#[tokio::test]
async fn whole_is_verified_by_its_hash() {
    let server = TestServer::start().await;
    let (client, (content, path)) = (&server.client, content());
    assert_eq!(send(client, &path, Some(0), b"other").await.status, 202);
    let error = send(client, &path, Some(5), &content[5..]).await.error(400);
    assert!(error.contains("Nothing was stored"), "{error}");
    assert_eq!(send(client, &path, None, &[]).await.json()["offset"], 0);
    let error = send(client, &path, Some(LENGTH), b"x").await.error(400);
    assert!(error.contains("must end within"), "{error}");
}

#[tokio::test]
async fn unfinished_upload_counts_against_the_quota() {
    let server = TestServer::with(&[("STORAGE_MAX_BYTES", "5000000")]).await;
    let (client, (content, path)) = (&server.client, content());
    assert_eq!(
        send(client, &path, Some(0), &content[..5]).await.status,
        202
    );
    let other = client.send("POST", "/api/files", &[], vec![0; LENGTH]);
    other.await.error(507);
    assert_eq!(
        send(client, &path, Some(5), &content[5..]).await.status,
        201
    );
}

#[tokio::test]
async fn abandoned_upload_gives_way_to_its_senders_next() {
    let server = TestServer::with(&[("STORAGE_MAX_BYTES", "5000000")]).await;
    let (client, (content, path)) = (&server.client, content());
    let other = || client.send("POST", "/api/files", &[], vec![0; LENGTH]);
    let mut socket = begin(&server, &path, 0, &content[..1_000]).await;
    other().await.error(507);
    // The server closes the connection once it has put the draft aside.
    socket.shutdown().await.unwrap();
    let _ = socket.read_to_end(&mut Vec::new()).await;
    assert_eq!(other().await.status, 201);
    assert_eq!(send(client, &path, None, &[]).await.json()["offset"], 0);
}

#[tokio::test]
async fn process_that_is_behind_does_not_end_the_request_of_another() {
    let server = TestServer::start().await;
    let (client, (content, path)) = (&server.client, content());
    let mut first = begin(&server, &path, 0, &content[..1_000]).await;
    assert_eq!(
        send(client, &path, Some(0), b"x").await.json()["offset"],
        1_000
    );
    first.write_all(&content[1_000..]).await.unwrap();
    let mut status = [0; 12];
    first.read_exact(&mut status).await.unwrap();
    assert_eq!(&status, b"HTTP/1.1 201");
}
