//! Long-lived invites, the names and totals of devices, and what devices learn about jobs.

use serde_json::{Value, json};
use shared::cores::{CoreLimit, CoreUse};
use shared::ids::JobId;
use shared::wire::{Briefing, BriefingRequest, ShardResult, ToServer, ToWorker};

use crate::groups::as_worker;
use crate::support::{Offer, TestServer, Worker, returned};

async fn entry(server: &TestServer, token: &str) -> Value {
    let path = "/api/worker/entry?worker=worker-native";
    as_worker(server, token, "GET", path, &[]).await.json()
}

async fn briefing(worker: &mut Worker, request: BriefingRequest) -> Briefing {
    worker
        .send_message(&ToServer::Brief(Box::new(request)))
        .await;
    loop {
        if let ToWorker::Briefing(briefing) = worker.next().await {
            return *briefing;
        }
    }
}

async fn listed(server: &TestServer) -> Value {
    server.client.get("/api/workers").await.json()["workers"][0].take()
}

#[tokio::test]
async fn only_a_long_lived_invite_of_its_group_replaces_another() {
    let invite = async |server: &TestServer, body: Value| {
        server.client.post("/api/invites/worker", &body).await
    };
    let server = TestServer::start().await;
    let poster = invite(&server, json!({"validDays": 1})).await.json();
    let poster = poster["inviteToken"].as_str().unwrap();
    invite(&server, json!({"ttlSec": 86_400})).await;
    invite(&server, json!({"validDays": 9, "group": "lab"})).await;
    let ordinary = server.client.invite().await;
    let server = TestServer::on(server.stop().await, &[]).await;
    assert_eq!(entry(&server, poster).await["refusal"], Value::Null);

    let next = invite(&server, json!({"validDays": 365})).await.json();
    assert_eq!(next["ttlSec"], 365 * 86_400);
    assert_eq!(entry(&server, poster).await["refusal"], "stale_token");
    assert_eq!(entry(&server, &ordinary).await["refusal"], Value::Null);

    for body in [
        json!({"validDays": 0}),
        json!({"validDays": 366}),
        json!({"validDays": "7"}),
        json!({"validDays": 7, "ttlSec": 60}),
    ] {
        assert!(invite(&server, body).await.error(400).contains("validDays"));
    }
}

#[tokio::test]
async fn name_of_an_admin_wins_and_lasts_with_the_totals() {
    let server = TestServer::start().await;
    let mut worker = server.worker().await;
    let own = BriefingRequest {
        name: "Mine".parse().ok(),
        cores: Some(CoreUse {
            used: 8,
            total: 12,
            limit: CoreLimit::Server,
        }),
        jobs: Vec::new(),
    };
    briefing(&mut worker, own.clone()).await;
    server
        .client
        .submit("/api/jobs/run", &json!({"code": "1"}))
        .await;
    let assigned = worker.assigned().await;
    let boast = |_| ShardResult {
        duration_us: 86_400_000_000,
        ..returned("1")
    };
    worker.finish(&assigned, boast).await;
    worker.all_disposed(1).await;
    let before = listed(&server).await;
    assert_eq!(before["deviceName"], "Mine");
    assert_eq!(before["unusedCores"]["count"], 4);
    assert_eq!(before["contribution"]["shards"], 1);
    assert!(before["contribution"]["computeSeconds"].as_f64().unwrap() < 86_400.0);

    let path = "/api/workers/worker-native/name";
    for body in [
        json!({}),
        json!({"deviceName": 7}),
        json!({"deviceName": "x".repeat(41)}),
    ] {
        assert!(
            server
                .client
                .post(path, &body)
                .await
                .error(400)
                .contains("deviceName")
        );
    }
    let name = json!({"deviceName": "Lab\n\u{202e}<7>"});
    assert_eq!(
        server
            .client
            .post("/api/workers/nobody/name", &name)
            .await
            .status,
        404
    );
    server.client.post(path, &name).await;
    let welcome = worker.vanish().await;

    let server = TestServer::on(server.stop().await, &[]).await;
    let mut worker = Worker::offer(&server.url, &Offer::with_token(&welcome, false)).await;
    briefing(&mut worker, own).await;
    let after = listed(&server).await;
    assert_eq!(after["deviceName"], "Lab <7>");
    assert_eq!(after["contribution"], before["contribution"]);
    server.client.post(path, &json!({"deviceName": null})).await;
    assert_eq!(listed(&server).await["deviceName"], "Mine");

    for (action, cause) in [("disconnect", "ended_session"), ("ban", "banned")] {
        server
            .client
            .post(&format!("/api/workers/worker-native/{action}"), &json!({}))
            .await;
        assert_eq!(
            entry(&server, &worker.welcome().token).await["cause"],
            cause
        );
    }
}

#[tokio::test]
async fn purpose_reaches_only_devices_that_were_given_the_job() {
    let server = TestServer::with(&[("RECLAIM_SEC", "0")]).await;
    crate::groups::invite_to(&server.client, "lab").await;
    let mut jobs: Vec<JobId> = Vec::new();
    for (session, group) in [("a-1", None), ("a-2", Some("lab")), ("b", Some("lab"))] {
        let body = json!({"code": "1", "purpose": session, "session": session.replace('a', &"a".repeat(32)), "requires": {"group": group}});
        jobs.push(
            server
                .client
                .submit("/api/jobs/run", &body)
                .await
                .parse()
                .unwrap(),
        );
    }
    assert_eq!(jobs[0].script(), jobs[1].script());
    assert_ne!(jobs[0].script(), jobs[2].script());

    let server = TestServer::on(server.stop().await, &[("RECLAIM_SEC", "0")]).await;
    let mut worker = server.worker().await;
    worker.assigned().await;
    let notes = briefing(
        &mut worker,
        BriefingRequest {
            jobs,
            ..BriefingRequest::default()
        },
    )
    .await
    .jobs;
    let purposes: Vec<_> = notes.into_iter().map(|it| it.purpose).collect();
    assert_eq!(purposes, ["a-1".parse().ok()]);

    for path in ["/api/jobs/run", "/api/jobs/run-js"] {
        let long = json!({"code": "1", "purpose": "x".repeat(201)});
        assert_eq!(
            server.client.post(path, &long).await.error(400),
            "purpose must be a string of at most 200 characters."
        );
    }
}
