//! Tests of cluster metrics as clients, workers and invite holders see them.

use serde_json::{Value, json};
use shared::wire::{Disposition, ResultStatus, ShardResult, ToServer};

use crate::support::{Client, Offer, TestServer, Worker, returned, value};

const CLUSTER: &str = "/api/metrics/cluster";

fn keys(object: &Value) -> Vec<&str> {
    let mut keys: Vec<&str> = object
        .as_object()
        .unwrap()
        .keys()
        .map(String::as_str)
        .collect();
    keys.sort_unstable();
    keys
}

/// Polls until `is_wanted` accepts the metrics, which the server caches for 250 ms.
async fn seen(client: &Client, path: &str, is_wanted: impl Fn(&Value) -> bool) -> Value {
    loop {
        let response = client.get(path).await;
        assert_eq!(response.status, 200, "{}", response.text);
        let metrics = response.json();
        if is_wanted(&metrics) {
            return metrics;
        }
        tokio::time::sleep(std::time::Duration::from_millis(20)).await;
    }
}

fn sharded(units: u64) -> Value {
    json!({
        "code": "return {hits: 1, samples: 1}", "executionModel": "sharded", "timeoutMs": 7,
        "allowDowngrade": false, "shardConfig": {"totalUnits": units, "unitsPerShard": 10},
    })
}

/// Completes assignments until the job is done.
async fn work_off(worker: &mut Worker, client: &Client, job: &str) {
    while client.job(job).await["status"] != "done" {
        let assigned = worker.assigned().await;
        worker.finish(&assigned, |_| returned(&value(1))).await;
        worker.all_disposed(assigned.attempts()).await;
    }
}

#[tokio::test]
async fn worker_statistics_remain_after_it_leaves() {
    let server = TestServer::start().await;
    let client = &server.client;
    let mut worker = server.worker().await;
    let id = client.submit("/api/jobs/run-js", &sharded(95)).await;
    work_off(&mut worker, client, &id).await;
    let add = client.submit("/api/jobs", &json!({"a": 2, "b": 40})).await;
    work_off(&mut worker, client, &add).await;
    let name = worker.welcome().worker.to_string();
    worker.send_message(&ToServer::Leave).await;
    let metrics = seen(client, CLUSTER, |it| {
        it["workers"]["workers"][0]["state"] == "offline"
    })
    .await;
    let row = &metrics["workers"]["workers"][0];
    let expected = json!({
        "workerId": name, "connected": false, "inFlightCount": 0, "availableSlots": 0,
        "completedJobs": 11, "completedAddJobs": 1, "completedRunJsJobs": 10,
        "completedShards": 10, "failedJobs": 0, "failedShards": 0, "contributedUnits": 95,
        "totalDurationMs": 16, "avgDurationMs": 1.5, "reconnects": 0, "capabilities": null,
    });
    for (key, value) in expected.as_object().unwrap() {
        assert_eq!(&row[key], value, "{key}");
    }
    assert!(row["throughputUnitsPerSec"].as_f64().unwrap() > 0.0);
    assert_eq!(row["lastJobAt"].as_str().unwrap().len(), 24);
    let totals = &metrics["workers"]["totals"];
    assert_eq!(
        (&totals["workersTracked"], &totals["workersConnected"]),
        (&json!(1), &json!(0))
    );
    assert_eq!(totals["contributedUnits"], 95);
    assert_eq!(metrics["runtime"]["jobs"][1]["timeoutMs"], 7);
}

