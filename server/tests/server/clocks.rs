//! Tests with the system clock set a year ahead and a year back, during and between runs. Retention stays correct,
//! nothing is lost or counted twice, and workers never reject a signed assignment as too old or too new.

use std::fs::File;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use rusqlite::Connection;
use serde_json::json;
use shared::envelope::{Identity, NonceCache};
use shared::limits::NONCE_CACHE_CAPACITY;
use shared::time::UnixMillis;
use shared::wire::{Disposition, Stage, ToServer};

use crate::support::{Assigned, FakeClock, Offer, Process, Worker, held, returned};

/// A year ahead, a year back, and correct again, in `libfaketime` syntax.
const JUMPS: [&str; 3] = ["+1y", "-1y", "+0"];
/// The timeout for each wait.
const LIMIT: Duration = Duration::from_secs(30);

/// A server's directory, with a fake system clock.
struct Machine {
    directory: tempfile::TempDir,
    clock: FakeClock,
}

impl Machine {
    fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let clock = FakeClock::new(directory.path());
        Self { directory, clock }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// Starts the server with a retention of one day.
    fn start(&self) -> Process {
        let mut values = self.clock.environment().to_vec();
        values.push(("FAKETIME_DONT_FAKE_MONOTONIC", "1"));
        values.push(("RESULT_RETENTION_DAYS", "1"));
        let log = File::options()
            .create(true)
            .append(true)
            .open(self.path("log"))
            .unwrap();
        Process::start_with_log(self.directory.path(), &values, log)
    }

    fn log(&self) -> String {
        std::fs::read_to_string(self.path("log")).unwrap()
    }

    fn database(&self) -> Connection {
        Connection::open(self.path("data/cluster.db")).unwrap()
    }

    /// Inserts a row that the next retention sweep deletes, so that the sweep can be observed.
    fn put_bait(&self, cancelled: &str) {
        let id = format!("x'{}'", cancelled.replace('-', ""));
        let sql = format!(
            "INSERT INTO job_rows (job, shard, result) VALUES ({id}, 0, x'00'); \
             UPDATE job_states SET sweep = 1 WHERE job = {id}"
        );
        self.database().execute_batch(&sql).unwrap();
    }

    /// Makes the server start its background cleanup at once, by making a job fail. The job is one that no worker may
    /// run. It fails because a database trigger rejects the write when the test pauses it.
    async fn start_sweep(&self, server: &Process) {
        let (group, mut request) = (json!({"group": "nobody"}), shards(1));
        server.client.post("/api/invites/worker", &group).await;
        request["requires"] = group;
        let job = server.client.submit("/api/jobs/run-js", &request).await;
        let id = job.replace('-', "");
        let trigger = format!(
            "CREATE TRIGGER refusal_{id} BEFORE UPDATE ON job_states WHEN new.job = x'{id}' AND new.outcome IS NULL \
             BEGIN SELECT RAISE(ABORT, 'refused by a test'); END"
        );
        self.database().execute_batch(&trigger).unwrap();
        let pause = format!("/api/jobs/{job}/pause");
        server.client.post(&pause, &json!({})).await;
    }

