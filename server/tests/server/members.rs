//! Pausing devices, and the list of members that are away.

use serde_json::{Value, json};
use shared::pause::PauseCause;
use shared::wire::{AdminPause, ToServer, ToWorker, WorkerStatus};

use crate::groups::{device, invite_to};
use crate::support::{Client, Offer, Process, TestServer, Worker};

/// Pauses or resumes devices, and returns the selected workers.
async fn post(client: &Client, action: &str, selection: Value) -> Value {
    let response = client
        .post(&format!("/api/workers/{action}"), &selection)
        .await;
    assert_eq!(response.status, 200, "{}", response.text);
    response.json()["workers"].take()
}

/// Returns one field of each entry in a list of `/api/workers?all=1`.
pub(crate) async fn listed(client: &Client, list: &str, field: &str) -> Value {
    let all = client.get("/api/workers?all=1").await.json();
    let entries = all[list].as_array().unwrap().iter();
    entries.map(|it| it[field].clone()).collect()
}

/// Sends a credit, and waits for the response to a later message, which proves that the server has handled it.
async fn give_credit(worker: &mut Worker, limit: u32) {
    worker.send_message(&ToServer::Credit { limit }).await;
    worker.send_message(&ToServer::Brief(Box::default())).await;
    let message = worker.next().await;
    assert!(matches!(message, ToWorker::Briefing(_)), "{message:?}");
}

async fn next_pause(worker: &mut Worker) -> Option<AdminPause> {
    let message = worker.next().await;
    let ToWorker::Pause(pause) = message else {
        panic!("{message:?} instead of a pause");
    };
    pause
}

async fn submit(client: &Client) {
    client.submit("/api/jobs/run", &json!({"code": "1"})).await;
}

#[tokio::test]
async fn pause_covers_every_tab_survives_a_crash_and_names_the_admin() {
    let directory = tempfile::tempdir().unwrap();
    let server = Process::start(directory.path(), &[]);
    let request = json!({"name": "ada", "role": "admin"});
    let key = server.client.post("/api/keys", &request).await.json();
    let ada = Client::new(&server.url, key["key"].as_str().unwrap());
    let by_ada = Some(AdminPause {
        by: "ada".parse().ok(),
    });
    let mut worker = Worker::join(&server.url, &ada.invite().await).await;
    assert_eq!(worker.welcome().pause, None);
    post(&ada, "pause", json!({"workers": ["worker-native"]})).await;
    assert_eq!(next_pause(&mut worker).await, by_ada);
    server.kill();

    let server = Process::start(directory.path(), &[("RECLAIM_SEC", "0")]);
    let client = &server.client;
    submit(client).await;
    let mut tabs = Vec::new();
    for resume in [true, false] {
        let mut tab =
            Worker::offer(&server.url, &Offer::with_token(worker.welcome(), resume)).await;
        assert_eq!(tab.welcome().pause, by_ada);
        give_credit(&mut tab, 64).await;
        tabs.push(tab);
    }
    assert_eq!(
        listed(client, "workers", "pausedBy").await,
        json!(["ada", "ada"])
    );
    assert_eq!(
        listed(client, "workers", "inFlightCount").await,
        json!([0, 0])
    );
}

#[tokio::test]
async fn resuming_respects_the_credit_that_the_volunteer_set_meanwhile() {
    let server = TestServer::start().await;
    let (client, mut worker) = (&server.client, server.worker().await);
    post(client, "pause", json!({"all": true})).await;
    assert_eq!(next_pause(&mut worker).await, Some(AdminPause { by: None }));
    submit(client).await;
    give_credit(&mut worker, 0).await;
    post(client, "resume", json!({"all": true})).await;
    assert_eq!(next_pause(&mut worker).await, None);
    assert_eq!(listed(client, "workers", "inFlightCount").await, json!([0]));
    worker.send_message(&ToServer::Credit { limit: 1 }).await;
    worker.assigned().await;
}

#[tokio::test]
async fn group_includes_its_absent_members_and_nobody_else() {
    let server = TestServer::start().await;
    let (public, lab) = (
        server.client.invite().await,
        invite_to(&server.client, "lab").await,
    );
    for (number, invite) in [(1, &lab), (2, &lab), (3, &public)] {
        Worker::offer(&server.url, &device(number, invite))
            .await
            .vanish()
            .await;
    }
    let server = TestServer::on(server.stop().await, &[]).await;
    let client = &server.client;
    let _connected = Worker::offer(&server.url, &device(1, &lab)).await;
    let paused = post(client, "pause", json!({"group": "lab"})).await;
    assert_eq!(paused, json!(["device-1", "device-2"]));
    let _outsider = Worker::offer(&server.url, &device(3, &public)).await;
    assert_eq!(
        listed(client, "workers", "paused").await,
        json!([true, null])
    );
    assert_eq!(
        listed(client, "away", "workerId").await,
        json!(["device-2"])
    );
    assert_eq!(listed(client, "away", "paused").await, json!([true]));

    // A former member is resumed too, or it would still be paused when it is let in again.
    client.post("/api/workers/device-2/ban", &json!({})).await;
    assert_eq!(listed(client, "away", "workerId").await, json!([]));
    assert_eq!(
        post(client, "resume", json!({"group": "lab"})).await,
        paused
    );
}

#[tokio::test]
async fn invalid_selection_pauses_nothing() {
    let server = TestServer::start().await;
    let _worker = server.worker().await;
    for (selection, status, text) in [
        (json!({}), 400, "exactly one of"),
        (json!({"all": false}), 400, "exactly one of"),
        (json!({"workers": []}), 400, "exactly one of"),
        (json!({"all": true, "group": "lab"}), 400, "exactly one of"),
        (json!({"group": "lab"}), 400, "lab"),
        (json!({"workers": ["worker-native", "zed"]}), 404, "zed"),
    ] {
        let response = server.client.post("/api/workers/pause", &selection).await;
        assert!(response.error(status).contains(text), "{selection}");
    }
    assert_eq!(
        listed(&server.client, "workers", "paused").await,
        json!([null])
    );
}

#[tokio::test]
async fn volunteers_pause_is_listed_and_a_drained_device_can_be_found() {
    let server = TestServer::start().await;
    let client = &server.client;
    let mut worker = Worker::offer(&server.url, &device(1, &client.invite().await)).await;
    for (pause, expected) in [
        (Some(PauseCause::Hand), json!(["manual"])),
        (None, json!([null])),
    ] {
        let status = WorkerStatus {
            pause,
            ..WorkerStatus::default()
        };
        worker
            .send_message(&ToServer::Status(Box::new(status)))
            .await;
        give_credit(&mut worker, 0).await;
        assert_eq!(listed(client, "workers", "ownPause").await, expected);
    }

    client
        .post(
            "/api/workers/device-1/name",
            &json!({"deviceName": "Lab PC"}),
        )
        .await;
    assert!(matches!(worker.next().await, ToWorker::Briefing(_)));
    client.post("/api/workers/device-1/drain", &json!({})).await;
    assert_eq!(worker.next().await, ToWorker::Draining);
    assert!(matches!(worker.next().await, ToWorker::Bye { .. }));
    assert_eq!(
        listed(client, "dismissed", "deviceName").await,
        json!(["Lab PC"])
    );
    client.post("/api/workers/device-1/ban", &json!({})).await;
    assert_eq!(listed(client, "dismissed", "deviceName").await, json!([]));
}
