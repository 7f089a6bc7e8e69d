//! Errors, headers and paths of the API, beyond the contract table in `dev/e2e/tests/contract/`.

use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::support::server::KEY;
use crate::support::{Client, TestServer, open};

#[tokio::test]
async fn worker_list_is_not_cached() {
    let server = TestServer::start().await;
    let workers = server.client.get("/api/workers").await;
    assert_eq!(workers.header("cache-control"), Some("no-store"));
}

#[tokio::test]
async fn typo_in_key_mnemonic_gets_a_hint() {
    let server = TestServer::start().await;
    let anyone = server.client.without_key();
    let words = setup::mnemonic::to_words(KEY).unwrap();
    let (first, rest) = words.split_once(' ').unwrap();
    for (given, hint) in [
        (
            format!("{first}q {rest}"),
            json!(format!(
                "Invalid key: word 1 ('{first}q') is not in the list; did you mean '{first}'?"
            )),
        ),
        ("correct horse battery staple".into(), json!(null)),
    ] {
        let given = [("x-client-token", given.as_str())];
        let response = anyone.get_with("/api/auth/check", &given).await;
        assert_eq!(response.error(401), "Unauthorized client token.");
        assert_eq!(response.json()["hint"], hint);
    }
}

#[tokio::test]
async fn wrong_keys_get_401_on_other_routes_than_the_key_check() {
    let server = TestServer::start().await;
    let anyone = server.client.without_key();
    let bearer_wins = [("authorization", "Bearer wrong"), ("x-client-token", KEY)];
    for headers in [
        &[("authorization", "Bearer")][..],
        &[("authorization", KEY)],
        &[("x-client-token", "wrong")],
        &bearer_wins,
    ] {
        for path in ["/api/workers", "/api/jobs/x"] {
            let response = anyone.get_with(path, headers).await;
            assert_eq!(
                response.error(401),
                "Unauthorized client token.",
                "{headers:?}"
            );
        }
    }
}

#[tokio::test]
async fn request_bodies_follow_content_type_and_size_limit() {
    let server = TestServer::start().await;
    let client = &server.client;
    let json_type = [("content-type", "application/json; charset=utf-8")];
    let send = async |headers: &[(&str, &str)], body: &[u8]| {
        client
            .send("POST", "/api/jobs/run-js", headers, body.to_vec())
            .await
    };
    let deep = "[".repeat(10_000);
    assert!(
        send(&json_type, deep.as_bytes())
            .await
            .error(400)
            .starts_with("Body must be valid JSON:")
    );
    let as_curl_says = [("content-type", "application/x-www-form-urlencoded")];
    let taken = send(&as_curl_says, b"{\"code\":\"return 1\"}").await;
    assert_eq!(taken.status, 201, "{taken:?}");
    let misspelt = b"{\"code\":\"return 1\",\"execution_model\":\"sharded\"}";
    let taken = send(&json_type, misspelt).await.json();
    assert_eq!(
        taken["note"],
        "The field 'execution_model' was ignored; 'executionModel' is probably meant."
    );
    let latin = [("content-type", "application/json; charset=iso-8859-1")];
    assert_eq!(send(&latin, b"{\"code\":\"'\xfc'\"}").await.status, 201);
    assert_eq!(
        send(&json_type, b"{\"code\":\"'\xfc'\"}").await.error(400),
        "Body must be valid JSON: invalid UTF-8 at byte 11; send it in that encoding, or name its charset in \
         Content-Type."
    );
    let escaped = format!("{{\"code\":\"{}\"}}", "\\u0041".repeat(32_768));
    assert_eq!(
        send(&json_type, escaped.as_bytes()).await.status,
        201,
        "the largest code fits"
    );
}

/// Sends the request head and the whole body before reading the response, as most clients do.
async fn response_to(server: &TestServer, head: &str, body: &[u8]) -> String {
    let address = server.url.strip_prefix("http://").unwrap();
    let mut socket = tokio::net::TcpStream::connect(address).await.unwrap();
    let head = format!(
        "POST /api/jobs HTTP/1.1\r\nhost: {address}\r\nauthorization: Bearer {KEY}\r\n\
         connection: close\r\ncontent-type: application/json\r\n{head}\r\n\r\n"
    );
    socket.write_all(head.as_bytes()).await.unwrap();
    socket.write_all(body).await.unwrap();
    let mut response = String::new();
    socket.read_to_string(&mut response).await.unwrap();
    response
}

