//! Table-driven tests of malformed input to every route, against the real binary.
//!
//! Each row is a route with a valid request. Every route gets the same bad paths, methods, headers and queries; routes
//! that read a body also get common and route-specific bad bodies.

mod bodies;
mod routes;

use std::collections::BTreeSet;

use futures_util::{StreamExt, stream};
use serde_json::json;

use crate::support::raw::{RawResponse, send_raw};
use crate::support::server::KEY;
use crate::support::{Process, Worker, returned};
use bodies::Body;
use routes::{Auth, Known, Route};

/// The allowed growth of the server's memory from one wave of bad input to the next.
const GROWTH_BYTES: u64 = 8 * 1024 * 1024;
/// The number of concurrent requests.
const ABREAST: usize = 16;

/// The table creates many invites. This setting keeps the one in its valid requests usable.
const EVERY_INVITE: (&str, &str) = ("WORKER_INVITE_REQUIRE_LATEST", "false");

/// A request, and the statuses allowed in its response.
struct Case {
    what: String,
    bytes: Vec<u8>,
    statuses: Vec<u16>,
    is_head: bool,
}

impl Case {
    fn new(what: String, bytes: Vec<u8>, statuses: &[u16]) -> Self {
        let is_head = bytes.starts_with(b"HEAD ");
        Self {
            what,
            bytes,
            statuses: statuses.to_vec(),
            is_head,
        }
    }

    /// Sends the request, and describes what is wrong with the response, if anything.
    async fn failure(&self, url: &str) -> Option<String> {
        let response = send_raw(url, &self.bytes).await;
        let summary = format!("{}: {} {}", self.what, response.status, response.body);
        if !self.statuses.contains(&response.status) {
            return Some(format!("{summary} instead of {:?}", self.statuses));
        }
        if let Some(header) = response.unsafe_header() {
            return Some(format!("{summary} is wrong about {header}"));
        }
        let is_silent = response.status >= 400 && !self.is_head && !explains_error(&response);
        is_silent.then(|| format!("{summary} does not say why"))
    }
}

/// Returns whether a response explains its error: in a JSON `error` field, or in plain text for an invite link.
fn explains_error(response: &RawResponse) -> bool {
    match response.header("content-type") {
        Some("text/plain; charset=utf-8") => response.body.starts_with("This invite"),
        Some(_) => response.error().is_some_and(|text| !text.is_empty()),
        None => false,
    }
}

/// Builds a raw request with `connection: close`.
fn request(method: &str, path: &[u8], headers: &[&[u8]], body: &[u8]) -> Vec<u8> {
    let mut bytes = [method.as_bytes(), b" ", path, b" HTTP/1.1\r\n"].concat();
    bytes.extend_from_slice(b"host: localhost\r\nconnection: close\r\n");
    for header in headers {
        bytes.extend_from_slice(header);
        bytes.extend_from_slice(b"\r\n");
    }
    if method == "POST" {
        bytes.extend_from_slice(format!("content-length: {}\r\n", body.len()).as_bytes());
    }
    [&bytes, b"\r\n".as_slice(), body].concat()
}

fn key_header() -> Vec<u8> {
    format!("authorization: Bearer {KEY}").into_bytes()
}

const JSON: &[u8] = b"content-type: application/json";

fn cases(route: &Route) -> Vec<Case> {
    let mut cases = vec![good(route)];
    cases.extend(methods(route));
    cases.extend(paths(route));
    cases.extend(headers(route));
    cases.extend(credentials(route));
    if route.method == "POST" {
        cases.extend(bodies_of(route));
    }
    cases
}

fn case(route: &Route, what: &str, bytes: Vec<u8>, statuses: &[u16]) -> Case {
    let what = format!("{} {}: {what}", route.method, route.path);
    Case::new(what, bytes, statuses)
}

