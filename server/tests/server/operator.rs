//! Tests of admin actions on invites and workers: immediately, on reconnect, and after `kill -9`.

use rusqlite::Connection;
use serde_json::{Value, json};
use shared::wire::{AttemptRange, ByeReason, Credential, Disposition, Stage, ToServer, ToWorker};
use tempfile::TempDir;

use crate::support::{Client, Offer, Process, Response, TestServer, Worker, held};

/// The setting that keeps older invites valid after a newer one is created.
const EVERY_INVITE: (&str, &str) = ("WORKER_INVITE_REQUIRE_LATEST", "false");

fn unauthorized(why: &str) -> ByeReason {
    ByeReason::Unauthorized(why.into())
}

fn ended() -> ByeReason {
    unauthorized("ended_session")
}

/// Builds the hello of a device with its own worker id and secret.
fn device(number: u8, invite: &str) -> Offer {
    Offer {
        worker: format!("device-{number}"),
        secret: number,
        ..Offer::invited(invite)
    }
}

/// Builds the hello of a device that returns with the session token of `worker`.
fn back(number: u8, worker: &Worker, resume: bool) -> Offer {
    Offer {
        credential: Credential::Session {
            token: worker.welcome().token.clone(),
            resume,
        },
        ..device(number, "")
    }
}

async fn invite(client: &Client, request: &Value) -> String {
    let made = client.post("/api/invites/worker", request).await;
    assert_eq!(made.status, 201, "{}", made.text);
    made.json()["inviteToken"].as_str().unwrap().to_owned()
}

async fn listed(client: &Client) -> Vec<Value> {
    let list = client.get("/api/invites").await.json();
    list["invites"].as_array().unwrap().clone()
}

async fn newest_jti(client: &Client) -> String {
    listed(client).await[0]["jti"].as_str().unwrap().to_owned()
}

async fn admin_action(client: &Client, number: u8, admin_action: &str) -> Response {
    let path = format!("/api/workers/device-{number}/{admin_action}");
    client.post(&path, &json!({})).await
}

async fn applied_action(client: &Client, number: u8, what: &str) -> String {
    let response = admin_action(client, number, what).await;
    assert_eq!(response.status, 200, "{}", response.text);
    let response = response.json();
    assert_eq!(response["ok"], true);
    assert_eq!(response["workerId"], format!("device-{number}"));
    response["state"].as_str().unwrap().to_owned()
}

fn sharded(shards: u64) -> Value {
    json!({
        "code": "return 1", "executionModel": "sharded", "allowDowngrade": false,
        "shardConfig": {"totalUnits": shards, "unitsPerShard": 1},
        "reducer": {"type": "sum", "fields": ["hits", "samples"]},
    })
}

async fn connected(client: &Client) -> u64 {
    let list = client.get("/api/workers").await.json();
    list["count"].as_u64().unwrap()
}

fn database(directory: &TempDir) -> Connection {
    Connection::open(directory.path().join("cluster.db")).unwrap()
}

/// Returns the stored worker ids.
fn names(server: &TestServer) -> Vec<String> {
    let database = database(&server.directory);
    let mut statement = database
        .prepare("SELECT id FROM workers ORDER BY id")
        .unwrap();
    let names = statement.query_map((), |row| row.get(0)).unwrap();
    names.map(Result::unwrap).collect()
}

/// Waits for the server's `Bye`, asserts that it suggests no reconnect, and returns its reason.
async fn bye_reason(worker: &mut Worker) -> ByeReason {
    loop {
        if let ToWorker::Bye {
            reason,
            retry_after_ms,
        } = worker.next().await
        {
            assert_eq!(retry_after_ms, None);
            return reason;
        }
    }
}

/// Counts the attempts in `ranges`.
fn count(ranges: &[AttemptRange]) -> u32 {
    ranges.iter().map(|range| range.count).sum()
}

