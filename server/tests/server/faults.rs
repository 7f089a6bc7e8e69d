//! Fault injection during a job: a full disk, and a locked, slow or corrupt database. Nothing acknowledged is lost,
//! nothing is counted twice, and the server recovers by itself.

use std::fs::File;
use std::io::Write;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use shared::ids::JobId;
use shared::wire::Disposition;
use testkit::SmallDisk;
use tokio::task::JoinHandle;

use crate::support::{Offer, Process, Worker, run_until_exit};

const SHARDS: u64 = 20_000;
/// The size of a job that only proves that other jobs still run.
const FEW_SHARDS: u64 = 100;
/// The number of rejected submissions to wait for while checking that nothing is acknowledged.
const REJECTIONS: usize = 2;

fn sharded() -> Value {
    json!({
        "code": "return 1", "executionModel": "sharded", "allowDowngrade": false,
        "shardConfig": {"totalUnits": SHARDS, "unitsPerShard": 1},
        "reducer": {"type": "sum", "fields": ["hits", "samples"]},
    })
}

/// A worker that computes every assignment, and its count of durable results for one job.
struct Working {
    durable: Arc<AtomicU32>,
    task: JoinHandle<()>,
}

impl Working {
    /// Starts a worker that holds up to `credit` attempts, and counts those of `job`.
    async fn at(server: &Process, job: &str, credit: u32) -> Self {
        let job: JobId = job.parse().unwrap();
        let offer = Offer {
            credit,
            ..Offer::invited(&server.client.invite().await)
        };
        let mut worker = Worker::offer(&server.url, &offer).await;
        let durable = Arc::new(AtomicU32::new(0));
        let count = Arc::clone(&durable);
        let task = tokio::spawn(async move {
            loop {
                let assigned = worker.assigned().await;
                worker.compute(&assigned).await;
                let shards = assigned.shards();
                for disposed in worker.acknowledgements(assigned.attempts()).await {
                    assert_ne!(disposed.disposition, Disposition::Rejected);
                    if disposed.disposition == Disposition::Durable {
                        let indices = disposed.range.indices();
                        let own = indices.filter(|index| shards[*index as usize].0 == job);
                        count.fetch_add(own.count() as u32, Ordering::Relaxed);
                    }
                }
            }
        });
        Self { durable, task }
    }

    fn durable(&self) -> u32 {
        self.durable.load(Ordering::Relaxed)
    }