#[tokio::test]
async fn oversized_body_gets_413_without_connection_reset() {
    let server = TestServer::start().await;
    let body = vec![b' '; 6 * 1024 * 1024];
    let chunked = [
        format!("{:x}\r\n", body.len()).as_bytes(),
        &body,
        b"\r\n0\r\n\r\n",
    ]
    .concat();
    let announced = format!("content-length: {}", body.len());
    for (head, body) in [
        (announced.as_str(), body.as_slice()),
        ("transfer-encoding: chunked", &chunked),
        (&format!("{announced}\r\nexpect: 100-continue"), b""),
    ] {
        let response = response_to(&server, head, body).await;
        assert!(response.starts_with("HTTP/1.1 413 "), "{head}: {response}");
        assert!(
            response.contains("Body exceeds max size"),
            "{head}: {response}"
        );
    }
}

#[tokio::test]
async fn unknown_paths_and_methods_get_json_errors() {
    let server = TestServer::start().await;
    let client = &server.client;
    for path in [
        "/api/jobs/run-js/x",
        "/assets/nothing.js",
        "/assets/..%2fCargo.toml",
    ] {
        assert_eq!(client.get(path).await.error(404), "Not found.", "{path}");
    }
    assert_eq!(client.get("/assets/%ff.js").await.error(404), "Not found.");
    assert_eq!(
        client.get("/api/jobs/%ff").await.error(404),
        "Job not found."
    );
    for (method, path, allowed) in [
        ("DELETE", "/api/workers", "GET,HEAD"),
        ("POST", "/health", "GET,HEAD"),
        ("OPTIONS", "/api/jobs/run-js", "POST"),
    ] {
        let response = client.send(method, path, &[], Vec::new()).await;
        assert_eq!(response.error(405), "Method not allowed.");
        assert_eq!(response.header("allow"), Some(allowed), "{method} {path}");
    }
    assert_eq!(
        client
            .send("HEAD", "/api/workers", &[], Vec::new())
            .await
            .status,
        200
    );
}

#[tokio::test]
async fn errors_use_problem_json_when_the_client_accepts_it() {
    let server = TestServer::start().await;
    let accept = [("accept", "application/problem+json, application/json;q=0.5")];
    let response = server.client.get_with("/api/jobs/x", &accept).await;
    assert_eq!(
        response.header("content-type"),
        Some("application/problem+json")
    );
    assert_eq!(response.json()["type"], "urn:cluster:problem:unknown-job");
    let fine = server.client.get_with("/api/auth/check", &accept).await;
    assert_eq!(fine.header("content-type"), Some("application/json"));
}

#[tokio::test]
async fn invite_urls_use_forwarded_host_and_base_path() {
    let server = TestServer::with(&[("BASE_PATH", "/Cluster"), ("TRUST_PROXY", "1")]).await;
    let headers = [
        ("content-type", "application/json"),
        ("x-forwarded-proto", "https"),
        ("x-forwarded-host", "grid.example"),
    ];
    let response = server
        .client
        .send("POST", "/api/invites/worker", &headers, b"{}".to_vec())
        .await;
    assert_eq!(response.status, 201, "{}", response.text);
    let invite = response.json();
    let token = invite["inviteToken"].as_str().unwrap();
    assert_eq!(
        invite["inviteUrl"],
        format!("https://grid.example/Cluster/worker?invite={token}")
    );
    let (code, slug) = (text(&invite, "shortCode"), text(&invite, "phraseSlug"));
    assert_eq!(
        text(&invite, "shortInviteUrl"),
        format!("https://grid.example/Cluster/j/{code}")
    );
    assert_eq!(
        text(&invite, "phraseInviteUrl"),
        format!("https://grid.example/Cluster/p/{slug}")
    );
}

fn text(object: &Value, name: &str) -> String {
    object[name].as_str().expect(name).to_owned()
}