/// Asks `/api/worker/entry`, as the worker page does, and returns why the device would be rejected.
async fn entry(client: &Client, number: u8, invite: &str) -> Value {
    let bearer = format!("Bearer {invite}");
    let path = format!("/api/worker/entry?worker=device-{number}");
    let headers = [("authorization", bearer.as_str())];
    let response = client.without_key().get_with(&path, &headers).await;
    response.json()["refusal"].clone()
}

#[tokio::test]
async fn invite_use_limit_counts_each_worker_once() {
    let directory = tempfile::tempdir().unwrap();
    let server = Process::start(directory.path(), &[]);
    let request = json!({"maxUses": 2});
    let made = server
        .client
        .post("/api/invites/worker", &request)
        .await
        .json();
    assert_eq!(made["maxUses"], 2);
    let token = made["inviteToken"].as_str().unwrap();
    for number in [1, 2, 1] {
        let worker = Worker::offer(&server.url, &device(number, token)).await;
        assert_eq!(worker.welcome().worker.as_str(), format!("device-{number}"));
        worker.vanish().await;
    }
    let third = Worker::rejected(&server.url, &device(3, token)).await;
    assert_eq!(third, unauthorized("used_up_token"));
    for (number, rejection) in [(2, json!(null)), (3, json!("used_up_token"))] {
        let message = entry(&server.client, number, token).await;
        assert_eq!(
            message, rejection,
            "device-{number} learns the decision before it joins"
        );
    }
    assert_eq!(listed(&server.client).await[0]["uses"], 2);
    server.kill();
    let server = Process::start(directory.path(), &[]);
    let third = Worker::rejected(&server.url, &device(3, token)).await;
    assert_eq!(third, unauthorized("used_up_token"));
    Worker::offer(&server.url, &device(2, token)).await;
}

#[tokio::test]
async fn second_tab_uses_the_invite_but_reload_does_not() {
    let server = TestServer::start().await;
    let token = invite(&server.client, &json!({"maxUses": 3})).await;
    let first = Worker::offer(&server.url, &device(1, &token)).await;
    let reload = back(1, &first, false);
    let by_invite = Worker::offer(&server.url, &device(1, &token)).await;
    let by_token = Worker::offer(&server.url, &reload).await;
    let names = [&first, &by_invite, &by_token].map(|it| &it.welcome().worker);
    assert!(names[0] != names[1] && names[0] != names[2] && names[1] != names[2]);
    assert_eq!(connected(&server.client).await, 3);
    let fourth = Worker::rejected(&server.url, &device(1, &token)).await;
    assert_eq!(fourth, unauthorized("used_up_token"));
    first.vanish().await;
    Worker::offer(&server.url, &reload).await;
    assert_eq!(listed(&server.client).await[0]["uses"], 3);
}

#[tokio::test]
async fn session_token_cannot_bypass_invite_use_limit() {
    let server = TestServer::start().await;
    let token = invite(&server.client, &json!({"maxUses": 1})).await;
    let mut worker = Worker::offer(&server.url, &device(1, &token)).await;
    let (reload, resume) = (back(1, &worker, false), back(1, &worker, true));
    let mut sessions = vec![worker.session()];
    for offer in [&reload, &reload, &resume, &reload, &resume] {
        let another = Worker::offer(&server.url, offer).await;
        assert_eq!(another.welcome().worker.as_str(), "device-1");
        assert!(!sessions.contains(&another.session()));
        sessions.push(another.session());
        assert_eq!(bye_reason(&mut worker).await, ByeReason::Replaced);
        assert_eq!(connected(&server.client).await, 1);
        worker = another;
    }
    let foreign = Offer {
        secret: 9,
        ..reload
    };
    let rejected = Worker::rejected(&server.url, &foreign).await;
    assert_eq!(rejected, ByeReason::ForeignWorkerId);
    assert_eq!(connected(&server.client).await, 1);
    assert_eq!(listed(&server.client).await[0]["uses"], 1);
}

