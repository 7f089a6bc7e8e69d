//! Tests of the assignment that loads an active Python session on a worker that joins.

use serde_json::{Value, json};
use shared::envelope::Task;
use shared::ids::Digest32;
use shared::job::environment_id;
use shared::wire::{Rejected, RejectionReason, Stage, ToServer, ToWorker, WorkerStatus};

use crate::groups::{as_worker, credential, invite_to};
use crate::support::{Assigned, Offer, TestServer, Worker, held, returned};

const CODE: &str = "def run(): return 1";
const FILE: &[u8] = b"weights";

fn cold() -> WorkerStatus {
    WorkerStatus {
        memory_mb: 1000,
        ..WorkerStatus::default()
    }
}

fn warm(assigned: &Assigned) -> ToServer {
    let job = &assigned.leaf.jobs[0];
    ToServer::Status(Box::new(WorkerStatus {
        warm: vec![(environment_id(job.job, job.task.environment_digest()), 5000)],
        ..cold()
    }))
}

/// Joins as a tab does: credit follows the status.
async fn join(server: &TestServer, number: u8, invite: &str, status: WorkerStatus) -> Worker {
    let offer = Offer {
        secret: number,
        worker: format!("device-{number}"),
        slots: 1,
        credit: 0,
        ..Offer::invited(invite)
    };
    let mut worker = Worker::offer(&server.url, &offer).await;
    let status = ToServer::Status(Box::new(status));
    worker.send_message(&status).await;
    worker.send_message(&ToServer::Credit { limit: 1 }).await;
    worker
}

/// Submits a job of the session, with these further fields.
async fn submit(server: &TestServer, fields: &Value) -> String {
    let client = &server.client;
    let file = client.send("POST", "/api/files", &[], FILE.to_vec()).await;
    let files = json!({"model": file.json()["hash"]});
    let mut job = json!({"language": "python", "code": CODE, "session": "a", "files": files});
    for (name, value) in fields.as_object().unwrap() {
        job[name] = value.clone();
    }
    client.submit("/api/jobs/run", &job).await
}

/// Has a first worker finish a job of the session, and returns that worker, warm, and its assignment.
async fn start_session(server: &TestServer, invite: &str, fields: &Value) -> (Worker, Assigned) {
    let mut worker = join(server, 1, invite, cold()).await;
    submit(server, fields).await;
    let assigned = worker.assigned().await;
    worker.send_message(&warm(&assigned)).await;
    worker.finish(&assigned, |_| returned("1")).await;
    worker.all_disposed(1).await;
    (worker, assigned)
}

/// Asserts that the server sends nothing in response to the worker's earlier messages. It does so by having the server
/// revoke an unknown attempt, which follows all assignments and revocations before it.
async fn assert_left_alone(worker: &mut Worker, unknown: &Assigned) {
    let held = vec![held(unknown, Stage::Queued)];
    worker.send_message(&ToServer::Beat { held }).await;
    assert_eq!(worker.next().await, ToWorker::Revoke(vec![unknown.range()]));
}

async fn file_status(server: &TestServer, worker: &Worker, number: u8) -> u16 {
    let path = format!("/api/content/{}", Digest32::of(FILE));
    let token = credential(worker, number);
    as_worker(server, &token, "GET", &path, &[]).await.status
}

fn job_of(assigned: &Assigned) -> String {
    assigned.leaf.jobs[0].job.to_string()
}

#[tokio::test]
async fn worker_that_joins_between_jobs_loads_the_program() {
    let server = TestServer::start().await;
    let invite = server.client.invite().await;
    let (_first, done) = start_session(&server, &invite, &json!({})).await;
    let mut newcomer = join(&server, 2, &invite, cold()).await;
    let preparation = newcomer.assigned().await;
    let tasks = [&preparation, &done].map(|it| it.leaf.jobs[0].task);
    let [Task::Program(task), Task::Program(original)] = tasks else {
        panic!("programs");
    };
    assert_ne!(job_of(&preparation), job_of(&done));
    assert_eq!(
        (task.environment_digest, task.files, task.script.code),
        (
            original.environment_digest,
            original.files,
            original.script.code
        )
    );
    assert_eq!(task.script.args, Digest32::of(b""));
    let sent = preparation.contents.iter();
    let sent: Vec<_> = sent.map(|it| Digest32::of(it.as_bytes())).collect();
    assert!(tasks[0].content_hashes().all(|hash| sent.contains(&hash)));
    assert_eq!(file_status(&server, &newcomer, 2).await, 200);

    let held = vec![held(&preparation, Stage::Running)];
    newcomer.send_message(&ToServer::Beat { held }).await;
    assert_left_alone(&mut newcomer, &done).await;
    newcomer.finish(&preparation, |_| returned("null")).await;
    let forget = ToWorker::Revoke(vec![preparation.range()]);
    assert_eq!(newcomer.next().await, forget);
    assert_eq!(file_status(&server, &newcomer, 2).await, 404);
}

