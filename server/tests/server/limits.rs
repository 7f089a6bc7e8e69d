//! Tests of per-address rate limits and proxy trust.

use std::time::Duration;

use futures_util::{StreamExt, stream};
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::support::server::KEY;
use crate::support::{Client, Response, TestServer};

const CHECK: &str = "/api/auth/check";

/// Sends a request as a proxy would for a client at `forwarded_for`.
async fn check_from(client: &Client, forwarded_for: &str) -> Response {
    let headers = [("x-forwarded-for", forwarded_for)];
    client.get_with(CHECK, &headers).await
}

#[tokio::test]
async fn connection_route_reports_peer_and_forwarded_headers() {
    let server = TestServer::with(&[("TRUST_PROXY", "127.0.0.1"), ("BASE_PATH", "/grid")]).await;
    let path = "/api/connection";
    let rejected = server.client.without_key().get(path).await;
    assert_eq!(rejected.error(401), "Unauthorized client token.");

    let reported = server.client.get(path).await.json();
    let url = server.url.clone();
    assert_eq!(
        reported,
        json!({
            "peer": "127.0.0.1", "client": "127.0.0.1", "trustProxy": "networks",
            "isPeerTrusted": true, "url": url, "forwarded": {},
        })
    );
    let headers = [
        ("x-forwarded-for", "203.0.113.77, 192.0.2.1"),
        ("x-forwarded-proto", "https"),
        ("x-forwarded-host", "grid.example"),
        ("via", "1.1 one"),
        ("via", "1.1 two"),
    ];
    let reported = server.client.get_with(path, &headers).await.json();
    assert_eq!(
        reported,
        json!({
            "peer": "127.0.0.1", "client": "192.0.2.1", "trustProxy": "networks",
            "isPeerTrusted": true, "url": "https://grid.example/grid",
            "forwarded": {
                "x-forwarded-for": "203.0.113.77, 192.0.2.1", "x-forwarded-proto": "https",
                "x-forwarded-host": "grid.example", "via": "1.1 one, 1.1 two",
            },
        })
    );
}

#[tokio::test]
async fn connection_stream_sends_begin_and_end_events() {
    let server = TestServer::start().await;
    let path = "/api/connection/stream";
    let rejected = server.client.without_key().get(path).await;
    assert_eq!(rejected.error(401), "Unauthorized client token.");
    let reported = server.client.get(path).await;
    assert_eq!(reported.header("content-type"), Some("text/event-stream"));
    assert_eq!(
        reported.text,
        "event: begin\ndata: {}\n\nevent: end\ndata: {}\n\n"
    );
}

#[tokio::test]
async fn rate_limit_counts_an_ipv6_network_as_one_address() {
    let server = TestServer::with(&[("TRUST_PROXY", "1"), ("API_RATE_LIMIT_MAX", "3")]).await;
    for host in 1..=3 {
        let response = check_from(&server.client, &format!("2001:db8:0:1::{host}")).await;
        assert_eq!(response.status, 200);
    }
    let rejected = check_from(&server.client, "2001:db8:0:1::4").await;
    assert_eq!(rejected.status, 429);
    assert_eq!(
        rejected.header("retry-after"),
        rejected.header("ratelimit-reset")
    );
    assert!(rejected.header("content-security-policy").is_some());
}

#[tokio::test]
async fn rate_limit_counts_only_api_paths() {
    let settings = [("TRUST_PROXY", "1"), ("API_RATE_LIMIT_MAX", "4")];
    let server = TestServer::with(&settings).await;
    let from = [("x-forwarded-for", "192.0.2.1")];
    for path in ["/health", "/", "/client", "/j/abcd", "/apis"] {
        let response = server.client.get_with(path, &from).await;
        assert_eq!(response.header("ratelimit-limit"), None, "{path}");
    }
    for (path, remaining) in [
        ("/api/public-config", "3"),
        ("/API/Workers/", "2"),
        ("/api/no-such-route", "1"),
    ] {
        let response = server.client.get_with(path, &from).await;
        assert_eq!(
            response.header("ratelimit-remaining"),
            Some(remaining),
            "{path}"
        );
    }
    let put = server.client.send("PUT", CHECK, &from, Vec::new()).await;
    assert_eq!(
        (put.status, put.header("ratelimit-remaining")),
        (405, Some("0"))
    );
    let over = server.client.get_with("/api/public-config", &from).await;
    assert_eq!(over.status, 429);
}