fn good(route: &Route) -> Case {
    let headers = [route.credential.as_slice(), JSON];
    let bytes = request(
        route.method,
        route.target.as_bytes(),
        &headers,
        route.good_body.as_bytes(),
    );
    case(route, "as it should be", bytes, &[route.good])
}

fn methods(route: &Route) -> Vec<Case> {
    let long = "X".repeat(10_000);
    let other = if route.method == "GET" { "POST" } else { "GET" };
    let wrong = [
        "PUT", "PATCH", "DELETE", "OPTIONS", "TRACE", "get", "BREW", &long, other,
    ];
    let has = |method: &str| method == route.method || route.also.contains(&method);
    let wrong = wrong.into_iter().filter(|method| !has(method));
    let ask = |method: &str| {
        request(
            method,
            route.target.as_bytes(),
            &[route.credential.as_slice()],
            b"",
        )
    };
    // A path such as `/api/jobs/run` also matches `GET /api/jobs/{job}`, which responds with 404.
    let allowed: &[u16] = if other == "GET" { &[405, 404] } else { &[405] };
    let wrong = wrong.map(|method| {
        let what = &method[..method.len().min(8)];
        case(route, what, ask(method), allowed)
    });
    let mut cases: Vec<_> = wrong.collect();
    if route.method == "GET" {
        cases.push(case(route, "HEAD", ask("HEAD"), &[route.good]));
    }
    cases
}

fn paths(route: &Route) -> Vec<Case> {
    let path = route.path.as_str();
    let long = format!("{path}/{}", "a".repeat(50_000));
    let too_long = format!("{path}/{}", "a".repeat(65_535));
    let tricks = [
        format!("{path}/.."),
        format!("{path}/../client"),
        format!("{path}/%2e%2e/%2e%2e/etc/passwd"),
        format!("/%2e%2e{path}/x"),
        format!("/..{path}/x"),
        format!("/{path}/x"),
        format!("{path}//"),
        format!("{path}%00"),
        format!("{path}%2f"),
        format!("{path}\\..\\x"),
        format!("{path};x=1"),
        format!("{path}%ff"),
        format!("{path}%"),
        format!("{path}%zz"),
        format!("{path}\u{e9}"),
        long,
    ];
    let ask = |path: &str| {
        request(
            route.method,
            path.as_bytes(),
            &[route.credential.as_slice(), JSON],
            b"{}",
        )
    };
    let rejected: &[u16] = match route.name {
        // Any separator between or after the words of a phrase counts as a space.
        "/p/{invite}" => &[400, 404, 302],
        // Punctuation that chat programs or people append to a code is ignored.
        "/j/{invite}" => &[400, 404, 405, 302],
        // The credential is checked before the path.
        name if name.starts_with("/api/content/") => &[400, 404, 405, 401],
        _ => &[400, 404, 405],
    };
    let mut cases: Vec<_> = tricks
        .iter()
        .map(|path| case(route, &path[..path.len().min(100)], ask(path), rejected))
        .collect();
    cases.push(case(route, "a path too long", ask(&too_long), &[414]));
    cases
}

fn headers(route: &Route) -> Vec<Case> {
    let many: Vec<_> = (0..100).map(|number| format!("x-{number}: y")).collect();
    let many: Vec<_> = many.iter().map(String::as_bytes).collect();
    let large = [b"x: ".as_slice(), &vec![b'y'; 200_000]].concat();
    let target = route.target.as_str();
    let joiner = if target.contains('?') { '&' } else { '?' };
    let query = format!(
        "{target}{joiner}%ff=%00&a[]=1&a=2&&=&after=-1&after=x&limit=1e9&{}",
        "q".repeat(10_000)
    );
    let own = [route.credential.as_slice(), JSON];
    let ask = |target: &str, more: &[&[u8]]| {
        request(
            route.method,
            target.as_bytes(),
            &[&own, more].concat(),
            route.good_body.as_bytes(),
        )
    };
    let odd: [&[u8]; 5] = [
        b"accept: \xff\xfe",
        b"x-forwarded-for: \xff, ::::",
        b"x-forwarded-proto: \xff",
        b"origin: \xff",
        b"content-type: \xff",
    ];
    let usual: u16 = match route.name {
        "/ws/worker" | "/frames" => 403,
        // A forwarded request no longer counts as local.
        "/metrics/prometheus" => 401,
        _ => route.good,
    };
    let of_odd_query = match route.name {
        // These routes reject a bad query, because ignoring it would silently return other results.
        "/api/jobs/{job}/results" | "/api/jobs/{job}/logs" | "/api/sessions" => 400,
        _ => route.good,
    };
    vec![
        case(route, "too many headers", ask(target, &many), &[431]),
        case(route, "a large header", ask(target, &[&large]), &[431]),
        case(route, "odd headers", ask(target, &odd), &[usual]),
        case(route, "an odd query", ask(&query, &[]), &[of_odd_query]),
    ]
}

