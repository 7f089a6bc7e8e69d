//! Tests of a server that is suspended without noticing, as on a sleeping machine: by its clock, all workers have timed
//! out.

use rustix::process::Signal;
use serde_json::{Value, json};
use shared::wire::{Disposition, Stage, ToServer, ToWorker};

use crate::support::server::KEY;
use crate::support::{Assigned, Client, FakeClock, Offer, Process, Worker, held};

/// The length of the stall in seconds: longer than a lease, and so than any grace period.
const STALL: &str = "+100";
const SLOTS: u16 = 2;

fn device(number: u8, invite: &str) -> Offer {
    Offer {
        worker: format!("device-{number}"),
        secret: number,
        slots: SLOTS,
        credit: SLOTS.into(),
        ..Offer::invited(invite)
    }
}

fn sharded(shards: u16) -> Value {
    json!({
        "code": "return 1", "executionModel": "sharded", "allowDowngrade": false,
        "shardConfig": {"totalUnits": shards, "unitsPerShard": 1},
        "reducer": {"type": "sum", "fields": ["hits", "samples"]},
    })
}

/// Computes an assignment, and asserts that all results become durable and no attempt is revoked.
async fn bring(worker: &mut Worker, assigned: &Assigned) {
    worker.compute(assigned).await;
    let mut stored = 0;
    while stored < assigned.attempts() {
        match worker.next().await {
            ToWorker::Disposed(disposed) => {
                for disposed in disposed {
                    assert_eq!(disposed.disposition, Disposition::Durable);
                    stored += disposed.range.count;
                }
            }
            ToWorker::Revoke(ranges) => panic!("{ranges:?} are taken away"),
            ToWorker::Welcome(_)
            | ToWorker::Time(_)
            | ToWorker::Assign(_)
            | ToWorker::Key(_)
            | ToWorker::Briefing(_)
            | ToWorker::Pause(_)
            | ToWorker::ScriptEnded(_)
            | ToWorker::Echo(_)
            | ToWorker::Draining
            | ToWorker::Renewed(_)
            | ToWorker::Bye { .. } => {}
        }
    }
}

#[tokio::test]
async fn suspended_server_does_not_expire_worker_leases() {
    let directory = tempfile::tempdir().unwrap();
    let clock = FakeClock::new(directory.path());
    let mut values = clock.environment().to_vec();
    // The scripted workers respond to pings only while the test reads their sockets.
    values.push(("WS_HEARTBEAT_INTERVAL_MS", "86400000"));
    let server = Process::start(directory.path(), &values);
    let invite = server.client.invite().await;
    let body = sharded(2 * SLOTS);
    let job = server.client.submit("/api/jobs/run-js", &body).await;
    let mut worker = Worker::offer(&server.url, &device(1, &invite)).await;
    let running = worker.assigned().await;
    let mut away = Worker::offer(&server.url, &device(2, &invite)).await;
    let held_away = away.assigned().await;
    let mut idle = Worker::offer(&server.url, &device(3, &invite)).await;
    let list = vec![held(&running, Stage::Running)];
    worker.send_message(&ToServer::Beat { held: list }).await;
    let welcome = away.vanish().await;
    while server.client.get("/api/workers").await.json()["count"] != 2 {}

    server.signal(Signal::STOP);
    clock.set(STALL);
    server.signal(Signal::CONT);

    // A new job makes the scheduler run. The idle worker would also receive any shards that were taken from the others.
    let client = Client::new(&server.url, KEY);
    let sum = client.submit("/api/jobs", &json!({"a": 1, "b": 1})).await;
    let given = idle.assigned().await.leaf.jobs;
    let given: Vec<_> = given.iter().map(|job| job.job.to_string()).collect();
    assert_eq!(given, [sum]);
    let resumed = Offer {
        held: vec![held(&held_away, Stage::Running)],
        secret: 2,
        ..Offer::with_token(&welcome, true)
    };
    let mut back = Worker::offer(&server.url, &resumed).await;
    assert_eq!(back.session(), welcome.session);
    assert_eq!(back.welcome().unknown, [], "it is still waited for");
    bring(&mut worker, &running).await;
    bring(&mut back, &held_away).await;
    let state = client.job(&job).await;
    assert_eq!(state["status"], "done", "{state}");
}