#[tokio::test]
async fn rejected_hello_reserves_no_worker_id() {
    let server = TestServer::start().await;
    let token = invite(&server.client, &json!({"maxUses": 1})).await;
    let _worker = Worker::offer(&server.url, &device(1, &token)).await;
    // Two new worker ids, and then one that belongs to another secret.
    for number in [2, 3, 1, 1] {
        let offer = Offer {
            secret: number + 1,
            ..device(number, &token)
        };
        let rejected = Worker::rejected(&server.url, &offer).await;
        assert_eq!(rejected, unauthorized("used_up_token"));
    }
    let rejected = Worker::rejected(&server.url, &device(1, &token)).await;
    assert_eq!(rejected, unauthorized("used_up_token"));
    assert_eq!(names(&server), ["device-1"]);
}

#[tokio::test]
async fn limited_invite_missing_from_database_counts_as_used_up() {
    let server = TestServer::start().await;
    let token = invite(&server.client, &json!({"maxUses": 2})).await;
    assert_eq!(entry(&server.client, 1, &token).await, json!(null));
    let lost = "DELETE FROM invites";
    database(&server.directory).execute_batch(lost).unwrap();
    assert_eq!(entry(&server.client, 1, &token).await, "used_up_token");
    let rejected = Worker::rejected(&server.url, &device(1, &token)).await;
    assert_eq!(rejected, unauthorized("used_up_token"));
}

#[tokio::test]
async fn connected_worker_survives_id_eviction_and_can_be_banned() {
    let server = TestServer::start().await;
    let token = server.client.invite().await;
    drop(Worker::offer(&server.url, &device(1, &token)).await);
    let directory = server.stop().await;
    // Fill the table with workers that were all seen more recently than this one.
    let many = "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 100000) \
                INSERT INTO workers (id, secret_digest, first_seen_ms, last_seen_ms) \
                SELECT printf('other-%06d', i), randomblob(32), i, 9000000000000 FROM n";
    database(&directory).execute_batch(many).unwrap();
    let server = TestServer::on(directory, &[]).await;
    let token = server.client.invite().await;
    let mut worker = Worker::offer(&server.url, &device(1, &token)).await;
    let long_ago = "UPDATE workers SET last_seen_ms = 0 WHERE id = 'device-1'";
    database(&server.directory).execute_batch(long_ago).unwrap();
    for number in [2, 3] {
        Worker::offer(&server.url, &device(number, &token)).await;
    }
    let stranger = Offer {
        secret: 9,
        ..device(1, &token)
    };
    let stranger = Worker::offer(&server.url, &stranger).await;
    assert_ne!(stranger.welcome().worker, worker.welcome().worker);
    assert_eq!(applied_action(&server.client, 1, "ban").await, "banned");
    assert_eq!(bye_reason(&mut worker).await, ByeReason::Banned);
}

#[tokio::test]
async fn invites_are_listed_newest_first_and_without_their_tokens() {
    let server = TestServer::start().await;
    let first = json!({"workerLabel": "class", "ttlSec": 60, "maxUses": 3});
    let token = invite(&server.client, &first).await;
    Worker::offer(&server.url, &device(1, &token)).await;
    let second = server.client.post("/api/invites/worker", &json!({})).await;
    let second = second.json();
    assert_eq!(second.get("maxUses"), None, "the field is omitted if unset");
    let response = server.client.get("/api/invites").await;
    assert!(!response.text.contains("v1."), "{}", response.text);
    let [newest, oldest] = listed(&server.client).await.try_into().unwrap();
    for (row, name, value) in [
        (&newest, "latest", json!(true)),
        (&newest, "label", json!(null)),
        (&newest, "maxUses", json!(null)),
        (&newest, "uses", json!(0)),
        (&newest, "shortCode", second["shortCode"].clone()),
        (&newest, "phraseSlug", second["phraseSlug"].clone()),
        (&newest, "expiresAt", second["expiresAt"].clone()),
        (&oldest, "latest", json!(false)),
        (&oldest, "label", json!("class")),
        (&oldest, "maxUses", json!(3)),
        (&oldest, "uses", json!(1)),
        (&oldest, "revoked", json!(false)),
    ] {
        assert_eq!(row[name], value, "{name}");
    }
}

