//! The routes under test, each with a valid request.

use serde_json::json;

use super::key_header;
use crate::support::Process;

/// The kind of credential that a route requires.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Auth {
    Nobody,
    /// A secret in a header: the client key or a session token.
    Bearer,
    /// An invite in the query.
    Invite,
}

#[derive(Debug)]
pub(super) struct Route {
    /// The path pattern in the server's route table.
    pub(super) name: &'static str,
    pub(super) method: &'static str,
    /// Other methods of the same path, which other tests cover.
    pub(super) also: &'static [&'static str],
    /// The path with its parameters filled in.
    pub(super) path: String,
    /// The path and query of a valid request.
    pub(super) target: String,
    pub(super) auth: Auth,
    /// The header line that authenticates a request.
    pub(super) credential: Vec<u8>,
    pub(super) good_body: &'static str,
    /// The expected status of a valid request.
    pub(super) good: u16,
    /// The expected status if the body counts as an empty object.
    pub(super) of_empty_body: u16,
    pub(super) reads_body: bool,
}

/// Existing ids and tokens for use in valid requests.
#[derive(Debug, Default)]
pub(super) struct Known {
    /// A sharded job that has ended.
    job: String,
    /// A cancelled job that keeps no results, so that a retry is refused and changes nothing for the next request.
    counting_job: String,
    invite: String,
    code: String,
    phrase: String,
}

impl Known {
    pub(super) async fn of(server: &Process) -> Self {
        let client = &server.client;
        let cancelled = async |reducer: &str| {
            let sharded = json!({
                "code": "return 1", "executionModel": "sharded", "allowDowngrade": false,
                "shardConfig": {"totalUnits": 4, "unitsPerShard": 1}, "reducer": {"type": reducer},
            });
            let job = client.submit("/api/jobs/run-js", &sharded).await;
            let cancel = format!("/api/jobs/{job}/cancel");
            assert_eq!(client.post(&cancel, &json!({})).await.status, 200);
            job
        };
        let invite = client.post("/api/invites/worker", &json!({})).await.json();
        let text = |name: &str| invite[name].as_str().unwrap().to_owned();
        Self {
            job: cancelled("collect").await,
            counting_job: cancelled("count").await,
            invite: text("inviteToken"),
            code: text("shortCode"),
            phrase: text("phraseSlug"),
        }
    }
}