/// Builds requests with invalid credentials, which must be rejected even if the rest is valid.
fn credentials(route: &Route) -> Vec<Case> {
    let (names, queries): (&[&str], &[&str]) = match route.auth {
        Auth::Nobody => (&[], &[]),
        Auth::Bearer => (&["authorization: Bearer ", "x-client-token: "], &[]),
        Auth::Invite => (&[], &["?invite=", "?workerId="]),
    };
    let long = vec![b'v'; 50_000];
    let values: [&[u8]; 7] = [b"", b"x", b"\xff\xfe", b"v1.x.y", b"s1.x.y", b"v1..", &long];
    let mut cases = Vec::new();
    for value in values {
        let shown = String::from_utf8_lossy(&value[..value.len().min(8)]).into_owned();
        for name in names {
            let header = [name.as_bytes(), value].concat();
            let bytes = request(route.method, route.path.as_bytes(), &[&header, JSON], b"{}");
            cases.push(case(route, &format!("{name}{shown}"), bytes, &[401]));
        }
        for query in queries {
            let query = [route.path.as_bytes(), query.as_bytes(), value].concat();
            let bytes = request(route.method, &query, &[], b"");
            cases.push(case(route, &format!("invite {shown}"), bytes, &[401, 400]));
        }
    }
    cases
}

fn bodies_of(route: &Route) -> Vec<Case> {
    let headers = |media: &'static [u8]| [route.credential.clone(), media.to_vec()];
    let ask = |media: &'static [u8], body: &[u8]| {
        let headers = headers(media);
        let headers: Vec<_> = headers.iter().map(Vec::as_slice).collect();
        request(route.method, route.target.as_bytes(), &headers, body)
    };
    let mut cases = Vec::new();
    for Body {
        what,
        bytes,
        status,
    } in bodies::for_everybody()
    {
        let status = match (route.reads_body, route.name, status) {
            (false, _, _) => route.good,
            // This route has a higher body limit.
            (true, "/api/calls", 413) => 400,
            (true, _, _) => status,
        };
        cases.push(case(route, what, ask(JSON, &bytes), &[status]));
    }
    for Body {
        what,
        bytes,
        status,
    } in bodies::of(route.name)
    {
        cases.push(case(route, what, ask(JSON, &bytes), &[status]));
    }
    let other_types: [&[u8]; 3] = [
        b"content-type: text/plain",
        b"content-type: application/jsonx",
        b"x: y",
    ];
    for media in other_types {
        let what = String::from_utf8_lossy(media).into_owned();
        let bytes = ask(media, route.good_body.as_bytes());
        cases.push(case(route, &what, bytes, &[route.of_empty_body]));
    }
    let chunks = [
        request(
            "GET",
            route.target.as_bytes(),
            &[&route.credential, JSON],
            b"",
        ),
        Vec::new(),
    ];
    let head = String::from_utf8_lossy(&chunks[0]).replacen("GET", "POST", 1);
    let head = head.replace(
        "\r\n\r\n",
        "\r\ntransfer-encoding: chunked\r\n\r\nzz\r\n{}\r\n",
    );
    let status = if route.reads_body { 400 } else { route.good };
    cases.push(case(
        route,
        "chunks that are none",
        head.into_bytes(),
        &[status],
    ));
    cases
}