#[tokio::test]
async fn metrics_list_assigned_shards_with_their_context() {
    let server = TestServer::start().await;
    let client = &server.client;
    let mut worker = server.worker().await;
    let id = client.submit("/api/jobs/run-js", &sharded(95)).await;
    let assigned = worker.assigned().await;
    let failed = ShardResult {
        status: ResultStatus::Threw,
        value: None,
        ..returned("1")
    };
    worker.finish(&assigned, |_| failed.clone()).await;
    let disposed = worker.all_disposed(assigned.attempts()).await;
    assert_eq!(disposed.keys().collect::<Vec<_>>(), [&Disposition::Stale]);
    let metrics = seen(client, CLUSTER, |it| {
        it["workers"]["workers"][0]["failedShards"] == assigned.attempts()
    })
    .await;
    let held = &metrics["runtime"]["activeWorkerShardContexts"]["worker-native"];
    assert!((1..=3).contains(&held.as_array().unwrap().len()), "{held}");
    let shard = held[0]["shardIndex"].as_u64().unwrap();
    let units = if shard == 9 { 5 } else { 10 };
    assert_eq!(
        held[0],
        json!({
            "jobId": held[0]["jobId"], "parentJobId": id, "shardIndex": shard, "totalShards": 10,
            "attempt": held[0]["attempt"],
            "context": {
                "parentJobId": id, "shardId": shard, "totalShards": 10, "units": units,
                "totalUnits": 95, "offset": 10 * shard,
            },
        })
    );
    let runtime = &metrics["runtime"];
    let with_workers = runtime["activeAssignments"].as_u64().unwrap();
    assert_eq!(runtime["queueDepth"].as_u64().unwrap() + with_workers, 10);
    assert_eq!(runtime["counters"]["hiddenRunning"], with_workers);
    assert_eq!(runtime["counters"]["running"], 1);
    assert_eq!(metrics["workers"]["workers"][0]["completedShards"], 0);
}

#[tokio::test]
async fn metrics_include_jobs_from_before_restart() {
    let server = TestServer::start().await;
    let mut worker = server.worker().await;
    let id = server.client.submit("/api/jobs/run-js", &sharded(30)).await;
    work_off(&mut worker, &server.client, &id).await;
    let open = server.client.submit("/api/jobs/run-js", &sharded(30)).await;
    let before = server
        .client
        .post(&format!("/api/jobs/{open}/pause"), &json!({}))
        .await;
    assert_eq!(before.status, 200);
    let directory = server.stop().await;
    let server = TestServer::on(directory, &[]).await;
    let metrics = server.client.get(CLUSTER).await.json();
    let runtime = &metrics["runtime"];
    let listed: Vec<_> = runtime["jobs"].as_array().unwrap().iter().collect();
    assert_eq!(
        (&listed[0]["jobId"], &listed[0]["controlState"]),
        (&json!(open), &json!("paused"))
    );
    assert_eq!(
        (&listed[1]["jobId"], &listed[1]["status"]),
        (&json!(id), &json!("done"))
    );
    let counters = &runtime["counters"];
    assert_eq!(
        (&counters["done"], &counters["pausedParents"]),
        (&json!(1), &json!(1))
    );
    assert_eq!(counters["hiddenJobs"], 6);
}

#[tokio::test]
async fn invite_holder_sees_worker_metrics_without_capabilities() {
    let server = TestServer::start().await;
    let invite = server.client.invite().await;
    let device = shared::wire::DeviceFacts {
        hardware_concurrency: Some(8),
        platform: Some("Linux".into()),
        ..Default::default()
    };
    let offer = Offer {
        device,
        ..Offer::invited(&invite)
    };
    let worker = Worker::offer(&server.url, &offer).await;
    let guest = server.client.without_key();
    let path = format!("/api/worker/metrics?invite={invite}&workerId=worker-native");
    let metrics = seen(&guest, &path, |it| it["totals"]["workersConnected"] == 1).await;
    assert_eq!(keys(&metrics), ["now", "self", "totals", "workers"]);
    assert_eq!(metrics["self"]["workerId"], "worker-native");
    for row in [&metrics["self"], &metrics["workers"][0]] {
        assert_eq!(row["capabilities"], Value::Null, "anybody can claim a name");
        assert_eq!(row["resourceScore"], 8);
    }
    let unknown = format!("/api/worker/metrics?invite={invite}&workerId=%00");
    assert_eq!(guest.get(&unknown).await.json()["self"], Value::Null);

    let token = format!("Bearer {}", worker.welcome().token);
    let own = guest
        .get_with("/api/worker/metrics", &[("authorization", &token)])
        .await;
    let own = own.json();
    assert_eq!(own["self"]["capabilities"]["platform"], "Linux");
    assert_eq!(own["workers"][0]["capabilities"], Value::Null);
}