    async fn more_than(&self, count: u32) {
        while self.durable() <= count {
            assert!(!self.task.is_finished(), "the worker has stopped");
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    }
}

/// Submits jobs until one is rejected, and returns the error message.
async fn rejection(server: &Process) -> String {
    loop {
        let response = server
            .client
            .post("/api/jobs", &json!({"a": 1, "b": 1}))
            .await;
        if response.status != 201 {
            return response.error(503);
        }
    }
}

/// Asserts that a job survives an outage. `fail` starts the outage, and returns the function that ends it.
async fn assert_survives<H: FnOnce()>(
    directory: &Path,
    log: &Path,
    text: &str,
    fail: impl FnOnce() -> H,
) {
    let logged = || std::fs::read_to_string(log).unwrap();
    let server = Process::start_with_log(directory, &[], File::create(log).unwrap());
    let job = server.client.submit("/api/jobs/run-js", &sharded()).await;
    let working = Working::at(&server, &job, 16).await;
    working.more_than(0).await;
    // The busy worker may still receive acknowledgements of commits from before the outage. This one sends its first
    // results during the outage, so it must receive none.
    let offer = Offer {
        worker: "worker-late".into(),
        ..Offer::invited(&server.client.invite().await)
    };
    let mut late = Worker::offer(&server.url, &offer).await;
    let assigned = late.assigned().await;

    let heal = fail();
    assert_eq!(
        rejection(&server).await,
        format!("The server cannot use its database: {text}.")
    );
    late.compute(&assigned).await;
    assert_no_acknowledgement(&server, &mut late).await;
    let begun = logged();
    let line = format!("cannot write to the database: {text}");
    assert_eq!(begun.matches(&line).count(), 1, "{begun}");
    assert!(!begun.contains("can be written again"), "{begun}");

    let before = working.durable();
    heal();
    assert_eq!(
        late.all_disposed(assigned.attempts()).await,
        [(Disposition::Durable, assigned.attempts())].into()
    );
    working.more_than(before).await;
    let healed = logged();
    assert!(
        healed.contains("the database can be written again"),
        "{healed}"
    );
    assert_another_job_is_done(&server, &working).await;
    working.task.abort();
    server.kill();
    let durable = working.durable() + assigned.attempts();
    assert_ends_exactly(directory, &job, durable).await;
}

async fn assert_no_acknowledgement(server: &Process, worker: &mut Worker) {
    for _ in 0..REJECTIONS {
        tokio::select! {
            biased;
            disposed = worker.disposed() => panic!("acknowledged during the outage: {disposed:?}"),
            _ = rejection(server) => {}
        }
    }
}

/// Asserts that a restarted server has all acknowledged results, and finishes the job with the exact sum.
async fn assert_ends_exactly(directory: &Path, job: &str, durable: u32) {
    let server = Process::start(directory, &[("RECLAIM_SEC", "0")]);
    let state = server.client.job_without_result(job).await;
    let known = state["task"]["shards"]["completed"].as_u64().unwrap();
    assert!(
        known >= u64::from(durable),
        "{known} of {durable} are known"
    );
    let working = Working::at(&server, job, 2000).await;
    while server.client.job_without_result(job).await["status"] != "done" {
        assert!(!working.task.is_finished(), "the worker has stopped");
    }
    working.task.abort();
    let sum = SHARDS * (SHARDS - 1) / 2;
    let result = server.client.job(job).await["result"]["aggregate"].clone();
    assert_eq!(result, json!({"hits": sum, "samples": SHARDS}));
}

#[tokio::test(flavor = "multi_thread")]
async fn locked_database_stops_acknowledgements_and_loses_nothing() {
    let directory = tempfile::tempdir().unwrap();
    let log = directory.path().join("log");
    let database = directory.path().join("data/cluster.db");
    assert_survives(directory.path(), &log, "the database is locked", || {
        let other = rusqlite::Connection::open(database).unwrap();
        other.busy_timeout(Duration::from_secs(30)).unwrap();
        other.execute_batch("BEGIN IMMEDIATE").unwrap();
        move || other.execute_batch("ROLLBACK").unwrap()
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_commits_delay_submissions_without_rejecting_them() {
    const SLOW: Duration = Duration::from_millis(700);
    let directory = tempfile::tempdir().unwrap();
    let server = Process::start(directory.path(), &[]);
    let job = server.client.submit("/api/jobs/run-js", &sharded()).await;
    let working = Working::at(&server, &job, 16).await;
    working.more_than(0).await;
    let other = rusqlite::Connection::open(directory.path().join("data/cluster.db")).unwrap();
    other.busy_timeout(Duration::from_secs(30)).unwrap();
    for _ in 0..3 {
        other.execute_batch("BEGIN IMMEDIATE").unwrap();
        let client = server.client.clone();
        let began = Instant::now();
        let submitted =
            tokio::spawn(async move { client.submit("/api/jobs", &json!({"a": 1, "b": 1})).await });
        tokio::time::sleep(SLOW).await;
        assert!(!submitted.is_finished(), "not before it is stored");
        other.execute_batch("ROLLBACK").unwrap();
        server.client.job(&submitted.await.unwrap()).await;
        assert!(began.elapsed() >= SLOW);
    }
    let durable = working.durable();
    working.more_than(durable).await;
    working.task.abort();
    let state = server.client.job_without_result(&job).await;
    assert_ne!(state["status"], "failed");
}

#[tokio::test]
async fn damaged_database_prevents_startup_until_restored() {
    let directory = tempfile::tempdir().unwrap();
    let server = Process::start(directory.path(), &[]);
    let job = server.client.submit("/api/jobs/run-js", &sharded()).await;
    let copy = directory.path().join("copy.db");
    let copy = copy.to_str().unwrap();
    assert!(
        run_until_exit(directory.path(), &[], &["backup", copy])
            .status
            .success()
    );
    server.kill();
    let database = directory.path().join("data/cluster.db");
    let _ = std::fs::remove_file(directory.path().join("data/cluster.db-wal"));
    let mut bytes = std::fs::read(&database).unwrap();
    bytes[4096..].fill(0x5a);
    std::fs::write(&database, &bytes).unwrap();

    let output = run_until_exit(directory.path(), &[], &[]);
    let printed = String::from_utf8(output.stderr).unwrap();
    assert!(
        !output.status.success() && printed.contains("damaged"),
        "{printed}"
    );
    assert!(printed.contains("restore"), "{printed}");
    let left = std::fs::read(&database).unwrap();
    assert!(
        left[4096..].iter().all(|byte| *byte == 0x5a),
        "left as it was"
    );

    assert!(
        run_until_exit(directory.path(), &[], &["restore", copy])
            .status
            .success()
    );
    let server = Process::start(directory.path(), &[]);
    server.client.job(&job).await;
}

const MOVED: &str = "a file of the database was moved, removed or replaced";

async fn unready(server: &Process) -> String {
    server.client.without_key().get("/readyz").await.error(503)
}

#[tokio::test(flavor = "multi_thread")]
async fn moved_database_stops_acknowledgements_until_moved_back() {
    for name in ["cluster.db", "cluster.db-wal", "lock"] {
        let directory = tempfile::tempdir().unwrap();
        let log = directory.path().join("log");
        let (there, away) = (
            directory.path().join("data").join(name),
            directory.path().join("away"),
        );
        assert_survives(directory.path(), &log, MOVED, || {
            std::fs::rename(&there, &away).unwrap();
            move || std::fs::rename(away, there).unwrap()
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn replaced_database_file_stops_writes() {
    let directory = tempfile::tempdir().unwrap();
    let copy = directory.path().join("copy.db");
    let server = Process::start(directory.path(), &[]);
    let job = server.client.submit("/api/jobs/run-js", &sharded()).await;
    let backup = ["backup", copy.to_str().unwrap()];
    assert!(
        run_until_exit(directory.path(), &[], &backup)
            .status
            .success()
    );
    std::fs::rename(&copy, directory.path().join("data/cluster.db")).unwrap();
    let message = format!("The server cannot use its database: {MOVED}.");
    assert_eq!(unready(&server).await, message);
    assert_eq!(rejection(&server).await, message);
    let state = server.client.job_without_result(&job).await;
    assert_ne!(state["status"], "failed", "reads still work");
}

#[tokio::test]
async fn deleted_wal_loses_no_acknowledged_job() {
    let directory = tempfile::tempdir().unwrap();
    let server = Process::start(directory.path(), &[]);
    let mut jobs = Vec::new();
    for _ in 0..10 {
        jobs.push(server.client.submit("/api/jobs/run-js", &sharded()).await);
    }
    std::fs::remove_file(directory.path().join("data/cluster.db-wal")).unwrap();
    let message = format!("The server cannot use its database: {MOVED}.");
    assert_eq!(rejection(&server).await, message);
    assert_eq!(unready(&server).await, message);
    server.kill();
    let server = Process::start(directory.path(), &[]);
    for job in jobs {
        server.client.job_without_result(&job).await;
    }
}

#[tokio::test]
async fn deleted_database_stops_writes_and_prevents_restart() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("data");
    let server = Process::start(directory.path(), &[]);
    server.client.submit("/api/jobs/run-js", &sharded()).await;
    for name in ["cluster.db", "cluster.db-wal", "cluster.db-shm"] {
        std::fs::remove_file(data.join(name)).unwrap();
    }
    let message = format!("The server cannot use its database: {MOVED}.");
    assert_eq!(rejection(&server).await, message);
    server.kill();
    for _ in 0..2 {
        let output = run_until_exit(directory.path(), &[], &[]);
        let printed = String::from_utf8(output.stderr).unwrap();
        assert!(
            !output.status.success() && printed.contains("is missing"),
            "{printed}"
        );
        assert!(!data.join("cluster.db").exists());
    }
    std::fs::remove_file(data.join("lock")).unwrap();
    Process::start(directory.path(), &[]);
}

#[tokio::test]
async fn database_overwritten_with_garbage_stops_writes() {
    let directory = tempfile::tempdir().unwrap();
    let log = directory.path().join("log");
    let server = Process::start_with_log(directory.path(), &[], File::create(&log).unwrap());
    let job = server.client.submit("/api/jobs/run-js", &sharded()).await;
    let database = directory.path().join("data/cluster.db");
    let mut file = std::fs::OpenOptions::new()
        .write(true)
        .open(&database)
        .unwrap();
    let bytes = file.metadata().unwrap().len();
    file.write_all(&vec![0x5a; usize::try_from(bytes).unwrap()])
        .unwrap();
    let message = "The server cannot use its database: the database is damaged.";
    assert_eq!(unready(&server).await, message);
    for _ in 0..3 {
        let response = server
            .client
            .post("/api/jobs", &json!({"a": 1, "b": 1}))
            .await;
        assert_eq!(response.error(503), message);
    }
    assert_eq!(
        server.client.get("/healthz").await.status,
        200,
        "still live"
    );
    server.client.job_without_result(&job).await;
    let printed = std::fs::read_to_string(&log).unwrap();
    let line = "cannot write to the database: the database is damaged";
    assert_eq!(printed.matches(line).count(), 1, "{printed}");
    assert!(printed.contains("cluster-server restore FILE"), "{printed}");
}

/// Adds a trigger that rejects a job's updates that match the SQL condition `which`, like a violated constraint.
fn reject_updates(directory: &Path, job: &str, which: &str) -> rusqlite::Connection {
    let database = rusqlite::Connection::open(directory.join("data/cluster.db")).unwrap();
    database.busy_timeout(Duration::from_secs(30)).unwrap();
    let id = job.replace('-', "");
    let trigger = format!(
        "CREATE TRIGGER refusal BEFORE UPDATE ON job_states WHEN new.job = x'{id}' AND {which} \
         BEGIN SELECT RAISE(ABORT, 'refused by a test'); END"
    );
    database.execute_batch(&trigger).unwrap();
    database
}

/// Polls a job's status until `is_so` accepts it.
async fn until(
    server: &Process,
    working: &Working,
    job: &str,
    is_so: impl Fn(&Value) -> bool,
) -> Value {
    loop {
        let state = server.client.job_without_result(job).await;
        if is_so(&state) {
            return state;
        }
        assert!(
            !working.task.is_finished(),
            "the worker has stopped: {state}"
        );
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

async fn assert_another_job_is_done(server: &Process, working: &Working) {
    let mut few = sharded();
    few["shardConfig"]["totalUnits"] = json!(FEW_SHARDS);
    let other = server.client.submit("/api/jobs/run-js", &few).await;
    let state = until(server, working, &other, has_ended).await;
    assert_eq!(state["status"], "done");
}

fn has_ended(state: &Value) -> bool {
    ["done", "failed"].iter().any(|end| state["status"] == *end)
}

#[tokio::test(flavor = "multi_thread")]
async fn job_with_rejected_writes_fails_while_others_continue() {
    let directory = tempfile::tempdir().unwrap();
    let server = Process::start(directory.path(), &[]);
    let job = server.client.submit("/api/jobs/run-js", &sharded()).await;
    let working = Working::at(&server, &job, 16).await;
    working.more_than(0).await;
    let _database = reject_updates(directory.path(), &job, "new.outcome IS NULL");
    let state = until(&server, &working, &job, has_ended).await;
    assert_eq!(state["status"], "failed");
    assert_eq!(
        state["error"],
        "The server could not store what the job had computed: the database rejected the change."
    );
    let known = state["task"]["shards"]["completed"].as_u64().unwrap();
    assert!(known >= u64::from(working.durable()));

    assert_another_job_is_done(&server, &working).await;
    assert_eq!(server.client.get("/readyz").await.status, 200);
    working.task.abort();
}

#[tokio::test(flavor = "multi_thread")]
async fn job_waits_until_its_failure_can_be_stored() {
    let directory = tempfile::tempdir().unwrap();
    let server = Process::start(directory.path(), &[]);
    let job = server.client.submit("/api/jobs/run-js", &sharded()).await;
    let working = Working::at(&server, &job, 16).await;
    working.more_than(0).await;
    let database = reject_updates(directory.path(), &job, "true");
    let is_stuck = |state: &Value| {
        let waits_for = state["waiting"].as_str();
        waits_for.is_some_and(|it| it.starts_with("the server's database"))
    };
    let state = until(&server, &working, &job, is_stuck).await;
    assert_ne!(state["status"], "failed", "that is not stored");
    assert_eq!(
        unready(&server).await,
        "The server cannot use its database: the database rejected the change."
    );

    assert_another_job_is_done(&server, &working).await;

    database.execute_batch("DROP TRIGGER refusal").unwrap();
    let state = until(&server, &working, &job, has_ended).await;
    assert_eq!(state["status"], "failed");
    assert_eq!(server.client.get("/readyz").await.status, 200);
    working.task.abort();
}

mod root {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_full_disk_stops_acknowledgements_and_loses_nothing() {
        let directory = tempfile::tempdir().unwrap();
        let data = directory.path().join("data");
        let disk = SmallDisk::mount(&data, "size=16m,mode=700").unwrap();
        let log = directory.path().join("log");
        assert_survives(directory.path(), &log, "the disk is full", || {
            let filler = disk.fill().unwrap();
            move || std::fs::remove_file(filler).unwrap()
        })
        .await;
    }

    /// Root may exceed disk quotas, so the server runs without that capability.
    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "needs root, and a kernel built with CONFIG_TMPFS_QUOTA"]
    async fn exhausted_disk_quota_is_reported_as_full_disk() {
        let directory = tempfile::tempdir().unwrap();
        let data = directory.path().join("data");
        let quota = "size=64m,mode=700,usrquota,usrquota_block_hardlimit=16m";
        let _disk = SmallDisk::mount(&data, quota).unwrap();
        let program = directory.path().join("server");
        let start = format!(
            "#!/bin/sh\nexec setpriv --bounding-set=-sys_resource {} \"$@\"\n",
            env!("CARGO_BIN_EXE_cluster-server")
        );
        std::fs::write(&program, start).unwrap();
        let executable = std::os::unix::fs::PermissionsExt::from_mode(0o700);
        std::fs::set_permissions(&program, executable).unwrap();
        let server = Process::start_program(&program, directory.path(), &[]);
        let filler = data.join("filler");
        std::fs::write(&filler, vec![7; 17 << 20]).unwrap();
        let error = rejection(&server).await;
        assert_eq!(
            error,
            "The server cannot use its database: the disk is full."
        );
        std::fs::remove_file(filler).unwrap();
        let add = json!({"a": 1, "b": 1});
        while server.client.post("/api/jobs", &add).await.status != 201 {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        server.kill();
    }

    #[test]
    fn read_only_data_directory_prevents_startup() {
        let directory = tempfile::tempdir().unwrap();
        let data = directory.path().join("data");
        let _disk = SmallDisk::mount(&data, "size=1m,ro").unwrap();
        let output = run_until_exit(directory.path(), &[], &[]);
        assert!(!output.status.success() && output.stdout.is_empty());
        let printed = String::from_utf8(output.stderr).unwrap();
        let line = printed
            .lines()
            .find(|it| it.starts_with("cluster-server: "));
        let line = line.expect(&printed);
        assert!(line.contains("cannot use the data directory"), "{line}");
        assert!(line.contains("Read-only file system"), "{line}");
    }
}