#[tokio::test]
async fn concurrent_only_if_none_requests_create_one_invite() {
    let server = TestServer::start().await;
    let request = json!({"onlyIfNone": true});
    let made = || server.client.post("/api/invites/worker", &request);
    let (one, other, third) = tokio::join!(made(), made(), made());
    let mut statuses = [one, other, third].map(|response| response.status);
    statuses.sort_unstable();
    assert_eq!(statuses, [201, 204, 204]);
    let [first] = listed(&server.client).await.try_into().unwrap();
    let withdrawn = format!("/api/invites/{}", first["jti"].as_str().unwrap());
    assert_eq!(server.client.delete(&withdrawn).await.status, 200);
    assert_eq!(made().await.status, 201);
}

#[tokio::test]
async fn invite_list_shows_each_invites_state() {
    for (newest_only, of_the_older) in [("true", "replaced"), ("false", "open")] {
        let server = TestServer::with(&[("WORKER_INVITE_REQUIRE_LATEST", newest_only)]).await;
        let client = &server.client;
        invite(client, &json!({"maxUses": 1})).await;
        invite(client, &json!({})).await;
        invite(client, &json!({})).await;
        let expired = "UPDATE invites SET expires_sec = 5 WHERE serial = \
                       (SELECT serial FROM invites ORDER BY serial LIMIT 1 OFFSET 1)";
        database(&server.directory).execute_batch(expired).unwrap();
        let token = invite(client, &json!({"maxUses": 1})).await;
        let states = async || -> Vec<_> {
            let rows = listed(client).await;
            rows.iter().map(|row| row["state"].clone()).collect()
        };
        let older = [of_the_older, "expired", of_the_older];
        assert_eq!(states().await, [&["open"][..], &older].concat());
        Worker::offer(&server.url, &device(1, &token)).await;
        assert_eq!(states().await[0], "used up");
        let path = format!("/api/invites/{}", newest_jti(client).await);
        assert_eq!(client.delete(&path).await.status, 200);
        assert_eq!(states().await[0], "revoked");
    }
}

#[tokio::test]
async fn invalid_max_uses_gets_400() {
    let server = TestServer::start().await;
    for wrong in [json!(0), json!(10_001), json!(1.5), json!("2"), json!(true)] {
        let response = server
            .client
            .post("/api/invites/worker", &json!({"maxUses": wrong}))
            .await;
        let text = "maxUses must be an integer from 1 to 10000.";
        assert_eq!(response.error(400), text);
    }
}

#[tokio::test]
async fn revoking_an_invite_disconnects_and_blocks_its_workers() {
    let directory = tempfile::tempdir().unwrap();
    let server = Process::start(directory.path(), &[EVERY_INVITE]);
    let leaked = invite(&server.client, &json!({})).await;
    let jti = newest_jti(&server.client).await;
    let mut guests = Vec::new();
    for number in [1, 2] {
        guests.push(Worker::offer(&server.url, &device(number, &leaked)).await);
    }
    let returns = [true, false].map(|resume| back(2, &guests[1], resume));
    let good = invite(&server.client, &json!({})).await;
    let mut other = Worker::offer(&server.url, &device(3, &good)).await;

    let path = format!("/api/invites/{jti}");
    let response = server.client.delete(&path).await;
    let expected = json!({"ok": true, "jti": jti, "disconnected": 2});
    assert_eq!(response.json(), expected);
    for guest in &mut guests {
        assert_eq!(bye_reason(guest).await, unauthorized("revoked_token"));
    }
    let again = server.client.delete(&path).await.json();
    assert_eq!(again["disconnected"], 0, "it can be said twice");
    let rejected = Worker::rejected(&server.url, &device(4, &leaked)).await;
    assert_eq!(rejected, unauthorized("revoked_token"));
    for offer in &returns {
        let rejected = Worker::rejected(&server.url, offer).await;
        assert_eq!(rejected, ByeReason::SessionUnknown);
    }
    let metrics = format!("/api/worker/metrics?invite={leaked}");
    let response = server.client.without_key().get(&metrics).await;
    let text = "Unauthorized worker invite: revoked_token";
    assert_eq!(response.error(401), text);
    server
        .client
        .submit("/api/jobs", &json!({"a": 1, "b": 2}))
        .await;
    other.assigned().await;

    server.kill();
    let server = Process::start(directory.path(), &[EVERY_INVITE]);
    let rejected = Worker::rejected(&server.url, &device(4, &leaked)).await;
    assert_eq!(rejected, unauthorized("revoked_token"));
    for offer in &returns {
        let rejected = Worker::rejected(&server.url, offer).await;
        assert_eq!(rejected, ByeReason::SessionUnknown);
    }
    assert_eq!(listed(&server.client).await[1]["revoked"], true);
    Worker::offer(&server.url, &back(3, &other, true)).await;
}