#[tokio::test]
async fn worker_metrics_require_newest_invite_or_valid_session() {
    let server = TestServer::start().await;
    let guest = server.client.without_key();
    let rejected = async |query: &str| {
        let response = guest.get(&format!("/api/worker/metrics{query}")).await;
        response.error(401)
    };
    let why = |reason: &str| format!("Unauthorized worker invite: {reason}");
    assert_eq!(rejected("").await, why("invalid_token_format"));
    assert_eq!(
        rejected("?invite=nonsense").await,
        why("invalid_token_format")
    );
    let forged = "?invite=v1.eyJhIjoxfQ.AAAAAAAAAAAAAAAA";
    assert_eq!(rejected(forged).await, why("invalid_signature"));
    let old = server.client.invite().await;
    assert_eq!(
        guest
            .get(&format!("/api/worker/metrics?invite={old}"))
            .await
            .status,
        200
    );
    server.client.invite().await;
    assert_eq!(
        rejected(&format!("?invite={old}")).await,
        why("stale_token")
    );
    let newest = server.client.invite().await;
    let shown = async |invite: &str| {
        let bearer = format!("Bearer {invite}");
        let headers = [("authorization", bearer.as_str())];
        guest.get_with("/api/worker/metrics", &headers).await
    };
    assert_eq!(shown(&newest).await.status, 200, "in a header, too");
    assert_eq!(shown(&old).await.error(401), why("stale_token"));
    assert_eq!(
        shown("v1.eyJhIjoxfQ.AAAAAAAAAAAAAAAA").await.error(401),
        why("invalid_signature")
    );
    let entry = async |bearer: &str| {
        let bearer = format!("Bearer {bearer}");
        let headers = [("authorization", bearer.as_str())];
        let response = guest.get_with("/api/worker/entry", &headers).await;
        assert_eq!(response.status, 200, "whatever it says");
        response.json()["refusal"].clone()
    };
    assert_eq!(entry(&newest).await, serde_json::Value::Null);
    assert_eq!(entry(&old).await, "stale_token");
    assert_eq!(entry("x").await, "invalid_token_format");
    for headers in [
        ("authorization", "Bearer s1.x.y"),
        ("authorization", "Bearer x"),
    ] {
        let response = guest.get_with("/api/worker/metrics", &[headers]).await;
        assert_eq!(response.error(401), "Unauthorized worker session.");
    }
}

const PROMETHEUS: &str = "/metrics/prometheus";
const TOKEN: &str = "a token for monitoring";

/// Returns the value of the OpenMetrics sample `name`, if there is one.
fn sample(text: &str, name: &str) -> Option<f64> {
    let line = text
        .lines()
        .find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    line.map(|value| value.parse().unwrap())
}