#[tokio::test]
async fn end_of_a_script_is_announced_once_and_ends_its_preparations() {
    let server = TestServer::start().await;
    let invite = server.client.invite().await;
    let (mut first, done) = start_session(&server, &invite, &json!({})).await;
    let report = async |ended: bool| {
        let body = json!({
            "session": "a", "client": "c", "name": "s.py", "functions": [], "closed": true, "ended": ended,
        });
        let headers = [("content-type", "application/json")];
        let body = body.to_string().into_bytes();
        let response = server.client.send("POST", "/api/sessions", &headers, body);
        assert_eq!(response.await.status, 200);
    };
    report(false).await;
    assert_left_alone(&mut first, &done).await;

    report(true).await;
    let script = done.leaf.jobs[0].job.script();
    assert_eq!(first.next().await, ToWorker::ScriptEnded(script));
    report(true).await;
    assert_left_alone(&mut first, &done).await;
    let mut newcomer = join(&server, 2, &invite, cold()).await;
    assert_left_alone(&mut newcomer, &done).await;
}

#[tokio::test]
async fn waiting_shards_go_to_warm_workers_until_the_newcomer_has_loaded() {
    let server = TestServer::start().await;
    let invite = server.client.invite().await;
    let (mut first, _) = start_session(&server, &invite, &json!({})).await;
    let mut jobs = Vec::new();
    for _ in 0..3 {
        jobs.push(submit(&server, &json!({})).await);
    }
    let running = first.assigned().await;
    let mut newcomer = join(&server, 2, &invite, cold()).await;
    let preparation = newcomer.assigned().await;
    assert!(!jobs.contains(&job_of(&preparation)));
    // The server answers this after it has read the credit.
    newcomer.renewed().await;
    first.finish(&running, |_| returned("1")).await;
    let second = job_of(&first.assigned().await);
    let workers = server.client.get("/api/workers").await.json();
    let workers = workers["workers"].as_array().unwrap().iter();
    let in_flight: Vec<_> = workers.map(|it| it["inFlightCount"].clone()).collect();
    assert_eq!(in_flight, [1, 0]);

    newcomer.send_message(&warm(&preparation)).await;
    let mut given = [job_of(&running), second, job_of(&newcomer.assigned().await)];
    given.sort();
    jobs.sort();
    assert_eq!(jobs, given);
}

#[tokio::test]
async fn rejected_or_ignored_preparation_does_not_withhold_work() {
    let server = TestServer::start().await;
    let invite = server.client.invite().await;
    let (mut first, _) = start_session(&server, &invite, &json!({})).await;
    submit(&server, &json!({})).await;
    first.assigned().await;
    for (number, rejects) in [(2, true), (3, false)] {
        let job = submit(&server, &json!({})).await;
        let mut newcomer = join(&server, number, &invite, cold()).await;
        let preparation = newcomer.assigned().await;
        let message = match rejects {
            true => ToServer::Rejected(vec![Rejected {
                range: Some(preparation.range()),
                reason: RejectionReason::ContentUnavailable,
            }]),
            false => ToServer::Beat { held: Vec::new() },
        };
        newcomer.send_message(&message).await;
        assert_eq!(job_of(&newcomer.assigned().await), job);
    }
}

#[tokio::test]
async fn lone_worker_gets_work_while_it_is_prepared() {
    let server = TestServer::start().await;
    let invite = server.client.invite().await;
    let (mut first, _) = start_session(&server, &invite, &json!({})).await;
    first.send_message(&ToServer::Leave).await;
    let mut newcomer = join(&server, 2, &invite, cold()).await;
    newcomer.assigned().await;
    let job = submit(&server, &json!({})).await;
    assert_eq!(job_of(&newcomer.assigned().await), job);
}

#[tokio::test]
async fn only_suitable_workers_of_the_group_are_prepared() {
    let server = TestServer::start().await;
    let client = &server.client;
    let (lab, office) = (
        invite_to(client, "lab").await,
        invite_to(client, "office").await,
    );
    let public = client.invite().await;
    let fields = json!({"requires": {"group": "lab", "memoryMb": 500}});
    let (_first, done) = start_session(&server, &lab, &fields).await;
    let small = WorkerStatus {
        memory_mb: 499,
        ..cold()
    };
    let metered = WorkerStatus {
        data_left: Some(FILE.len() as u64),
        ..cold()
    };
    let unsuitable = [
        (&public, cold()),
        (&office, cold()),
        (&lab, small),
        (&lab, metered),
    ];
    for (number, (invite, status)) in (2..).zip(unsuitable) {
        let mut worker = join(&server, number, invite, status).await;
        assert_left_alone(&mut worker, &done).await;
        assert_eq!(file_status(&server, &worker, number).await, 404);
    }
    let mut member = join(&server, 9, &lab, cold()).await;
    assert!(member.assigned().await.contents.contains(&CODE.to_owned()));
}

#[tokio::test]
async fn waiting_job_of_another_session_precedes_a_preparation() {
    let server = TestServer::start().await;
    let invite = server.client.invite().await;
    let (mut first, _) = start_session(&server, &invite, &json!({})).await;
    submit(&server, &json!({})).await;
    first.assigned().await;
    let other = submit(&server, &json!({"session": "b"})).await;
    let mut newcomer = join(&server, 2, &invite, cold()).await;
    assert_eq!(job_of(&newcomer.assigned().await), other);
}

#[tokio::test]
async fn jobs_without_a_python_session_prepare_nobody() {
    let javascript = json!({"language": "javascript", "code": "return 1"});
    for fields in [json!({"session": null}), javascript] {
        let server = TestServer::start().await;
        let invite = server.client.invite().await;
        let (_first, done) = start_session(&server, &invite, &fields).await;
        let mut newcomer = join(&server, 2, &invite, cold()).await;
        assert_left_alone(&mut newcomer, &done).await;
    }
}
