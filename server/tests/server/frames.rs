//! Tests of the HTTP fallback transport with unauthenticated clients.

use std::time::Duration;

use shared::wire::SUBPROTOCOL;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::support::TestServer;

/// Sends the head of a request, and none of its body.
async fn begin(server: &TestServer, path: &str, length: usize) -> BufReader<TcpStream> {
    let address = server.url.strip_prefix("http://").unwrap();
    let head = format!(
        "POST {path} HTTP/1.1\r\nHost: {address}\r\nX-Worker-Protocol: {SUBPROTOCOL}\r\n\
         Expect: 100-continue\r\nContent-Length: {length}\r\n\r\n"
    );
    let mut socket = TcpStream::connect(address).await.unwrap();
    socket.write_all(head.as_bytes()).await.unwrap();
    BufReader::new(socket)
}

/// Skips to the next line that starts with `beginning`, and returns the rest of it.
async fn line(socket: &mut BufReader<TcpStream>, beginning: &str) -> String {
    loop {
        let mut line = String::new();
        let read = timeout(Duration::from_secs(30), socket.read_line(&mut line));
        assert_ne!(read.await.expect("a response").unwrap(), 0);
        if let Some(rest) = line.strip_prefix(beginning) {
            return rest.trim_end().into();
        }
    }
}

#[tokio::test]
async fn frame_stream_allows_one_upload_and_ends_it_on_close() {
    let server = TestServer::start().await;
    let mut stream = begin(&server, "/frames", 0).await;
    let path = format!("/frames/{}", line(&mut stream, "\x20\0\0\0").await);
    let mut silent = begin(&server, &path, 9).await;
    assert_eq!(line(&mut silent, "HTTP/1.1 ").await, "100 Continue");
    let mut second = begin(&server, &path, 9).await;
    assert_eq!(line(&mut second, "HTTP/1.1 ").await, "409 Conflict");
    drop(stream);
    assert_eq!(line(&mut silent, "HTTP/1.1 ").await, "404 Not Found");
}