#[tokio::test]
async fn short_invite_links_redirect_regardless_of_case_and_separators() {
    let settings = [
        ("BASE_PATH", "/Grid"),
        ("SHORT_INVITE_CODE_LENGTH", "4"),
        ("WORKER_INVITE_PHRASE_WORDS", "3"),
    ];
    let server = TestServer::with(&settings).await;
    let invite = server.client.post("/api/invites/worker", &json!({})).await;
    let invite = invite.json();
    let (code, slug) = (text(&invite, "shortCode"), text(&invite, "phraseSlug"));
    assert_eq!((code.len(), slug.split('-').count()), (4, 3));
    let target = format!("/Grid/worker?invite={}", text(&invite, "inviteToken"));
    let anyone = server.client.without_key();
    for path in [
        format!("/j/{code}"),
        format!("/J/{}/", code.to_uppercase()),
        format!("/p/{slug}"),
        format!("/p/{}", slug.to_uppercase()),
        format!("/p/{}", slug.replace('-', "%20")),
        format!("/p/{}", slug.replace('-', "_")),
    ] {
        let response = anyone.get(&path).await;
        let location = response.header("location");
        assert_eq!((response.status, location), (302, Some(target.as_str())));
        assert_eq!(response.header("cache-control"), Some("no-store"));
    }
    for path in ["/j/0000", "/p/no-such-phrase", "/j/%ff", "/p/%00", "/p/--"] {
        let response = anyone.get(path).await;
        assert_eq!(response.status, 404, "{path}");
        assert_eq!(
            response.header("content-type"),
            Some("text/plain; charset=utf-8")
        );
        assert!(response.text.starts_with("This invite link is not known."));
    }
}

#[tokio::test]
async fn expired_invite_link_gets_410_even_after_newer_invite() {
    let server = TestServer::start().await;
    let invite = server.client.post("/api/invites/worker", &json!({})).await;
    let path = format!("/j/{}", text(&invite.json(), "shortCode"));
    let database = rusqlite::Connection::open(server.directory.path().join("cluster.db")).unwrap();
    let expired = database.execute("UPDATE invites SET expires_sec = 1", ());
    assert_eq!(expired, Ok(1));
    for _ in 0..2 {
        let gone = server.client.get(&path).await;
        assert_eq!(gone.status, 410);
        assert!(gone.text.starts_with("This invite has expired."));
        server.client.invite().await;
    }
}

#[tokio::test]
async fn wrong_address_is_a_page_for_browsers_outside_the_api() {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(
        directory.path().join("not-found.html"),
        "<base href=\"/__BASE__/\">",
    )
    .unwrap();
    let assets = ("ASSETS_DIR", directory.path().to_str().unwrap());
    let server = TestServer::with(&[assets, ("BASE_PATH", "/Grid")]).await;
    let browser = [("accept", "text/html,*/*;q=0.8")];
    for path in ["/wroker", "/j", "/join"] {
        let page = server.client.get_with(path, &browser).await;
        assert_eq!((page.status, &*page.text), (404, "<base href=\"/Grid/\">"));
        assert_eq!(
            page.header("content-type"),
            Some("text/html; charset=utf-8")
        );
        assert!(server.client.get(path).await.json()["error"].is_string());
    }
    let of_api = server.client.get_with("/api/jbos", &browser).await;
    assert!(of_api.json()["error"].is_string());
}

#[tokio::test]
async fn unknown_invite_link_shows_html_error_to_browsers() {
    let directory = tempfile::tempdir().unwrap();
    let page = "<base href=\"/__BASE__/\"><body data-refusal=\"\">__ASKER__ at this server";
    std::fs::write(directory.path().join("worker.html"), page).unwrap();
    let server = TestServer::with(&[
        ("ASSETS_DIR", directory.path().to_str().unwrap()),
        ("SERVER_NAME", " Physics & <b>friends</b> "),
    ])
    .await;
    let accept = [("accept", "text/html,application/xhtml+xml,*/*;q=0.8")];
    for path in ["/j/zzzzzzz", "/p/no-such-words"] {
        let response = server.client.get_with(path, &accept).await;
        assert_eq!(response.status, 404);
        assert_eq!(
            response.header("content-type"),
            Some("text/html; charset=utf-8")
        );
        assert_eq!(response.header("cache-control"), Some("no-store"));
        let policy = response.header("content-security-policy").unwrap();
        assert!(policy.contains("script-src 'self'"), "{policy}");
        let message = "<base href=\"/\"><body data-refusal=\"unknown_link\">\
                    Physics &amp; &lt;b>friends&lt;/b> at this server";
        assert_eq!(response.text, message);
        let plain = server.client.get(path).await;
        assert!(plain.text.starts_with("This invite link is not known."));
    }
    let invite = server.client.post("/api/invites/worker", &json!({})).await;
    let path = format!("/j/{}", text(&invite.json(), "shortCode"));
    assert_eq!(server.client.get_with(&path, &accept).await.status, 302);
}

#[tokio::test]
async fn every_response_has_a_content_security_policy() {
    let server = TestServer::start().await;
    for path in ["/health", "/api/workers", "/nothing", "/client", "/"] {
        let response = server.client.get(path).await;
        assert!(
            response.header("content-security-policy").is_some(),
            "{path}"
        );
    }
}