#[tokio::test]
async fn admin_actions_on_unknown_targets_get_404() {
    let server = TestServer::start().await;
    let response = server.client.delete("/api/invites/5f0c").await;
    assert_eq!(response.error(404), "Invite not found.");
    for what in ["drain", "disconnect", "ban", "unban"] {
        let response = admin_action(&server.client, 9, what).await;
        assert_eq!(response.error(404), "Worker not found.");
        let response = server
            .client
            .post(&format!("/api/workers/no%20name/{what}"), &json!({}))
            .await;
        assert_eq!(response.error(404), "Worker not found.");
    }
}

#[tokio::test]
async fn disconnected_worker_releases_shards_and_may_rejoin() {
    let directory = tempfile::tempdir().unwrap();
    let server = Process::start(directory.path(), &[]);
    let token = server.client.invite().await;
    let mut worker = Worker::offer(&server.url, &device(1, &token)).await;
    server
        .client
        .submit("/api/jobs", &json!({"a": 1, "b": 2}))
        .await;
    let lost = worker.assigned().await;
    let mut other = Worker::offer(&server.url, &device(2, &token)).await;

    let state = applied_action(&server.client, 1, "disconnect").await;
    assert_eq!(state, "disconnected");
    assert_eq!(bye_reason(&mut worker).await, ended());
    let again = other.assigned().await;
    assert_eq!(again.leaf.jobs[0].job, lost.leaf.jobs[0].job);
    let returns = [true, false].map(|resume| back(1, &worker, resume));
    for offer in &returns {
        let rejected = Worker::rejected(&server.url, offer).await;
        assert_eq!(rejected, ByeReason::SessionUnknown);
    }
    for (number, worker, rejection) in [
        (1, &worker, json!("unknown_session")),
        (2, &other, json!(null)),
        (1, &other, json!("unknown_session")),
    ] {
        let message = entry(&server.client, number, &worker.welcome().token).await;
        assert_eq!(
            message, rejection,
            "device-{number} learns the decision before it joins"
        );
    }
    let fresh = Worker::offer(&server.url, &device(1, &token)).await;
    assert_eq!(fresh.welcome().worker, worker.welcome().worker);
    assert_ne!(fresh.session(), worker.session());

    server.kill();
    let server = Process::start(directory.path(), &[]);
    for offer in &returns {
        let rejected = Worker::rejected(&server.url, offer).await;
        assert_eq!(rejected, ByeReason::SessionUnknown);
    }
    Worker::offer(&server.url, &back(1, &fresh, true)).await;
}