/// Sends every case of every route once.
async fn wave(server: &Process, routes: &[Route]) {
    let cases: Vec<_> = routes.iter().flat_map(cases).collect();
    let root = server.url.as_str();
    let errors = stream::iter(&cases)
        .map(|case| case.failure(root))
        .buffer_unordered(ABREAST)
        .filter_map(std::future::ready)
        .collect::<Vec<_>>();
    let errors = errors.await;
    assert!(errors.is_empty(), "{}", errors.join("\n"));
    let stopped = server.client.post("/api/jobs/stop-all", &json!({})).await;
    assert_eq!(stopped.status, 200);
}

fn resident_bytes(server: &Process) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{}/status", server.id())).unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    let kib = line.unwrap().trim().trim_end_matches(" kB");
    kib.parse::<u64>().unwrap() * 1024
}

/// Asserts that a worker can still join and complete a job.
async fn assert_works(server: &Process) {
    let mut worker = Worker::join(&server.url, &server.client.invite().await).await;
    let sum = json!({"a": 2, "b": 40});
    let id = server.client.submit("/api/jobs", &sum).await;
    let assigned = worker.assigned().await;
    worker.finish(&assigned, |_| returned("42")).await;
    worker.disposed().await;
    assert_eq!(server.client.job(&id).await["result"], 42);
}

/// Returns whether a page has an inline script, style or event handler.
fn has_inline_code(html: &str) -> bool {
    let html = html.to_ascii_lowercase();
    let own_script = html.split("<script").skip(1).any(|rest| {
        let (tag, text) = rest.split_once('>').unwrap();
        !tag.contains("src=") || !text.starts_with("</script>")
    });
    let words = [
        "<style",
        " style=",
        "javascript:",
        " onclick=",
        " onload=",
        " onerror=",
    ];
    own_script || words.iter().any(|word| html.contains(word))
}

#[tokio::test]
async fn only_sandbox_page_has_inline_code_and_only_frames_allow_framing() {
    let directory = tempfile::tempdir().unwrap();
    let server = Process::start(directory.path(), &[]);
    let mut pages = 0;
    for route in routes::all("", &Known::of(&server).await) {
        let response = send_raw(&server.url, &good(&route).bytes).await;
        let is_sandbox = route.name == "/sandbox";
        let policy = response.header("content-security-policy").unwrap();
        assert!(
            !policy.contains("'unsafe-inline'"),
            "{}: {policy}",
            route.name
        );
        let framed_by = if is_sandbox || route.name == "/screen" {
            "'self'"
        } else {
            "'none'"
        };
        let rule = format!("frame-ancestors {framed_by}");
        assert!(policy.ends_with(&rule), "{}: {policy}", route.name);
        let media = response.header("content-type").unwrap_or_default();
        if media.starts_with("text/html") {
            pages += 1;
            assert_eq!(
                has_inline_code(&response.body),
                is_sandbox,
                "{}",
                route.name
            );
        }
    }
    assert_eq!(pages, 14);
}

#[tokio::test]
async fn every_route_rejects_bad_input_without_leaking_memory() {
    let directory = tempfile::tempdir().unwrap();
    let server = Process::start(directory.path(), &[EVERY_INVITE]);
    let routes = routes::all("", &Known::of(&server).await);
    let mut resident = Vec::new();
    for _ in 0..3 {
        wave(&server, &routes).await;
        resident.push(resident_bytes(&server));
    }
    let grown = resident[2].saturating_sub(resident[1]);
    assert!(grown < GROWTH_BYTES, "{resident:?}");
    assert_works(&server).await;
}