#[tokio::test]
async fn pages_send_isolation_headers_only_in_secure_contexts() {
    let server = TestServer::with(&[("TRUST_PROXY", "1")]).await;
    let plain = [("host", "192.168.1.5:8080")];
    let proxied = [("host", "grid.example"), ("x-forwarded-proto", "https")];
    let here = [("host", "localhost:8080")];
    for (path, headers, is_asked) in [
        ("/client", &plain[..], false),
        ("/worker", &plain[..], false),
        ("/", &plain[..], false),
        ("/health", &plain[..], true),
        ("/client", &proxied[..], true),
        ("/client", &here[..], true),
        ("/", &here[..], true),
    ] {
        let response = server.client.get_with(path, headers).await;
        for name in ["cross-origin-opener-policy", "origin-agent-cluster"] {
            let asks = response.header(name).is_some();
            assert_eq!(asks, is_asked, "{name} of {path} with {headers:?}");
        }
        assert_eq!(response.header("x-frame-options"), Some("SAMEORIGIN"));
    }
}

/// "abc" repeated forty times, compressed with Brotli.
const PACKED: [u8; 13] = [
    0x1b, 0x77, 0, 0xf8, 0x25, 0xc3, 0xc4, 0xc6, 0x22, 0xb3, 0x20, 0xe0, 0x69,
];

fn write_pages(directory: &std::path::Path) {
    for (name, text) in [
        ("client.html", "<base href=\"/__BASE__/\">client"),
        ("worker.html", "<base href=\"/__BASE__/\">worker"),
        ("metrics.html", "<base href=\"/__BASE__/\">metrics"),
        (
            "raytrace-viewer.html",
            "<base href=\"/__BASE__/\">raytrace-viewer",
        ),
        (
            "parallel-guide.html",
            "<base href=\"/__BASE__/\">parallel-guide",
        ),
        ("sandbox.html", "<script>alert(1)</script>"),
        ("worker-1A.js", "plain"),
        ("worker-1A.js.br", "pressed"),
        ("worker-1a.wasm", "wasm"),
    ] {
        std::fs::write(directory.join(name), text).unwrap();
    }
    std::fs::write(directory.join("packed-1a.wasm.br"), PACKED).unwrap();
}

#[tokio::test]
async fn assets_dir_is_served_with_csp_and_cache_headers() {
    let directory = tempfile::tempdir().unwrap();
    write_pages(directory.path());
    let assets = directory.path().to_str().unwrap();
    let server = TestServer::with(&[("BASE_PATH", "/grid"), ("ASSETS_DIR", assets)]).await;
    let anyone = server.client.without_key();
    let page = anyone.get("/worker").await;
    assert_eq!(page.text, "<base href=\"/grid/\">worker");
    assert_eq!(page.header("cache-control"), Some("no-cache, no-transform"));
    let host = server
        .url
        .strip_prefix("http://")
        .unwrap()
        .strip_suffix("/grid")
        .unwrap();
    let policy = format!(
        "default-src 'none'; script-src 'self' 'wasm-unsafe-eval'; style-src 'self'; \
         img-src 'self' data:; connect-src 'self' ws://{host} wss://{host}; frame-src 'self'; \
         worker-src 'self'; manifest-src 'self'; base-uri 'self'; form-action 'none'; \
         require-trusted-types-for 'script'; trusted-types worker; frame-ancestors 'none'"
    );
    assert_eq!(
        page.header("content-security-policy"),
        Some(policy.as_str())
    );
    let etag = page.header("etag").unwrap();
    let again = anyone.get_with("/worker", &[("if-none-match", etag)]).await;
    assert_eq!((again.status, again.text.as_str()), (304, ""));

    let sandbox = anyone.get("/sandbox").await;
    let policy = sandbox.header("content-security-policy").unwrap();
    assert!(policy.starts_with("sandbox allow-scripts; default-src 'none'; script-src 'sha256-"));

    let script = anyone.get("/assets/worker-1A.js").await;
    assert_eq!(script.text, "plain");
    assert_eq!(
        script.header("content-type"),
        Some("text/javascript; charset=utf-8")
    );
    assert!(
        script
            .header("cache-control")
            .unwrap()
            .contains("immutable")
    );
    let runtime = script.header("content-security-policy").unwrap();
    assert!(
        runtime.starts_with("default-src 'none'; script-src 'self'"),
        "{runtime}"
    );
    let pressed = anyone
        .get_with("/assets/worker-1A.js", &[("accept-encoding", "gzip, br")])
        .await;
    assert_eq!(pressed.header("content-encoding"), Some("br"));
    assert_ne!(pressed.header("etag"), script.header("etag"));
    let wasm = anyone.get("/assets/worker-1a.wasm").await;
    assert_eq!(wasm.header("content-type"), Some("application/wasm"));
    let unpacked = anyone.get("/assets/packed-1a.wasm").await;
    assert_eq!(unpacked.text, "abc".repeat(40));
    assert_eq!(unpacked.header("content-encoding"), None);
    for hidden in [
        "/assets/client.html",
        "/assets/worker-1A.js.br",
        "/assets/.hidden",
    ] {
        assert_eq!(anyone.get(hidden).await.status, 404, "{hidden}");
    }

    for name in ["metrics", "raytrace-viewer", "parallel-guide"] {
        for path in [
            format!("/{name}"),
            format!("/{name}.html"),
            format!("/{name}.HTML/"),
        ] {
            let plain = anyone.get(&path).await;
            assert_eq!(plain.text, format!("<base href=\"/grid/\">{name}"));
            let policy = plain.header("content-security-policy").unwrap();
            let of_worker = page.header("content-security-policy").unwrap();
            assert_eq!(policy, of_worker.replace("types worker", "types 'none'"));
        }
    }

    let root = Client::new(&format!("http://{host}"), KEY);
    for alias in ["/client.html", "/worker.html"] {
        assert_eq!(root.get(alias).await.status, 200, "{alias}");
    }
    assert_eq!(
        anyone.get("/client.html").await.status,
        404,
        "never below the base path"
    );
}