#[tokio::test]
async fn drain_and_disconnect_revoke_the_tokens_of_earlier_visits() {
    let directory = tempfile::tempdir().unwrap();
    let server = Process::start(directory.path(), &[]);
    let token = server.client.invite().await;
    let (mut revoked, mut valid) = (Vec::new(), Vec::new());
    for (number, action) in [(1, "disconnect"), (2, "drain")] {
        let first = Worker::offer(&server.url, &device(number, &token)).await;
        let (earlier, earlier_token) = (back(number, &first, false), first.welcome().token.clone());
        first.vanish().await;
        let mut second = Worker::offer(&server.url, &earlier).await;
        assert_eq!(second.welcome().worker.as_str(), earlier.worker);
        applied_action(&server.client, number, action).await;
        assert_eq!(bye_reason(&mut second).await, ended());
        let rejected = Worker::rejected(&server.url, &earlier).await;
        assert_eq!(rejected, ByeReason::SessionUnknown, "{action}");
        let holder = Client::new(&server.url, &earlier_token);
        assert_eq!(holder.get("/api/worker/metrics").await.status, 401);

        // The worker joins again with an invite. That must not make its revoked session token valid again.
        let invited = Worker::offer(&server.url, &device(number, &token)).await;
        valid.push(back(number, &invited, false));
        revoked.push(earlier);
    }

    server.kill();
    let server = Process::start(directory.path(), &[]);
    for (revoked, valid) in revoked.iter().zip(&valid) {
        let rejected = Worker::rejected(&server.url, revoked).await;
        assert_eq!(rejected, ByeReason::SessionUnknown);
        Worker::offer(&server.url, valid).await;
    }
}

#[tokio::test]
async fn session_ended_while_offline_cannot_resume() {
    let server = TestServer::start().await;
    let token = server.client.invite().await;
    let worker = Worker::offer(&server.url, &device(1, &token)).await;
    let resumed = back(1, &worker, true);
    worker.vanish().await;
    applied_action(&server.client, 1, "disconnect").await;
    let rejected = Worker::rejected(&server.url, &resumed).await;
    assert_eq!(rejected, ByeReason::SessionUnknown);
}

#[tokio::test]
async fn departed_worker_can_be_banned_but_not_drained() {
    let server = TestServer::start().await;
    let token = server.client.invite().await;
    let mut worker = Worker::offer(&server.url, &device(1, &token)).await;
    applied_action(&server.client, 1, "disconnect").await;
    assert_eq!(bye_reason(&mut worker).await, ended());
    for what in ["drain", "disconnect"] {
        let response = admin_action(&server.client, 1, what).await.error(404);
        assert!(
            response.ends_with("Ban it to keep it from joining."),
            "{response}"
        );
    }
    assert_eq!(applied_action(&server.client, 1, "ban").await, "banned");
}

#[tokio::test]
async fn token_of_ended_session_gets_401() {
    let server = TestServer::start().await;
    let token = server.client.invite().await;
    let worker = Worker::offer(&server.url, &device(1, &token)).await;
    let metrics = async || {
        let key = &worker.welcome().token;
        let client = Client::new(&server.url, key);
        client.get("/api/worker/metrics").await.status
    };
    assert_eq!(metrics().await, 200);
    applied_action(&server.client, 1, "disconnect").await;
    assert_eq!(metrics().await, 401);
}

#[tokio::test]
async fn ban_covers_all_tabs_and_survives_restart() {
    let directory = tempfile::tempdir().unwrap();
    let server = Process::start(directory.path(), &[]);
    let token = server.client.invite().await;
    let mut worker = Worker::offer(&server.url, &device(1, &token)).await;
    let mut tab = Worker::offer(&server.url, &device(1, &token)).await;
    let mut other = Worker::offer(&server.url, &device(2, &token)).await;

    assert_eq!(applied_action(&server.client, 1, "ban").await, "banned");
    assert_eq!(bye_reason(&mut worker).await, ByeReason::Banned);
    assert_eq!(bye_reason(&mut tab).await, ByeReason::Banned);
    server
        .client
        .submit("/api/jobs", &json!({"a": 1, "b": 2}))
        .await;
    other.assigned().await;
    let tries = [
        back(1, &worker, true),
        back(1, &worker, false),
        device(1, &token),
        Offer {
            worker: "another-name".into(),
            ..device(1, &token)
        },
    ];
    for offer in &tries {
        let rejected = Worker::rejected(&server.url, offer).await;
        assert_eq!(rejected, ByeReason::Banned);
    }

    server.kill();
    let server = Process::start(directory.path(), &[]);
    for offer in &tries {
        let rejected = Worker::rejected(&server.url, offer).await;
        assert_eq!(rejected, ByeReason::Banned);
    }
    assert_eq!(applied_action(&server.client, 1, "unban").await, "allowed");
    Worker::offer(&server.url, &device(1, &token)).await;
    assert_eq!(applied_action(&server.client, 1, "unban").await, "allowed");
}

