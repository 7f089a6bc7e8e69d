//! Devices that only interpret, cannot see their memory, or give up loading a job: what operators and authors are told.

use std::time::Duration;

use serde_json::{Value, json};
use shared::cores::{CoreLimit, CoreUse};
use shared::features::FeatureSet;
use shared::wire::{BriefingRequest, ResultStatus, ShardResult, ToServer, WorkerStatus};

use crate::support::{Offer, TestServer, Worker, returned};

const IPHONE: &str = "Mozilla/5.0 (iPhone) AppleWebKit/605.1.15 Version/27.0 Safari/604.1";
const ANDROID: &str = "Mozilla/5.0 (Linux; Android 10) AppleWebKit/537.36 Chrome/156.0.0.0";

/// Joins over plain HTTP, as a device of its own with one slot.
async fn join(
    server: &TestServer,
    secret: u8,
    user_agent: &'static str,
    features: FeatureSet,
) -> Worker {
    let offer = Offer {
        worker: format!("worker-{secret}"),
        secret,
        slots: 1,
        user_agent: Some(user_agent),
        ..Offer::invited(&server.client.invite().await)
    };
    let mut worker = Worker::offer(&server.url, &offer).await;
    let status = WorkerStatus {
        memory_mb: 1024,
        features,
        ..WorkerStatus::default()
    };
    worker
        .send_message(&ToServer::Status(Box::new(status)))
        .await;
    worker
}

/// Polls `path` until the response has a value at `pointer`, and returns that value.
async fn once_present(server: &TestServer, path: &str, pointer: &str) -> Value {
    let poll = async {
        loop {
            if let Some(value) = server
                .client
                .get(path)
                .await
                .json()
                .pointer(pointer)
                .filter(|it| !it.is_null())
            {
                return value.clone();
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    let found = tokio::time::timeout(Duration::from_secs(30), poll).await;
    found.unwrap_or_else(|_| panic!("{path} has no {pointer}"))
}

#[tokio::test]
async fn hidden_memory_is_a_handicap_only_while_it_costs_slots() {
    let server = TestServer::start().await;
    let mut phone = join(&server, 1, ANDROID, FeatureSet::MEMORY_HIDDEN).await;
    once_present(&server, "/api/workers", "/workers/0/memoryMb").await;
    let list = server.client.get("/api/workers").await.json();
    assert_eq!(list["workers"][0]["handicaps"], Value::Null);
    let request = BriefingRequest {
        cores: Some(CoreUse {
            used: 1,
            total: 8,
            limit: CoreLimit::Memory,
        }),
        ..BriefingRequest::default()
    };
    phone
        .send_message(&ToServer::Brief(Box::new(request)))
        .await;
    let handicap = once_present(&server, "/api/workers", "/workers/0/handicaps/0").await;
    assert_eq!(handicap["kind"], "memory-hidden");
}

#[tokio::test]
async fn quorum_that_waits_after_a_timeout_names_the_missing_jit() {
    let server = TestServer::start().await;
    let mut fast = join(&server, 2, ANDROID, FeatureSet::NONE).await;
    let request = json!({"code": "1", "units": 1, "unitsPerShard": 1, "timeoutMs": 3000, "redundancy": "quorum", "quorum": 2});
    let job = server.client.submit("/api/jobs/run", &request).await;
    let assigned = fast.assigned().await;
    fast.finish(&assigned, |_| returned("1")).await;
    let mut slow = join(&server, 1, IPHONE, FeatureSet::NO_JIT).await;
    let handicap = once_present(&server, "/api/workers", "/workers/0/handicaps/0").await;
    assert_eq!(handicap["kind"], "no-jit-over-http");
    let late = ShardResult::failed(
        ResultStatus::TimedOut,
        1,
        "Execution timeout exceeded".into(),
    );
    let times_out = async {
        loop {
            let assigned = slow.assigned().await;
            slow.finish(&assigned, |_| late.clone()).await;
        }
    };
    let path = format!("/api/jobs/{job}");
    let waits = async {
        once_present(&server, &path, "/notes/0").await;
        once_present(&server, &path, "/waiting").await
    };
    let waiting = tokio::select! {
        waiting = waits => waiting,
        never = times_out => never,
    };
    let waiting = waiting.as_str().unwrap();
    assert!(waiting.starts_with("a faster device"), "{waiting}");
    for part in [
        "Safari 27 cannot finish in time",
        "no JIT compiler over plain HTTP",
        "--https",
    ] {
        assert!(waiting.contains(part), "{waiting}");
    }
}

#[tokio::test]
async fn first_abandoned_load_is_noted_and_no_attempt_counts_as_done() {
    let server = TestServer::start().await;
    let mut slow = join(&server, 1, IPHONE, FeatureSet::NO_JIT).await;
    let request = json!({"code": "1", "units": 1, "unitsPerShard": 1, "onShardError": "skip"});
    let job = server.client.submit("/api/jobs/run", &request).await;
    let path = format!("/api/jobs/{job}");
    let mut give_up = async || {
        let assigned = slow.assigned().await;
        slow.finish(&assigned, |_| ShardResult::load_timeout(120_000))
            .await;
        slow.all_disposed(1).await;
    };
    give_up().await;
    let state = server.client.get(&path).await.json();
    assert_eq!(state["condition"]["loadAbandoned"], true, "{state}");
    let note = state["notes"][0].as_str().unwrap();
    for part in [
        "gave up loading",
        "120 seconds",
        "no JIT",
        "has a certificate)",
        "--timeout-ms",
    ] {
        assert!(note.contains(part), "{note}");
    }
    give_up().await;
    give_up().await;
    once_present(&server, &path, "/condition/outcome").await;
    let list = server.client.get("/api/workers").await.json();
    assert_eq!(list["workers"][0]["contribution"]["shards"], 0, "{list}");
}
