//! Tests of malformed HTTP requests.

use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::support::TestServer;
use crate::support::raw::{RawResponse, exchange, send_raw};

/// Asserts an error response with a message and all standard headers.
fn assert_rejected(what: &str, response: &RawResponse, status: u16) {
    assert_eq!(response.status, status, "{what}: {}", response.body);
    assert!(
        response.error().is_some_and(|text| text.ends_with('.')),
        "{what}"
    );
    assert_eq!(response.unsafe_header(), None, "{what}");
    let policy = response.header("content-security-policy").expect(what);
    assert!(
        policy.contains("frame-ancestors 'none'"),
        "{what}: {policy}"
    );
    assert!(response.header("date").is_some(), "{what}");
    let length: usize = response.header("content-length").unwrap().parse().unwrap();
    assert_eq!(length, response.body.len(), "{what}");
}

#[tokio::test]
async fn malformed_http_gets_400_with_standard_headers() {
    let server = TestServer::start().await;
    for head in [
        "nonsense\r\n\r\n",
        "GET /health HTTP/9.9\r\n\r\n",
        "GET  HTTP/1.1\r\n\r\n",
        "G\u{1}T /health HTTP/1.1\r\n\r\n",
        "GET /he\u{1}alth HTTP/1.1\r\n\r\n",
        "GET /health HTTP/1.1\r\nno colon\r\n\r\n",
        "GET /health HTTP/1.1\r\nname : x\r\n\r\n",
        "GET /health HTTP/1.1\r\nname: a\u{0}b\r\n\r\n",
        "GET /health HTTP/1.1\r\nname: a\r\n folded\r\n\r\n",
        "POST /api/jobs HTTP/1.1\r\ncontent-length: 1\r\ncontent-length: 2\r\n\r\nx",
        "POST /api/jobs HTTP/1.1\r\ncontent-length: -1\r\n\r\n",
        "POST /api/jobs HTTP/1.1\r\ntransfer-encoding: gzip\r\n\r\n",
    ] {
        let response = send_raw(&server.url, head.as_bytes()).await;
        assert_rejected(head, &response, 400);
    }
}

#[tokio::test]
async fn request_needs_exactly_one_host_header() {
    let server = TestServer::start().await;
    for (hosts, status) in [
        ("host: a\r\n", 200),
        ("", 400),
        ("host: a\r\nhost: a\r\n", 400),
        ("host: a\r\nHost: b\r\n", 400),
    ] {
        let head = format!("GET /health HTTP/1.1\r\n{hosts}connection: close\r\n\r\n");
        let response = send_raw(&server.url, head.as_bytes()).await;
        assert_eq!(response.status, status, "{hosts:?}: {}", response.body);
        if status == 400 {
            assert_rejected(hosts, &response, 400);
        }
    }
    let old = exchange(&server.url, b"GET /health HTTP/1.0\r\n\r\n").await;
    assert!(old.contains(" 200 OK\r\n"), "{old}");
}

#[tokio::test]
async fn oversized_request_head_gets_431_or_414() {
    let server = TestServer::start().await;
    let many: String = (0..101).map(|n| format!("x-{n}: y\r\n")).collect();
    let endless = format!("x: {}\r\n", "y".repeat(1024)).repeat(4 * 1024);
    for (what, headers) in [
        ("many", many),
        ("large", format!("x: {}\r\n", "y".repeat(200_000))),
        ("endless", endless),
    ] {
        let head = format!("GET /health HTTP/1.1\r\n{headers}\r\n");
        let response = send_raw(&server.url, head.as_bytes()).await;
        assert_rejected(what, &response, 431);
    }
    let long = format!("GET /{} HTTP/1.1\r\n\r\n", "a".repeat(65_535));
    assert_rejected("long", &send_raw(&server.url, long.as_bytes()).await, 414);
}

#[tokio::test]
async fn pipelined_garbage_does_not_affect_earlier_responses() {
    let server = TestServer::start().await;
    let good = "GET /health HTTP/1.1\r\nhost: h\r\n\r\n";
    let body = "{\"a\":1,\"b\":2}";
    let submit = format!(
        "POST /api/jobs HTTP/1.1\r\nhost: h\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    );
    for (requests, statuses) in [
        (
            format!("{good}{good}nonsense\r\n\r\n"),
            ["200", "200", "400"],
        ),
        (
            format!("{submit}{good}nonsense\r\n\r\n"),
            ["401", "200", "400"],
        ),
    ] {
        let text = exchange(&server.url, requests.as_bytes()).await;
        let heads: Vec<_> = text
            .match_indices("HTTP/1.1 ")
            .map(|(index, name)| &text[index + name.len()..][..3])
            .filter(|digits| digits.parse::<u16>().is_ok())
            .collect();
        assert_eq!(heads, statuses, "{text}");
        assert!(
            text.contains("This is not a valid HTTP/1.1 request."),
            "{text}"
        );
        assert_eq!(text.matches("x-xss-protection: 0").count(), 3, "{text}");
    }
}

#[tokio::test]
async fn idle_keep_alive_connection_is_closed() {
    let server = TestServer::start().await;
    let authority = server.url.strip_prefix("http://").unwrap();
    let mut socket = TcpStream::connect(authority).await.unwrap();
    let request = "GET /health HTTP/1.1\r\nhost: h\r\n\r\n";
    socket.write_all(request.as_bytes()).await.unwrap();
    let mut response = String::new();
    let ended = timeout(
        Duration::from_secs(20),
        socket.read_to_string(&mut response),
    );
    ended.await.expect("it is not kept for ever").unwrap();
    assert_eq!(response.matches("HTTP/1.1 ").count(), 1, "{response}");
    assert!(response.starts_with("HTTP/1.1 200 "), "{response}");
}
