//! A client learns why an upload was rejected, whether it asks first or sends everything.

use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use crate::support::{KEY, TestServer};

const LIMITS: &[(&str, &str)] = &[("UPLOAD_MAX_BYTES", "50mb"), ("STORAGE_MAX_BYTES", "24mb")];
/// Path, megabytes and status.
const REJECTED: [(&str, usize, u16); 3] = [
    ("/api/files", 60, 413),
    ("/api/files", 40, 507),
    ("/api/datasets", 40, 507),
];

/// Announces a body, sends `sent` bytes of it, and only then reads the head of the first response.
async fn head(server: &TestServer, path: &str, headers: &str, bytes: usize, sent: usize) -> String {
    let address = server.url.trim_start_matches("http://");
    let mut connection = BufReader::new(TcpStream::connect(address).await.unwrap());
    let request = format!(
        "POST {path} HTTP/1.1\r\nhost: a\r\nauthorization: Bearer {KEY}\r\n{headers}content-length: {bytes}\r\n\r\n"
    );
    connection.write_all(request.as_bytes()).await.unwrap();
    connection.write_all(&vec![0; sent]).await.unwrap();
    let mut head = String::new();
    while connection.read_line(&mut head).await.unwrap() > 2 {}
    head
}

fn assert_final(head: &str, status: u16) {
    assert!(head.starts_with(&format!("HTTP/1.1 {status}")), "{head}");
    assert!(!head.contains("retry-after"), "{head}");
}

#[tokio::test]
async fn expect_100_continue_gets_rejection_before_the_body() {
    let server = TestServer::with(LIMITS).await;
    for encoding in ["identity", "gzip"] {
        let headers = format!("expect: 100-continue\r\ncontent-encoding: {encoding}\r\n");
        for (path, mb, status) in REJECTED.into_iter().chain([("/api/calls", 9, 413)]) {
            assert_final(&head(&server, path, &headers, mb << 20, 0).await, status);
        }
        let accepted = head(&server, "/api/files", &headers, 1 << 20, 0).await;
        assert!(accepted.starts_with("HTTP/1.1 100"), "{accepted}");
    }
}

#[tokio::test]
async fn a_client_that_sends_everything_reads_the_rejection() {
    let server = TestServer::with(LIMITS).await;
    for (path, mb, status) in REJECTED {
        assert_final(&head(&server, path, "", mb << 20, mb << 20).await, status);
    }
}