#[tokio::test]
async fn loopback_rate_limit_exemption_cannot_be_spoofed() {
    let settings = [("TRUST_PROXY", "127.0.0.1"), ("API_RATE_LIMIT_MAX", "2")];
    let server = TestServer::with(&settings).await;
    for _ in 0..5 {
        let response = server.client.get(CHECK).await;
        assert_eq!(response.status, 200);
        assert_eq!(response.header("ratelimit-remaining"), Some("2"));
    }
    // The proxy appends the address that it saw; the client can forge all earlier ones.
    let spoofed = |number: u8| match number % 4 {
        0 => "127.0.0.1".to_owned(),
        1 => "::1".to_owned(),
        2 => "unknown".to_owned(),
        _ => format!("203.0.113.{number}"),
    };
    let mut succeeded = 0;
    for number in 0..42 {
        let forwarded_for = format!("{}, 192.0.2.1", spoofed(number));
        let headers = [
            ("x-forwarded-for", forwarded_for.as_str()),
            ("forwarded", "for=203.0.113.7"),
            ("x-real-ip", "127.0.0.1"),
        ];
        let response = server.client.get_with(CHECK, &headers).await;
        succeeded += u32::from(response.status == 200);
    }
    assert_eq!(succeeded, 2, "0 of 40 after the two that it has");
}

#[tokio::test]
async fn forwarded_headers_from_untrusted_peers_are_ignored() {
    let server = TestServer::with(&[("TRUST_PROXY", "10.0.0.0/8")]).await;
    let headers = [
        ("content-type", "application/json"),
        ("x-forwarded-for", "192.0.2.1"),
        ("x-forwarded-proto", "https"),
        ("x-forwarded-host", "evil.example"),
    ];
    let response = server
        .client
        .send("POST", "/api/invites/worker", &headers, b"{}".to_vec())
        .await;
    assert_eq!(response.header("strict-transport-security"), None);
    let url = response.json()["inviteUrl"].as_str().unwrap().to_owned();
    assert!(url.starts_with(&server.url), "{url}");
}

#[tokio::test]
async fn repeated_wrong_keys_lock_out_the_address() {
    let server = TestServer::with(&[("TRUST_PROXY", "1")]).await;
    let stranger = Client::new(&server.url, "not the key");
    for _ in 0..30 {
        let response = check_from(&stranger, "192.0.2.1").await;
        assert_eq!(response.error(401), "Unauthorized client token.");
    }
    for client in [&stranger, &server.client] {
        let response = check_from(client, "192.0.2.1").await;
        assert_eq!(response.error(429), "Too many requests. Slow down.");
        let pause: u64 = response.header("retry-after").unwrap().parse().unwrap();
        assert!((1..=60).contains(&pause), "{pause}");
    }
    let keyless = server.client.without_key();
    let response = check_from(&keyless, "192.0.2.1").await;
    assert_eq!(response.status, 401, "nothing is tried without a key");
    assert_eq!(check_from(&server.client, "192.0.2.2").await.status, 200);
    for _ in 0..31 {
        assert_eq!(stranger.get(CHECK).await.status, 401, "loopback is exempt");
    }
}