#[tokio::test]
async fn draining_worker_finishes_running_shards_and_releases_queued_ones() {
    let server = TestServer::start().await;
    let token = server.client.invite().await;
    let id = server.client.submit("/api/jobs/run-js", &sharded(16)).await;
    let mut worker = Worker::offer(&server.url, &device(1, &token)).await;
    let assigned = worker.assigned().await;
    let slots = device(1, "").slots;
    assert!(assigned.attempts() > slots.into(), "more than it runs");

    assert_eq!(applied_action(&server.client, 1, "drain").await, "draining");
    let queued = assigned.attempts() - u32::from(slots);
    let mut revoked = 0;
    while revoked < queued {
        if let ToWorker::Revoke(ranges) = worker.next().await {
            revoked += count(&ranges);
        }
    }
    assert_eq!(revoked, queued);
    worker.send_message(&ToServer::Credit { limit: 4096 }).await;
    let mut other = Worker::offer(&server.url, &device(2, &token)).await;
    other.assigned().await;

    let shards = assigned.leaf.jobs[0].shards[..slots.into()].to_vec();
    worker.compute_first(&assigned, slots.into()).await;
    let disposed = worker.all_disposed(slots.into()).await;
    assert_eq!(disposed.get(&Disposition::Durable), Some(&slots.into()));
    assert_eq!(bye_reason(&mut worker).await, ended());
    let completed = server.client.job(&id).await["task"]["shards"]["completed"].clone();
    assert_eq!(completed, shards.len());
    let rejected = Worker::rejected(&server.url, &back(1, &worker, true)).await;
    assert_eq!(rejected, ByeReason::SessionUnknown);
    Worker::offer(&server.url, &device(1, &token)).await;
}

#[tokio::test]
async fn worker_drain_survives_server_kill() {
    let directory = tempfile::tempdir().unwrap();
    let server = Process::start(directory.path(), &[]);
    let token = server.client.invite().await;
    let id = server.client.submit("/api/jobs/run-js", &sharded(16)).await;
    let mut worker = Worker::offer(&server.url, &device(1, &token)).await;
    let assigned = worker.assigned().await;
    applied_action(&server.client, 1, "drain").await;

    server.kill();
    let server = Process::start(directory.path(), &[("RECLAIM_SEC", "0")]);
    let mut running = held(&assigned, Stage::Running);
    running.range.count = 1;
    let resumed = Offer {
        held: vec![running],
        ..back(1, &worker, true)
    };
    let mut worker = Worker::offer(&server.url, &resumed).await;
    let tickets = vec![assigned.ticket.clone()];
    worker.send_message(&ToServer::Tickets(tickets)).await;
    worker.compute_first(&assigned, 1).await;
    assert_eq!(worker.disposed().await[0].disposition, Disposition::Durable);
    assert_eq!(bye_reason(&mut worker).await, ended());
    let completed = server.client.job(&id).await["task"]["shards"]["completed"].clone();
    assert_eq!(completed, 1, "nothing else was handed out to it");

    server.kill();
    let server = Process::start(directory.path(), &[]);
    let rejected = Worker::rejected(&server.url, &back(1, &worker, true)).await;
    assert_eq!(rejected, ByeReason::SessionUnknown);
}

