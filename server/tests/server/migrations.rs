//! Tests that the current server opens a database of every earlier schema version without losing data.
//!
//! `fixtures/schema/vN.sql` is a dump from a server with schema N. Each line of `vN.ndjson` has the id and creation
//! time of a job, and the position in `states.ndjson` of the job state that the old server reported. [`write_fixture`]
//! writes all three files, and must be run before the schema is changed.

use std::fmt::Write;
use std::path::PathBuf;

use rusqlite::Connection;
use serde_json::{Map, Value, json};
use shared::ids::AttemptId;

use crate::support::{Offer, Process, Worker, returned, value};

const SHARDS: u64 = 40;

fn fixture(name: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR"))
        .join("tests/fixtures/schema")
        .join(name)
}

fn read_lines(name: &str) -> Vec<Value> {
    let text = std::fs::read_to_string(fixture(name)).unwrap();
    let lines = text.lines().map(serde_json::from_str);
    lines.map(Result::unwrap).collect()
}

fn write_lines(name: &str, lines: &[Value]) {
    let mut text = String::new();
    for line in lines {
        writeln!(text, "{line}").unwrap();
    }
    std::fs::write(fixture(name), text).unwrap();
}

/// Returns the states of the jobs in a fixture, by their ids.
fn expected_jobs(version: usize) -> Map<String, Value> {
    let states = read_lines("states.ndjson");
    let job = |line: Value| {
        let (id, created_at, position): (String, Value, usize) =
            serde_json::from_value(line).unwrap();
        let mut state = states[position].clone();
        state["createdAt"] = created_at;
        (id, state)
    };
    read_lines(&format!("v{version}.ndjson"))
        .into_iter()
        .map(job)
        .collect()
}

fn version(connection: &Connection) -> usize {
    connection
        .pragma_query_value(None, "user_version", |row| row.get(0))
        .unwrap()
}

fn sharded(reducer: &Value) -> Value {
    json!({
        "code": "return 1", "executionModel": "sharded", "allowDowngrade": false,
        "shardConfig": {"totalUnits": SHARDS, "unitsPerShard": 1}, "reducer": reducer,
    })
}

fn sum() -> Value {
    sharded(&json!({"type": "sum", "fields": ["hits", "samples"]}))
}

/// Extracts the fields of a job's status that a migration must preserve.
fn essence(state: &Value) -> Value {
    json!({
        "status": state["status"], "result": state["result"], "error": state["error"],
        "controlState": state["controlState"], "createdAt": state["createdAt"],
        "completed": state["task"]["shards"]["completed"],
    })
}

/// Computes all shards of the next assignment, and waits until that is stored.
async fn compute(worker: &mut Worker) {
    let assigned = worker.assigned().await;
    let shards = assigned.leaf.jobs.iter().flat_map(|job| &job.shards);
    let shards: Vec<_> = shards.map(|(shard, _)| shard.0).collect();
    let result = |attempt: AttemptId| returned(&value(shards[attempt.index as usize]));
    worker.finish(&assigned, result).await;
    worker.all_disposed(assigned.attempts()).await;
}

/// Starts the server binary in `SCHEMA_PROGRAM`, or else the current one.
fn start(directory: &tempfile::TempDir) -> Process {
    let program = std::env::var_os("SCHEMA_PROGRAM");
    match program {
        Some(program) => Process::start_program(program.as_ref(), directory.path(), &[]),
        None => Process::start(directory.path(), &[]),
    }
}

#[tokio::test]
#[ignore = "writes the fixture of the schema of this program, or of that of SCHEMA_PROGRAM"]
async fn write_fixture() {
    let directory = tempfile::tempdir().unwrap();
    let server = start(&directory);
    let client = &server.client;
    let invite = client.invite().await;
    let mut jobs = Vec::new();
    let mut worker = Worker::join(&server.url, &invite).await;
    let collect = sharded(&json!({"type": "collect"}));
    let whole = json!({"code": "return args", "args": {"n": 1}});
    let ended = [
        ("/api/jobs", json!({"a": 2, "b": 40})),
        ("/api/jobs/run-js", whole),
        ("/api/jobs/run-js", sum()),
        (
            "/api/jobs/run-js",
            sharded(&json!({"type": "min", "field": "hits"})),
        ),
        ("/api/jobs/run-js", collect),
    ];
    for (path, body) in ended {
        // Early versions do not support every reducer.
        let response = client.post(path, &body).await;
        if response.status != 201 {
            continue;
        }
        let job = response.json()["jobId"].as_str().unwrap().to_owned();
        while !["done", "failed"].contains(&client.job(&job).await["status"].as_str().unwrap()) {
            compute(&mut worker).await;
        }
        jobs.push(job);
    }
    let running = client.submit("/api/jobs/run-js", &sum()).await;
    compute(&mut worker).await;
    worker.vanish().await;
    let paused = client.submit("/api/jobs/run-js", &sum()).await;
    let _ = client
        .post(&format!("/api/jobs/{paused}/pause"), &json!({}))
        .await;
    let cancelled = client.submit("/api/jobs/run-js", &sum()).await;
    let _ = client
        .post(&format!("/api/jobs/{cancelled}/cancel"), &json!({}))
        .await;
    jobs.extend([running, paused, cancelled]);
    let (mut states, mut expected) = (read_lines("states.ndjson"), Vec::new());
    for job in jobs {
        let mut state = essence(&client.job(&job).await);
        let created_at = state.as_object_mut().unwrap().remove("createdAt");
        if !states.contains(&state) {
            states.push(state.clone());
        }
        let position = states.iter().position(|known| *known == state);
        expected.push(json!([job, created_at, position]));
    }
    // The device's visit is written in a batch, after two seconds.
    tokio::time::sleep(std::time::Duration::from_secs(5)).await;
    server.kill();
    let database = Connection::open(directory.path().join("data/cluster.db")).unwrap();
    let version = version(&database);
    std::fs::write(fixture(&format!("v{version}.sql")), dump(&database)).unwrap();
    write_lines(&format!("v{version}.ndjson"), &expected);
    write_lines("states.ndjson", &states);
}