#[tokio::test]
async fn unbuilt_pages_get_503_naming_the_build_command() {
    let empty = tempfile::tempdir().unwrap();
    let server = TestServer::with(&[("ASSETS_DIR", empty.path().to_str().unwrap())]).await;
    let response = server.client.get("/client").await;
    assert_eq!(response.status, 503);
    assert!(
        response.text.contains("cargo xtask build"),
        "{}",
        response.text
    );
}

#[tokio::test]
async fn websocket_requires_allowed_origin_and_subprotocol() {
    let server = TestServer::with(&[("ALLOWED_ORIGINS", "https://pages.example")]).await;
    let own = server.url.clone();
    for origin in ["", &own, "https://pages.example", "https://Pages.example"] {
        assert!(
            open(&server.url, &[("origin", origin)]).await.is_ok(),
            "{origin}"
        );
    }
    let behind_proxy = [
        ("host", "grid.example:443"),
        ("origin", "https://grid.example"),
    ];
    assert!(open(&server.url, &behind_proxy).await.is_ok());
    let own_name = own.trim_start_matches("http");
    for origin in [
        own_name,
        "http://evil.example",
        "null",
        "https://pages.example.evil.example",
    ] {
        let status = rejected_status(&server.url, &[("origin", origin)]).await;
        assert_eq!(status, 403, "{origin}");
    }
    assert_eq!(
        rejected_status(&server.url, &[("sec-websocket-protocol", "")]).await,
        400
    );
    assert_eq!(
        rejected_status(&server.url, &[("sec-websocket-protocol", "cluster.v9")]).await,
        400
    );
    let plain = server.client.get("/ws/worker").await;
    assert_eq!(
        plain.error(400),
        "This endpoint requires a WebSocket with the subprotocol cluster.v1."
    );
}

async fn rejected_status(url: &str, headers: &[(&'static str, &str)]) -> u16 {
    match open(url, headers).await {
        Err(tokio_tungstenite::tungstenite::Error::Http(response)) => response.status().as_u16(),
        other => panic!("not refused: {other:?}"),
    }
}

#[tokio::test]
async fn submission_gets_503_while_database_is_locked() {
    let server = TestServer::start().await;
    let database = server.directory.path().join("cluster.db");
    let other = rusqlite::Connection::open(database).unwrap();
    other.execute_batch("BEGIN IMMEDIATE").unwrap();
    let body = json!({"a": 1, "b": 1});
    let rejected = server.client.post("/api/jobs", &body).await;
    assert_eq!(
        rejected.error(503),
        "The server cannot use its database: the database is locked."
    );
    let health = server.client.get("/health").await;
    assert_eq!(health.status, 200, "the rest goes on");
    other.execute_batch("ROLLBACK").unwrap();
    server.client.submit("/api/jobs", &body).await;
}