#[tokio::test]
async fn draining_worker_may_resume_but_not_reload() {
    let server = TestServer::start().await;
    let token = server.client.invite().await;
    server.client.submit("/api/jobs/run-js", &sharded(4)).await;
    let mut worker = Worker::offer(&server.url, &device(1, &token)).await;
    let assigned = worker.assigned().await;
    let (resumed, reloaded) = (back(1, &worker, true), back(1, &worker, false));
    worker.vanish().await;
    applied_action(&server.client, 1, "drain").await;
    let rejected = Worker::rejected(&server.url, &reloaded).await;
    assert_eq!(rejected, ByeReason::SessionUnknown);
    let resumed = Offer {
        held: vec![held(&assigned, Stage::Running)],
        ..resumed
    };
    let mut worker = Worker::offer(&server.url, &resumed).await;
    worker.compute(&assigned).await;
    worker.all_disposed(assigned.attempts()).await;
    assert_eq!(bye_reason(&mut worker).await, ended());
}

#[tokio::test]
async fn draining_an_idle_worker_disconnects_it_immediately() {
    let server = TestServer::start().await;
    let token = server.client.invite().await;
    let mut worker = Worker::offer(&server.url, &device(1, &token)).await;
    applied_action(&server.client, 1, "drain").await;
    assert_eq!(bye_reason(&mut worker).await, ended());
    assert_eq!(server.client.get("/api/workers").await.json()["count"], 0);
}

#[tokio::test]
async fn invite_missing_from_database_can_still_be_revoked() {
    let server = TestServer::start().await;
    let token = server.client.invite().await;
    let jti = newest_jti(&server.client).await;
    let mut worker = Worker::offer(&server.url, &device(1, &token)).await;
    let database = rusqlite::Connection::open(server.directory.path().join("cluster.db")).unwrap();
    database.execute("DELETE FROM invites", ()).unwrap();
    let path = format!("/api/invites/{jti}");
    let response = server.client.delete(&path).await.json();
    assert_eq!(response, json!({"ok": true, "jti": jti, "disconnected": 1}));
    assert_eq!(bye_reason(&mut worker).await, unauthorized("revoked_token"));
    let rejected = Worker::rejected(&server.url, &device(2, &token)).await;
    assert_eq!(rejected, unauthorized("revoked_token"));
}

#[tokio::test]
async fn worker_list_flags_draining_workers() {
    let server = TestServer::start().await;
    let token = server.client.invite().await;
    let mut worker = Worker::offer(&server.url, &device(1, &token)).await;
    let row = async || server.client.get("/api/workers").await.json()["workers"][0].clone();
    assert_eq!(row().await.get("draining"), None);
    let sum = json!({"code": "return 1"});
    server.client.submit("/api/jobs/run-js", &sum).await;
    let _held = worker.assigned().await;
    applied_action(&server.client, 1, "drain").await;
    assert_eq!(row().await["draining"], true);
}

#[tokio::test]
async fn worker_ids_in_paths_are_case_sensitive() {
    let server = TestServer::start().await;
    let token = server.client.invite().await;
    let offer = Offer {
        worker: "Device.A_1".into(),
        ..device(1, &token)
    };
    let mut worker = Worker::offer(&server.url, &offer).await;
    let path = "/API/Workers/Device.A_1/Disconnect/";
    let response = server.client.post(path, &json!({})).await.json();
    assert_eq!(response["workerId"], "Device.A_1");
    assert_eq!(bye_reason(&mut worker).await, ended());
    let other = server
        .client
        .post("/api/workers/device.a_1/ban", &json!({}))
        .await;
    assert_eq!(other.error(404), "Worker not found.");
}

#[tokio::test]
async fn admin_actions_require_an_api_key() {
    let server = TestServer::start().await;
    let token = server.client.invite().await;
    let _worker = Worker::offer(&server.url, &device(1, &token)).await;
    let stranger = Client::new(&server.url, "wrong");
    assert_eq!(stranger.get("/api/invites").await.status, 401);
    assert_eq!(stranger.delete("/api/invites/5f0c").await.status, 401);
    for what in ["drain", "disconnect", "ban", "unban"] {
        assert_eq!(admin_action(&stranger, 1, what).await.status, 401);
    }
    assert_eq!(server.client.get("/api/workers").await.json()["count"], 1);
}