    /// Waits until a sweep has deleted the row of [`Self::put_bait`].
    async fn swept(&self) {
        let count = || -> u64 {
            let sql = "SELECT count(*) FROM job_rows";
            self.database().query_row(sql, (), |it| it.get(0)).unwrap()
        };
        let began = Instant::now();
        while count() > 0 {
            assert!(began.elapsed() < LIMIT, "nothing was swept");
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }

    /// Waits until the log contains `text` at least `lines` times.
    async fn logs(&self, text: &str, lines: usize) {
        let began = Instant::now();
        while self.log().matches(text).count() < lines {
            assert!(began.elapsed() < LIMIT, "{}", self.log());
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }
}

/// A worker's replay protection, which outlives its sockets.
struct Memory(NonceCache);

impl Memory {
    fn empty() -> Self {
        Self(NonceCache::new(NONCE_CACHE_CAPACITY))
    }

    /// Asserts that an assignment passes a worker's freshness check, using the time received when it joined.
    fn take(&mut self, worker: &Worker, assigned: &Assigned) {
        let me = Identity {
            worker: worker.welcome().worker.clone(),
            session: worker.session(),
        };
        let envelope = worker.prove(assigned.ticket.clone());
        let fresh = envelope.check_fresh(worker.server_now(), &me, &mut self.0);
        fresh.expect("the assignment is fresh");
    }
}

fn year(server_says: &serde_json::Value) -> u64 {
    let text = server_says["now"].as_str().unwrap();
    text[..4].parse().unwrap()
}

/// Runs an `add` to its end.
async fn ended_job(server: &Process, worker: &mut Worker) -> String {
    let sum = json!({"a": 1, "b": 1});
    let job = server.client.submit("/api/jobs", &sum).await;
    let assigned = worker.assigned().await;
    worker.finish(&assigned, |_| returned("2")).await;
    worker.disposed().await;
    job
}

/// Submits `count` jobs and pauses them.
async fn paused_jobs(server: &Process, count: usize) -> Vec<String> {
    let mut jobs = Vec::new();
    for _ in 0..count {
        let job = server.client.submit("/api/jobs/run-js", &shards(1)).await;
        control(server, &job, "pause").await;
        jobs.push(job);
    }
    jobs
}

async fn cancel_one(server: &Process, jobs: &mut Vec<String>) -> String {
    let job = jobs.pop().unwrap();
    control(server, &job, "cancel").await;
    job
}

async fn control(server: &Process, job: &str, command: &str) {
    let path = format!("/api/jobs/{job}/{command}");
    let response = server.client.post(&path, &json!({})).await;
    assert_eq!(response.status, 200, "{}", response.text);
}

fn shards(count: u64) -> serde_json::Value {
    json!({
        "code": "return 1", "executionModel": "sharded", "allowDowngrade": false,
        "shardConfig": {"totalUnits": count, "unitsPerShard": 1},
        "reducer": {"type": "sum", "fields": ["hits", "samples"]},
    })
}

async fn bring(worker: &mut Worker, assigned: &Assigned) {
    worker.compute(assigned).await;
    let disposed = worker.all_disposed(assigned.attempts()).await;
    let durable = disposed.get(&Disposition::Durable).copied();
    assert_eq!(durable, Some(assigned.attempts()), "{disposed:?}");
}

/// Computes the rest of a job, and asserts that its sum is exact.
async fn finish(server: &Process, worker: &mut Worker, memory: &mut Memory, job: &str, count: u64) {
    loop {
        let state = server.client.job(job).await;
        if state["status"] == "done" {
            let sum = json!({"hits": count * (count - 1) / 2, "samples": count});
            assert_eq!(state["result"]["aggregate"], sum);
            return;
        }
        let assigned = worker.assigned().await;
        memory.take(worker, &assigned);
        bring(worker, &assigned).await;
    }
}

async fn invite_id(server: &Process) -> String {
    let listed = server.client.get("/api/invites").await.json();
    listed["invites"][0]["jti"].as_str().unwrap().to_owned()
}

/// Creates an invite, revokes it, and returns its token.
async fn revoked_invite(server: &Process) -> String {
    let invite = server.client.invite().await;
    let path = format!("/api/invites/{}", invite_id(server).await);
    assert_eq!(server.client.delete(&path).await.status, 200);
    invite
}

async fn assert_rejected(server: &Process, invite: &str) {
    let stranger = Offer {
        worker: "worker-stranger".into(),
        ..Offer::invited(invite)
    };
    Worker::rejected(&server.url, &stranger).await;
}

#[tokio::test]
async fn clock_jump_while_running_affects_only_displayed_times() {
    const SHARDS: u64 = 200;
    let machine = Machine::new();
    let server = machine.start();
    let revoked = revoked_invite(&server).await;
    let mut spare = paused_jobs(&server, 2 * JUMPS.len() + 1).await;
    let mut worker = Worker::join(&server.url, &server.client.invite().await).await;
    let mut memory = Memory::empty();
    let mut kept = vec![ended_job(&server, &mut worker).await];
    let cancelled = cancel_one(&server, &mut spare).await;
    let right = year(&server.client.get("/healthz").await.json());
    let job = server
        .client
        .submit("/api/jobs/run-js", &shards(SHARDS))
        .await;
    let mut assigned = worker.assigned().await;
    memory.take(&worker, &assigned);
    for (round, offset) in JUMPS.into_iter().enumerate() {
        machine.clock.set(offset);
        let shown = year(&server.client.get("/healthz").await.json());
        assert_eq!(shown, right + 1 - [0, 2, 1][round], "{offset}");
        machine.logs("the system clock has jumped", round + 1).await;

        // Running shards are still accepted, and new assignments are fresh, both on this socket and after a reconnect.
        bring(&mut worker, &assigned).await;
        assigned = worker.assigned().await;
        memory.take(&worker, &assigned);
        let welcome = worker.vanish().await;
        let resumed = Offer {
            held: vec![held(&assigned, Stage::Running)],
            ..Offer::with_token(&welcome, true)
        };
        worker = Worker::offer(&server.url, &resumed).await;
        assert_eq!(worker.session(), welcome.session);
        assert_eq!(worker.welcome().unknown, []);

        machine.put_bait(&cancelled);
        machine.start_sweep(&server).await;
        machine.swept().await;
        for job in &kept {
            server.client.job(job).await;
        }
        kept.push(cancel_one(&server, &mut spare).await);
        revoked_invite(&server).await;
    }
    bring(&mut worker, &assigned).await;
    finish(&server, &mut worker, &mut memory, &job, SHARDS).await;
    assert_rejected(&server, &revoked).await;
    let metrics = server.client.get("/api/metrics/cluster").await.json();
    let listed = metrics["runtime"]["jobs"].as_array().unwrap();
    assert!(listed.iter().any(|line| line["jobId"] == *kept[0]));
}

#[tokio::test]
async fn clock_jump_between_runs_affects_only_displayed_times() {
    const SHARDS: u64 = 200;
    let machine = Machine::new();
    let mut server = machine.start();
    let revoked = revoked_invite(&server).await;
    let mut spare = paused_jobs(&server, 2 * JUMPS.len() + 1).await;
    let mut worker = Worker::join(&server.url, &server.client.invite().await).await;
    let mut memory = Memory::empty();
    let mut kept = vec![ended_job(&server, &mut worker).await];
    let cancelled = cancel_one(&server, &mut spare).await;
    let job = server
        .client
        .submit("/api/jobs/run-js", &shards(SHARDS))
        .await;
    let mut assigned = worker.assigned().await;
    memory.take(&worker, &assigned);
    for offset in JUMPS {
        let welcome = worker.vanish().await;
        server.kill();
        machine.put_bait(&cancelled);
        machine.clock.set(offset);
        server = machine.start();
        machine.swept().await;
        for job in &kept {
            server.client.job(job).await;
        }
        kept.push(cancel_one(&server, &mut spare).await);
        revoked_invite(&server).await;

        // A worker from before the restart resumes its session and its running shards.
        let resumed = Offer {
            held: vec![held(&assigned, Stage::Running)],
            ..Offer::with_token(&welcome, true)
        };
        worker = Worker::offer(&server.url, &resumed).await;
        assert_eq!(worker.session(), welcome.session);
        let tickets = vec![assigned.ticket.clone()];
        worker.send_message(&ToServer::Tickets(tickets)).await;
        bring(&mut worker, &assigned).await;
        assigned = worker.assigned().await;
        memory.take(&worker, &assigned);

        // A new invite admits a new worker.
        let fresh = Offer {
            worker: format!("worker-of{}", offset.replace('+', "-")),
            credit: 0,
            ..Offer::invited(&server.client.invite().await)
        };
        Worker::offer(&server.url, &fresh).await;
    }
    bring(&mut worker, &assigned).await;
    finish(&server, &mut worker, &mut memory, &job, SHARDS).await;
    assert_rejected(&server, &revoked).await;
    assert!(
        machine
            .log()
            .contains("was set back since the server last ran")
    );
}

#[tokio::test]
async fn signed_time_never_goes_back_across_restarts() {
    let machine = Machine::new();
    let mut previous = UnixMillis(0);
    for offset in ["+0", "+1y", "+0", "-1y", "+0"] {
        machine.clock.set(offset);
        let server = machine.start();
        let worker = Worker::join(&server.url, &server.client.invite().await).await;
        let current = worker.server_now();
        assert!(
            current > previous,
            "{offset}: {current:?} after {previous:?}"
        );
        previous = current;
        server.kill();
    }
}