#[tokio::test]
async fn every_route_rejects_bad_input_under_a_base_path() {
    let directory = tempfile::tempdir().unwrap();
    let server = Process::start(directory.path(), &[EVERY_INVITE, ("BASE_PATH", "/Grid")]);
    let routes = routes::all("/Grid", &Known::of(&server).await);
    wave(&server, &routes).await;
    assert_works(&server).await;
}

#[test]
fn bad_input_table_covers_every_route() {
    let known = Known::default();
    let ours: BTreeSet<_> = routes::all("", &known).iter().map(|it| it.name).collect();
    let theirs = routes::of_the_router();
    assert!(theirs.len() > 30, "the route table was not understood");
    let theirs: BTreeSet<_> = theirs.iter().map(String::as_str).collect();
    let missing: Vec<_> = theirs.difference(&ours).collect();
    assert!(missing.is_empty(), "not in the table: {missing:?}");
    let gone: Vec<_> = ours.difference(&theirs).collect();
    assert!(gone.is_empty(), "the server has no {gone:?}");
}

/// Repeats the checks of Mozilla's HTTP Observatory that depend on headers and pages; passing all gives an A+.
/// Redirecting http to https is left to the proxy.
#[tokio::test]
async fn pages_pass_mozilla_observatory_header_checks() {
    let directory = tempfile::tempdir().unwrap();
    let server = Process::start(directory.path(), &[("TRUST_PROXY", "1")]);
    let https = [("host", "grid.example"), ("x-forwarded-proto", "https")];
    let anyone = server.client.without_key();
    // The first redirect must keep the host and the scheme.
    let first = anyone.get_with("/", &https).await;
    assert_eq!(first.header("location"), Some("/client"));
    assert!(first.header("strict-transport-security").is_some());
    // The Observatory sends the `Origin` of another site.
    let foreign = [("origin", "https://other.example"), ("accept", "text/html")];
    let https = [https, foreign].concat();
    for (path, status) in [
        ("/client", 200),
        ("/worker", 200),
        ("/metrics", 200),
        ("/api/docs", 200),
        ("/parallel-guide", 200),
        ("/raytrace-viewer", 200),
        ("/licences", 200),
        ("/j/nothing", 404),
        ("/wroker", 404),
    ] {
        let response = anyone.get_with(path, &https).await;
        assert_eq!(response.status, status, "{path}");
        let header = |name: &str| response.header(name).unwrap_or_default().to_owned();
        let policy = header("content-security-policy");
        for needed in [
            "default-src 'none'",
            "frame-ancestors 'none'",
            "base-uri 'self'",
            "form-action 'none'",
            "script-src 'self' 'wasm-unsafe-eval';",
            "style-src 'self';",
            "require-trusted-types-for 'script'",
        ] {
            assert!(policy.contains(needed), "{path}: {policy}");
        }
        let lax = ["'unsafe-inline'", "'unsafe-eval'", "http:", " https:", "*"];
        assert!(
            !lax.iter().any(|it| policy.contains(it)),
            "{path}: {policy}"
        );
        let for_a_year = header("strict-transport-security");
        assert!(
            for_a_year.starts_with("max-age=31536000"),
            "{path}: {for_a_year}"
        );
        for (name, best) in [
            ("x-content-type-options", "nosniff"),
            ("x-frame-options", "SAMEORIGIN"),
            ("referrer-policy", "no-referrer"),
            ("cross-origin-resource-policy", "same-origin"),
            ("cross-origin-opener-policy", "same-origin"),
            ("set-cookie", ""),
            ("access-control-allow-origin", ""),
        ] {
            assert_eq!(header(name), best, "{path}: {name}");
        }
        // All scripts are same-origin, so none needs a subresource integrity hash.
        let is_foreign = |rest: &str| rest.split('>').next().is_some_and(|tag| tag.contains("//"));
        assert!(
            !response.text.split("<script").skip(1).any(is_foreign),
            "{path}"
        );
    }
}
