//! Tests of device groups: membership, and what a device outside the group can get of a job.

use serde_json::{Value, json};
use shared::envelope::Task;
use shared::group::with_proof;
use shared::ids::{Digest32, WorkerSecret};
use shared::wire::{ByeReason, Stage};

use crate::keys::holder;
use crate::support::{Client, Offer, Response, TestServer, Worker, held, returned, value};

pub(crate) async fn invite_to(client: &Client, group: &str) -> String {
    let response = client
        .post("/api/invites/worker", &json!({"group": group}))
        .await;
    assert_eq!(response.json()["group"], group);
    response.json()["inviteToken"].as_str().unwrap().to_owned()
}

pub(crate) fn device(number: u8, invite: &str) -> Offer {
    Offer {
        secret: number,
        worker: format!("device-{number}"),
        ..Offer::invited(invite)
    }
}

/// Returns the HTTP credential of the device with this number.
pub(crate) fn credential(worker: &Worker, number: u8) -> String {
    with_proof(
        &worker.welcome().token,
        &WorkerSecret::from_bytes([number; 16]),
    )
}

pub(crate) async fn as_worker(
    server: &TestServer,
    token: &str,
    method: &str,
    path: &str,
    body: &[u8],
) -> Response {
    let headers = [("x-worker-token", token)];
    server
        .client
        .without_key()
        .send(method, path, &headers, body.to_vec())
        .await
}

async fn groups_of_workers(client: &Client) -> Vec<Value> {
    let list = client.get("/api/workers").await.json();
    let workers = list["workers"].as_array().unwrap().iter();
    workers.map(|it| it["group"].clone()).collect()
}

pub(crate) async fn revoke_newest(client: &Client) {
    let list = client.get("/api/invites").await.json();
    let path = format!(
        "/api/invites/{}",
        list["invites"][0]["jti"].as_str().unwrap()
    );
    assert_eq!(client.delete(&path).await.status, 200);
}

fn for_lab() -> Value {
    json!({"code": "return 1", "requires": {"group": "lab"}})
}

#[tokio::test]
async fn invite_replaces_only_that_of_its_group() {
    let server = TestServer::start().await;
    let client = &server.client;
    let (public, old) = (client.invite().await, invite_to(client, "lab").await);
    let (office, lab) = (
        invite_to(client, "office").await,
        invite_to(client, "lab").await,
    );
    let server = TestServer::on(server.stop().await, &[]).await;
    let stale = Worker::rejected(&server.url, &device(1, &old)).await;
    assert_eq!(stale, ByeReason::Unauthorized("stale_token".into()));
    let mut workers = Vec::new();
    for (number, invite) in (1..).zip([&public, &office, &lab]) {
        workers.push(Worker::offer(&server.url, &device(number, invite)).await);
    }
    assert_eq!(
        groups_of_workers(&server.client).await,
        [Value::Null, "office".into(), "lab".into()]
    );
    let groups = server.client.get("/api/groups").await.json();
    assert_eq!(
        groups["groups"],
        json!([{"name": "lab", "workers": 1}, {"name": "office", "workers": 1}])
    );
    let list = server.client.get("/api/invites").await.json();
    let latest = list["invites"]
        .as_array()
        .unwrap()
        .iter()
        .map(|it| it["latest"] == true);
    assert!(latest.eq([true, true, false, true]));
}

#[tokio::test]
async fn bad_invites_and_unknown_groups_are_rejected() {
    let server = TestServer::start().await;
    let (client, path) = (&server.client, "/api/invites/worker");
    for body in [
        json!({"group": "Lab"}),
        json!({"group": ""}),
        json!({"group": 7}),
        json!({"gruop": "lab"}),
    ] {
        assert!(client.post(path, &body).await.error(400).contains("group"));
    }
    let ada = holder(&server, "ada", "submit").await;
    ada.post(path, &json!({"group": "lab"})).await.error(403);
    let hidden = json!({"group": "office", "shortLinks": false});
    assert_eq!(client.post(path, &hidden).await.status, 201);
    let row = &client.get("/api/invites").await.json()["invites"][0];
    assert!(
        row["shortCode"].is_null() && row["phraseSlug"].is_null(),
        "{row}"
    );
    let mut call = for_lab();
    call["items"] = json!([1]);
    for (path, body) in [
        ("/api/jobs/run", for_lab()),
        ("/api/jobs/run-js", for_lab()),
        ("/api/calls", json!({"job": call})),
        (
            "/api/jobs/run",
            json!({"code": "return 1", "verifyOn": "lab"}),
        ),
    ] {
        let error = ada.post(path, &body).await.error(400);
        assert!(
            error.contains("no group 'lab'") && error.contains("office"),
            "{error}"
        );
    }
    let misplaced = |name| json!({"code": "return 1", "group": name});
    let error = ada.post("/api/jobs/run-js", &misplaced("office")).await;
    assert!(error.error(400).contains("requires"));
    assert_eq!(client.get("/api/jobs").await.json()["jobs"], json!([]));
    // Released programs may send a field of their own with this name.
    ada.submit("/api/jobs/run-js", &misplaced("week-3")).await;
}