#[tokio::test]
async fn prometheus_metrics_count_jobs_shards_and_requests() {
    let server = TestServer::start().await;
    let (client, anyone) = (&server.client, server.client.without_key());
    let mut worker = server.worker().await;
    let id = client.submit("/api/jobs/run-js", &sharded(95)).await;
    work_off(&mut worker, client, &id).await;
    assert_eq!(client.get("/api/jobs/no-such-job").await.status, 404);
    assert_eq!(client.get("/no/such/page").await.status, 404);
    let rejection = shared::wire::Rejected {
        range: None,
        reason: shared::wire::RejectionReason::BadSignature,
    };
    worker
        .send_message(&ToServer::Rejected(vec![rejection]))
        .await;
    let text = loop {
        let response = anyone.get(PROMETHEUS).await;
        assert_eq!(response.status, 200, "{}", response.text);
        let rejected = sample(
            &response.text,
            "cluster_refusals_total{reason=\"bad_signature\"}",
        );
        if rejected == Some(1.0)
            && sample(&response.text, "cluster_jobs{state=\"done\"}") == Some(1.0)
        {
            assert_eq!(
                response.header("content-type"),
                Some("application/openmetrics-text; version=1.0.0; charset=utf-8")
            );
            break response.text;
        }
        tokio::time::sleep(std::time::Duration::from_millis(20)).await;
    };
    for (name, value) in [
        ("cluster_jobs{state=\"running\"}", 0.0),
        ("cluster_shards_completed_total", 10.0),
        ("cluster_shards_failed_total", 0.0),
        ("cluster_units_total", 95.0),
        ("cluster_workers", 1.0),
        ("cluster_slots", 4.0),
        ("cluster_slots_busy", 0.0),
        ("cluster_queue_depth", 0.0),
        ("cluster_assignments", 0.0),
        ("cluster_uncommitted_bytes", 0.0),
        (
            "cluster_http_requests_total{route=\"/api/jobs/run-js\",status=\"201\"}",
            1.0,
        ),
        (
            "cluster_http_requests_total{route=\"/api/jobs/{job}\",status=\"404\"}",
            1.0,
        ),
        (
            "cluster_http_requests_total{route=\"none\",status=\"404\"}",
            1.0,
        ),
    ] {
        assert_eq!(sample(&text, name), Some(value), "{name} in {text}");
    }
    for name in [
        "cluster_commit_seconds_count",
        "cluster_frames_total{direction=\"in\"}",
        "cluster_frames_total{direction=\"out\"}",
        "cluster_resident_memory_bytes",
    ] {
        assert!(sample(&text, name) >= Some(1.0), "{name} in {text}");
    }
    assert!(text.ends_with("# EOF\n"));
    for secret in [&id, crate::support::server::KEY, "worker-native"] {
        assert!(!text.contains(secret), "{secret}");
    }
}

#[tokio::test]
async fn prometheus_counts_socket_closes_by_reason() {
    let server = TestServer::start().await;
    Worker::rejected(&server.url, &Offer::invited("nonsense")).await;
    let response = server.client.get(PROMETHEUS).await;
    let name = "cluster_socket_closes_total{reason=\"unauthorized\"}";
    assert_eq!(sample(&response.text, name), Some(1.0), "{}", response.text);
}

#[tokio::test]
async fn prometheus_metrics_require_loopback_or_token() {
    let rejection = "Unauthorized metrics token; the operator sets it as METRICS_TOKEN.";
    let server = TestServer::start().await;
    for header in ["x-forwarded-for", "forwarded", "via"] {
        let response = server
            .client
            .get_with(PROMETHEUS, &[(header, "127.0.0.1")])
            .await;
        assert_eq!(response.error(401), rejection, "{header}");
    }
    let rebound = [("host", "evil.example")];
    let response = server.client.get_with(PROMETHEUS, &rebound).await;
    assert_eq!(response.error(401), rejection, "a host of another name");
    let settings = [
        ("METRICS_TOKEN", TOKEN),
        ("METRICS_PATH", "/Watch/It/"),
        ("BASE_PATH", "/grid"),
    ];
    let server = TestServer::with(&settings).await;
    assert_eq!(server.client.get(PROMETHEUS).await.status, 404);
    let bearer = format!("Bearer {TOKEN}");
    for path in ["/watch/it", "/WATCH/it/"] {
        let anyone = server.client.without_key();
        assert_eq!(
            server.client.get(path).await.error(401),
            rejection,
            "the client key is another"
        );
        assert_eq!(anyone.get(path).await.error(401), rejection);
        let forwarded = [
            ("authorization", bearer.as_str()),
            ("x-forwarded-for", "10.0.0.1"),
        ];
        assert_eq!(anyone.get_with(path, &forwarded).await.status, 200);
    }
}