#[tokio::test]
async fn invite_link_guesses_are_rate_limited() {
    let pages = tempfile::tempdir().unwrap();
    std::fs::write(pages.path().join("worker.html"), "data-refusal=\"\"").unwrap();
    let assets = ("ASSETS_DIR", pages.path().to_str().unwrap());
    let server = TestServer::with(&[("TRUST_PROXY", "1"), assets]).await;
    let invite = server.client.post("/api/invites/worker", &json!({})).await;
    let good = format!("/j/{}", invite.json()["shortCode"].as_str().unwrap());
    let follow = async |path: &str, from: &str| {
        let headers = [("x-forwarded-for", from)];
        server.client.get_with(path, &headers).await.status
    };
    for _ in 0..130 {
        assert_eq!(
            follow(&good, "192.0.2.1").await,
            302,
            "good ones do not count"
        );
    }
    for number in 0..120 {
        let path = ["/j/0000", "/p/no-such-phrase"][number % 2];
        assert_eq!(follow(path, "192.0.2.1").await, 404);
    }
    assert_eq!(follow(&good, "192.0.2.1").await, 429);
    let person = [("x-forwarded-for", "192.0.2.1"), ("accept", "text/html")];
    let reported = server.client.get_with(&good, &person).await;
    assert_eq!(reported.status, 429);
    assert!(reported.header("retry-after").is_some());
    assert_eq!(reported.text, "data-refusal=\"too_many_links\"");
    assert_eq!(follow(&good, "192.0.2.2").await, 302);
}

#[tokio::test]
async fn concurrent_invite_link_guesses_get_the_same_limit() {
    let server = TestServer::with(&[("TRUST_PROXY", "1")]).await;
    let headers = [("x-forwarded-for", "192.0.2.1")];
    let guess = |_| server.client.get_with("/j/0000", &headers);
    let responses = stream::iter(0..240).map(guess).buffer_unordered(60);
    let statuses: Vec<_> = responses.map(|response| response.status).collect().await;
    let looked_at = statuses.iter().filter(|status| **status == 404);
    assert_eq!(looked_at.count(), 120, "{statuses:?}");
}

#[tokio::test]
async fn stalled_request_body_gets_408() {
    let server = TestServer::start().await;
    let authority = server.url.strip_prefix("http://").unwrap();
    let mut socket = TcpStream::connect(authority).await.unwrap();
    let head = format!(
        "POST /api/jobs HTTP/1.1\r\nhost: {authority}\r\nx-client-token: {KEY}\r\n\
         content-type: application/json\r\ncontent-length: 20\r\n\r\n{{\"a\":"
    );
    socket.write_all(head.as_bytes()).await.unwrap();
    let mut response = String::new();
    let closed = timeout(
        Duration::from_secs(15),
        socket.read_to_string(&mut response),
    );
    closed.await.expect("it is given up in time").unwrap();
    assert!(response.starts_with("HTTP/1.1 408 "), "{response}");
    assert!(
        response.contains("\"error\":\"The request body arrived too slowly.\""),
        "{response}"
    );
}

#[tokio::test]
async fn health_probes_respond_with_and_without_base_path() {
    let server = TestServer::with(&[("BASE_PATH", "/grid")]).await;
    let root = Client::new(server.url.strip_suffix("/grid").unwrap(), KEY);
    for path in ["/healthz", "/readyz", "/grid/healthz", "/grid/readyz"] {
        let response = root.without_key().get(path).await;
        assert_eq!(
            (response.status, &response.json()["ok"]),
            (200, &json!(true))
        );
    }
}

#[tokio::test]
async fn public_config_reports_effective_limits() {
    let settings = [
        ("CUSTOM_JOB_MAX_RESULT_BYTES", "1024"),
        ("CUSTOM_JOB_MAX_CODE_BYTES", "2048"),
        ("REQUEST_BODY_LIMIT", "1b"),
    ];
    let server = TestServer::with(&settings).await;
    let config = server.client.get("/api/public-config").await.json();
    let limits = &config["customJobLimits"];
    assert_eq!(limits["maxResultBytes"], 4552);
    assert_eq!(limits["maxCodeBytes"], 2048);
    let largest = json!({"code": "\u{1}".repeat(2048), "args": "\u{1}".repeat(5461 - 2)});
    server.client.submit("/api/jobs/run-js", &largest).await;
}