#[tokio::test]
async fn membership_survives_a_restart_and_ends_with_revocation() {
    let server = TestServer::start().await;
    let public = server.client.invite().await;
    let mut member = Worker::offer(
        &server.url,
        &device(1, &invite_to(&server.client, "lab").await),
    )
    .await;
    let job = server.client.submit("/api/jobs/run-js", &for_lab()).await;
    let assigned = member.assigned().await;
    let welcome = member.vanish().await;

    let server = TestServer::on(server.stop().await, &[("RECLAIM_SEC", "0")]).await;
    let _outsider = Worker::offer(&server.url, &device(2, &public)).await;
    let resumed = Offer {
        held: vec![held(&assigned, Stage::Running)],
        ..Offer::with_token(&welcome, true)
    };
    let mut member = Worker::offer(&server.url, &resumed).await;
    assert_eq!(
        groups_of_workers(&server.client).await,
        ["lab".into(), Value::Null]
    );

    revoke_newest(&server.client).await;
    assert_eq!(
        member.bye().await,
        ByeReason::Unauthorized("revoked_token".into())
    );
    assert_eq!(
        Worker::rejected(&server.url, &resumed).await,
        ByeReason::SessionUnknown
    );
    let state = server.client.job(&job).await;
    assert!(
        state["waiting"].as_str().unwrap().contains("group 'lab'"),
        "{state}"
    );
    assert_eq!(
        server.client.get("/api/workers").await.json()["workers"][0]["inFlightCount"],
        0
    );

    let invite = invite_to(&server.client, "lab").await;
    let mut member = Worker::offer(&server.url, &device(3, &invite)).await;
    assert_eq!(member.assigned().await.leaf.jobs[0].job.to_string(), job);
}

#[tokio::test]
async fn device_cannot_be_in_two_groups() {
    let server = TestServer::start().await;
    let (office, lab) = (
        invite_to(&server.client, "office").await,
        invite_to(&server.client, "lab").await,
    );
    let member = Worker::offer(&server.url, &device(1, &lab)).await;
    for worker in ["device-1", "another-name"] {
        let offer = Offer {
            worker: worker.into(),
            ..device(1, &office)
        };
        assert_eq!(
            Worker::rejected(&server.url, &offer).await,
            ByeReason::Unauthorized("other_group".into())
        );
    }
    // A further tab of the device inherits the group of its token.
    let _tab = Worker::offer(&server.url, &Offer::with_token(member.welcome(), false)).await;
    assert_eq!(groups_of_workers(&server.client).await, ["lab", "lab"]);
    revoke_newest(&server.client).await;
    let _moved = Worker::offer(&server.url, &device(1, &office)).await;
    assert_eq!(groups_of_workers(&server.client).await, ["office"]);
}