/// Dumps a database as SQL statements.
fn dump(database: &Connection) -> String {
    let all = |sql: &str| -> Vec<(String, String)> {
        let mut statement = database.prepare(sql).unwrap();
        let rows = statement.query_map((), |row| Ok((row.get(0)?, row.get(1)?)));
        rows.unwrap().map(Result::unwrap).collect()
    };
    let mut text = String::from("PRAGMA foreign_keys = OFF;\n");
    for name in ["application_id", "user_version"] {
        let number: i64 = database
            .pragma_query_value(None, name, |row| row.get(0))
            .unwrap();
        writeln!(text, "PRAGMA {name} = {number};").unwrap();
    }
    let parts = "SELECT name, sql FROM sqlite_schema WHERE sql IS NOT NULL \
                 AND name NOT LIKE 'sqlite_%' ORDER BY type <> 'table', rowid";
    for (name, sql) in all(parts) {
        writeln!(text, "{sql};").unwrap();
        let columns = all(&format!(
            "SELECT 'quote(\"' || name || '\")', '' FROM pragma_table_info('{name}')"
        ));
        let is_table = sql.starts_with("CREATE TABLE");
        if is_table {
            let columns: Vec<_> = columns.into_iter().map(|(column, _)| column).collect();
            let values = columns.join(" || ', ' || ");
            for (row, _) in all(&format!("SELECT {values}, '' FROM {name}")) {
                writeln!(text, "INSERT INTO {name} VALUES ({row});").unwrap();
            }
        }
    }
    text
}

/// Returns the current schema version.
fn newest() -> usize {
    let directory = tempfile::tempdir().unwrap();
    Process::start(directory.path(), &[]).kill();
    version(&Connection::open(directory.path().join("data/cluster.db")).unwrap())
}

#[tokio::test]
async fn every_earlier_schema_migrates_without_data_loss() {
    let newest = newest();
    for version in 1..newest {
        let directory = tempfile::tempdir().unwrap();
        let data = directory.path().join("data");
        std::fs::create_dir(&data).unwrap();
        let sql = std::fs::read_to_string(fixture(&format!("v{version}.sql")))
            .unwrap_or_else(|error| panic!("no fixture of schema {version}: {error}"));
        let database = Connection::open(data.join("cluster.db")).unwrap();
        database.execute_batch(&sql).unwrap();
        drop(database);
        assert_opened(&directory, version, &expected_jobs(version)).await;
    }
}

async fn assert_opened(
    directory: &tempfile::TempDir,
    version: usize,
    expected: &Map<String, Value>,
) {
    let server = Process::start(directory.path(), &[("RECLAIM_SEC", "0")]);
    let client = &server.client;
    let is_open = |state: &Value| state["status"] == "queued" || state["status"] == "running";
    for (job, state) in expected {
        let now = essence(&client.job(job).await);
        if is_open(state) {
            assert_eq!(
                now["completed"], state["completed"],
                "schema {version}: {job}"
            );
            assert_eq!(
                now["controlState"], state["controlState"],
                "schema {version}: {job}"
            );
        } else {
            assert_eq!(now, *state, "schema {version}: {job}");
        }
    }
    let list = client.get("/api/workers?all=1").await.json();
    assert_eq!(
        list["away"][0]["workerId"], "worker-native",
        "schema {version}"
    );
    // The worker id still belongs to its original secret.
    let invite = client.invite().await;
    let thief = Offer {
        secret: 2,
        credit: 0,
        ..Offer::invited(&invite)
    };
    let thief = Worker::offer(&server.url, &thief).await;
    assert_ne!(thief.welcome().worker.as_str(), "worker-native");
    thief.vanish().await;

    // Unfinished jobs run to completion.
    let mut worker = Worker::join(&server.url, &invite).await;
    for (job, _) in expected.iter().filter(|(_, state)| is_open(state)) {
        let _ = client
            .post(&format!("/api/jobs/{job}/resume"), &json!({}))
            .await;
        while client.job_without_result(job).await["status"] != "done" {
            compute(&mut worker).await;
        }
        let sum = SHARDS * (SHARDS - 1) / 2;
        let result = client.job(job).await["result"]["aggregate"].clone();
        assert_eq!(
            result,
            json!({"hits": sum, "samples": SHARDS}),
            "schema {version}"
        );
    }
}