/// Returns every route of a server with the base path `base`.
pub(super) fn all(base: &str, known: &Known) -> Vec<Route> {
    let hash = "0".repeat(64);
    let fill = |name: &str| {
        let job = match name.ends_with("/retry") {
            true => &known.counting_job,
            false => &known.job,
        };
        let path = name.replace("{job}", job).replace("{hash}", &hash);
        let path = path.replace("{dataset}", &hash[..32]);
        let path = path.replace("{session}", &hash[..32]);
        let path = path.replace("{shard}", "0");
        let path = path.replace("{*name}", "nothing.js");
        let link = if path.starts_with("/j/") {
            &known.code
        } else {
            &known.phrase
        };
        let path = path.replace("{invite}", link);
        let path = path.replace("{jti}", "none");
        path.replace("{worker}", "nobody")
            .replace("{name}", "nobody")
    };
    let route = |name: &'static str, method: &'static str, auth: Auth, good: u16| {
        let is_at_root = matches!(name, "/client.html" | "/worker.html");
        let at = if is_at_root { "" } else { base };
        let path = match (name, base) {
            ("/", "") => "/".to_owned(),
            ("/", base) => base.to_owned(),
            (name, _) => format!("{at}{}", fill(name)),
        };
        let credential = match auth {
            Auth::Nobody | Auth::Invite => b"x: y".to_vec(),
            Auth::Bearer => key_header(),
        };
        let target = match auth {
            Auth::Invite => format!("{path}?invite={}", known.invite),
            Auth::Nobody | Auth::Bearer => path.clone(),
        };
        Route {
            name,
            method,
            also: &[],
            path,
            target,
            auth,
            credential,
            good_body: "",
            good,
            of_empty_body: good,
            reads_body: false,
        }
    };
    let page = |name| route(name, "GET", Auth::Nobody, 200);
    let get = |name, good| route(name, "GET", Auth::Bearer, good);
    let order = |name, good| route(name, "POST", Auth::Bearer, good);
    let submit = |name, good_body, of_empty_body| Route {
        good_body,
        of_empty_body,
        reads_body: true,
        ..route(name, "POST", Auth::Bearer, 201)
    };
    let with = |also: &'static [&'static str], route: Route| Route { also, ..route };
    vec![
        route("/", "GET", Auth::Nobody, 302),
        page("/client"),
        page("/client.html"),
        page("/worker"),
        page("/worker.html"),
        page("/metrics"),
        page("/metrics.html"),
        page("/raytrace-viewer"),
        page("/raytrace-viewer.html"),
        page("/parallel-guide"),
        page("/parallel-guide.html"),
        page("/licences"),
        page("/sandbox"),
        page("/screen"),
        page("/probe"),
        page("/metrics/prometheus"),
        route("/assets/{*name}", "GET", Auth::Nobody, 404),
        route("/j/{invite}", "GET", Auth::Nobody, 302),
        route("/p/{invite}", "GET", Auth::Nobody, 302),
        page("/health"),
        page("/healthz"),
        page("/readyz"),
        page("/api/public-config"),
        get("/api/auth/check", 200),
        get("/api/connection", 200),
        get("/api/connection/stream", 200),
        submit("/api/invites/worker", "{\"ttlSec\":60}", 201),
        get("/api/invites", 200),
        route("/api/invites/{jti}", "DELETE", Auth::Bearer, 404),
        with(&["GET"], submit("/api/jobs", "{\"a\":1,\"b\":2}", 400)),
        submit("/api/jobs/run-js", "{\"code\":\"return 1\"}", 400),
        submit("/api/jobs/run", "{\"code\":\"return 1\"}", 400),
        Route {
            good: 200,
            ..submit("/api/calls", "{\"release\":[]}", 200)
        },
        with(&["DELETE"], get("/api/jobs/{job}", 200)),
        order("/api/jobs/{job}/retry", 409),
        get("/api/jobs/{job}/misses", 200),
        Route {
            good: 409,
            ..submit("/api/jobs/{job}/verdict", "{\"recordId\":\"other\"}", 400)
        },
        get("/api/jobs/{job}/results", 200),
        order("/api/jobs/stop-all", 200),
        order("/api/jobs/{job}/pause", 400),
        order("/api/jobs/{job}/resume", 400),
        order("/api/jobs/{job}/cancel", 400),
        get("/api/jobs/{job}/events", 200),
        get("/api/jobs/{job}/stream", 200),
        get("/api/jobs/{job}/shards", 200),
        get("/api/jobs/{job}/logs", 200),
        get("/api/jobs/{job}/request", 200),
        get("/api/jobs/{job}/timeline", 200),
        get("/api/jobs/{job}/trace", 200),
        with(&["POST"], get("/api/sessions", 200)),
        with(&["DELETE"], get("/api/sessions/{session}", 404)),
        order("/api/sessions/{session}/cancel", 404),
        get("/api/sessions/{session}/timeline", 404),
        get("/api/sessions/{session}/trace", 404),
        with(&["POST"], get("/api/files", 200)),
        with(&["PUT", "DELETE"], get("/api/files/{hash}", 404)),
        with(&["POST"], get("/api/datasets", 200)),
        with(&["DELETE"], get("/api/datasets/{dataset}", 404)),
        get("/api/datasets/{dataset}/items", 404),
        get("/api/packages", 200),
        get("/api/nodes", 200),
        with(&["POST"], get("/api/keys", 200)),
        route("/api/keys/{name}", "DELETE", Auth::Bearer, 404),
        page("/api/openapi.json"),
        page("/api/docs"),
        get("/api/groups", 200),
        get("/api/workers", 200),
        order("/api/workers/{worker}/drain", 404),
        order("/api/workers/{worker}/disconnect", 404),
        order("/api/workers/{worker}/ban", 404),
        order("/api/workers/{worker}/unban", 404),
        Route {
            good: 404,
            ..submit("/api/workers/{worker}/name", "{\"deviceName\":\"a\"}", 400)
        },
        Route {
            good: 200,
            ..submit("/api/workers/pause", "{\"all\":true}", 400)
        },
        Route {
            good: 200,
            ..submit("/api/workers/resume", "{\"all\":true}", 400)
        },
        get("/api/metrics/cluster", 200),
        route("/api/worker/metrics", "GET", Auth::Invite, 200),
        page("/api/worker/entry"),
        // The client key is no session token.
        get("/api/content/{hash}", 401),
        order("/api/refusals", 401),
        order("/api/content/results/{job}", 401),
        with(&["PUT"], get("/api/content/checkpoints/{job}/{shard}", 401)),
        // The request is not a WebSocket handshake.
        route("/ws/probe", "GET", Auth::Nobody, 400),
        route("/ws/worker", "GET", Auth::Nobody, 400),
        route("/frames", "POST", Auth::Nobody, 400),
        // No stream has this name.
        route("/frames/{name}", "POST", Auth::Nobody, 404),
    ]
}

/// Extracts all route patterns from the server's source, with and without an OpenAPI description.
pub(super) fn of_the_router() -> Vec<String> {
    let source = include_str!("../../../src/api/router.rs");
    let mut names = Vec::new();
    for rest in source.split(".route(").skip(1) {
        let first = rest.trim_start();
        let end = first.find(", ").or_else(|| first.find(",\n"));
        let path = &first[..end.unwrap_or(first.len())];
        let text = path.split('"').nth(1);
        names.push(match (path, text) {
            ("&at(route.path)", _) => continue,
            ("&at(&app.metrics_path)", _) => "/metrics/prometheus".to_owned(),
            // The root below a base path.
            ("&base", _) => continue,
            (path, Some(text)) if path.starts_with("&secret(") => format!("{text}/{{invite}}"),
            (_, Some(text)) => text.to_owned(),
            (path, None) => panic!("a route that is not understood: {path}"),
        });
    }
    let described = include_str!("../../../src/api/routes.rs").split(" at(\"");
    names.extend(
        described
            .skip(1)
            .filter_map(|rest| Some(rest.split('"').next()?.to_owned())),
    );
    names
}