#[tokio::test]
async fn outsider_gets_nothing_by_hash_or_with_a_copied_token() {
    let server = TestServer::start().await;
    let client = &server.client;
    let mut outsider = Worker::offer(&server.url, &device(2, &client.invite().await)).await;
    let mut member = Worker::offer(&server.url, &device(1, &invite_to(client, "lab").await)).await;
    let file = client
        .send("POST", "/api/files", &[], b"patients".to_vec())
        .await
        .json();
    let item = format!("\"{}\"", "x".repeat(300_000));
    let dataset = client
        .send(
            "POST",
            "/api/datasets?format=ndjson",
            &[],
            item.into_bytes(),
        )
        .await
        .json();
    let mut body = for_lab();
    (body["files"], body["items"]) = (json!({"data": file["hash"]}), dataset["dataset"].clone());
    let job = client.submit("/api/jobs/run", &body).await;
    let assigned = member.assigned().await;
    let Task::Program(task) = assigned.leaf.jobs[0].task else {
        panic!("{assigned:?}");
    };
    // The outsider works on a public job, so it has a session in good standing.
    client
        .submit("/api/jobs/run", &json!({"code": "return 2"}))
        .await;
    let own = credential(&member, 1);
    let checkpoint = format!("/api/content/checkpoints/{job}/0");
    assert_eq!(
        as_worker(&server, &own, "PUT", &checkpoint, b"half")
            .await
            .status,
        201
    );

    let hashes = [
        file["hash"].as_str().unwrap().to_owned(),
        task.items.unwrap().to_string(),
        Digest32::of(b"return 1").to_string(),
    ];
    let paths = hashes.map(|hash| format!("/api/content/{hash}"));
    for path in paths.iter().chain([&checkpoint]) {
        let status = async |token: &str| as_worker(&server, token, "GET", path, b"").await.status;
        assert_eq!(status(&own).await, 200, "{path}");
        assert!(
            [404, 409].contains(&status(&credential(&outsider, 2)).await),
            "{path}"
        );
        assert_eq!(status(&member.welcome().token).await, 401, "{path}");
        assert_eq!(status(&credential(&member, 2)).await, 401, "{path}");
    }
    let upload = format!("/api/content/results/{job}?shard=0");
    assert_eq!(
        as_worker(&server, &credential(&outsider, 2), "POST", &upload, b"1")
            .await
            .status,
        404
    );
    for resumes in [false, true] {
        let thief = Offer {
            secret: 2,
            ..Offer::with_token(member.welcome(), resumes)
        };
        assert_eq!(
            Worker::rejected(&server.url, &thief).await,
            ByeReason::SessionUnknown
        );
    }
    member.send_message(&shared::wire::ToServer::Leave).await;
    assert_ne!(outsider.assigned().await.leaf.jobs[0].job.to_string(), job);
}

#[tokio::test]
async fn verified_job_waits_for_its_group_and_keeps_its_result() {
    let server = TestServer::start().await;
    let client = &server.client;
    let lab = invite_to(client, "lab").await;
    let mut liar = Worker::offer(&server.url, &device(2, &client.invite().await)).await;
    let job = client
        .submit(
            "/api/jobs/run",
            &json!({"code": "return 1", "verifyOn": "lab"}),
        )
        .await;
    let assigned = liar.assigned().await;
    liar.finish(&assigned, |_| returned("666")).await;
    let state = client.job(&job).await;
    assert!(
        state["waiting"]
            .as_str()
            .unwrap()
            .contains("group 'lab' to check"),
        "{state}"
    );
    let request = client.get(&format!("/api/jobs/{job}/request")).await.json();
    assert_eq!(
        (&request["verifyOn"], &state["task"]["verifyOn"]),
        (&json!("lab"), &json!("lab"))
    );

    let mut verifier = Worker::offer(&server.url, &device(1, &lab)).await;
    let assigned = verifier.assigned().await;
    verifier.compute(&assigned).await;
    verifier.all_disposed(1).await;
    let state = client.job(&job).await;
    assert_eq!(state["result"]["returnValue"].to_string(), value(0));
    assert_eq!(state["checks"]["refutedWorkers"], json!(["device-2"]));
}

#[tokio::test]
async fn results_are_not_reused_across_the_boundary_of_a_group() {
    let server = TestServer::start().await;
    let client = &server.client;
    let mut member = Worker::offer(&server.url, &device(1, &invite_to(client, "lab").await)).await;
    let dataset = client
        .send("POST", "/api/datasets?format=ndjson", &[], b"1".to_vec())
        .await
        .json();
    let ranges = client
        .send("POST", "/api/files", &[], b"[[0,0,1]]".to_vec())
        .await
        .json();
    let (public, lab) = (json!({}), json!({"requires": {"group": "lab"}}));
    let adaptive = json!({"redundancy": "adaptive", "knownResults": [{"index": 0, "value": {"hits": 0, "samples": 1}}]});
    for (earlier, later, note) in [
        (&lab, &lab, "Reused 1 of 1"),
        (&public, &lab, "did not run on this job's group"),
        (&lab, &public, "the earlier job is private"),
        (
            &adaptive,
            &json!({"verifyOn": "lab"}),
            "not checked as this job requires",
        ),
    ] {
        let [earlier, mut later] = [earlier, later].map(|fields| {
            let mut body = fields.clone();
            (body["code"], body["items"]) = ("return 1".into(), dataset["dataset"].clone());
            body
        });
        let mut finish = async || {
            let assigned = member.assigned().await;
            member.compute(&assigned).await;
            member.all_disposed(1).await;
        };
        let job = client.submit("/api/jobs/run", &earlier).await;
        finish().await;
        later["reuse"] = json!({"job": job, "ranges": ranges["hash"]});
        let created = client.post("/api/jobs/run", &later).await.json();
        assert!(
            created["note"].as_str().unwrap().contains(note),
            "{created}"
        );
        if note != "Reused 1 of 1" {
            finish().await;
        }
    }
}
