//! Tests of `cluster map`, `run`, `results` and `login` against a mock server.

use std::fs;
use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use crate::routes::{Reply, Request, Routes};
use serde_json::{Value, json};

pub(crate) const JOB: &str = "0b1e7c52-6f0a-4d3b-9a41-2c5d8e7f9013";
const DATASET: &str = "000102030405060708090a0b0c0d0e0f";

pub(crate) fn command(directory: &Path, args: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_cluster"));
    command
        .args(args)
        .current_dir(directory)
        .env_clear()
        .env("HOME", directory)
        .env("TZ", "Asia/Tokyo")
        .env("LC_ALL", "ja_JP.UTF-8")
        .stdin(Stdio::null());
    command
}

pub(crate) fn cluster(server: &Routes, directory: &Path, args: &[&str]) -> Output {
    let server = ["--host", &server.host, "--client-token", "key"];
    command(directory, &[args, &server].concat())
        .output()
        .unwrap()
}

/// Counts the entries of a test's directory. It is also the test's `HOME`, so the cache directories `.cache` and
/// `Library` are not counted.
fn count_entries(directory: &Path) -> usize {
    let names = fs::read_dir(directory).unwrap();
    let names = names.map(|entry| entry.unwrap().file_name());
    names
        .filter(|name| name != ".cache" && name != "Library")
        .count()
}

pub(crate) fn stderr(output: &Output) -> String {
    String::from_utf8(output.stderr.clone()).unwrap()
}

pub(crate) fn job(status: &str, shards: Value, reducer: &Value, result: Value) -> Reply {
    let is_sharded = !shards.is_null();
    let model = if is_sharded { "sharded" } else { "single" };
    let mut task = json!({
        "op": "run_js", "executionModel": model, "controlState": "running", "timeoutMs": 0, "codeBytes": 9,
        "hasArgs": false, "seed": "1", "random": "seeded",
    });
    if is_sharded {
        task["items"] = DATASET.into();
        task["shards"] = shards;
        task["reducer"] = reducer.clone();
    }
    let state = json!({
        "jobId": JOB, "status": status, "controlState": "running", "executionModel": model, "task": task,
        "result": result, "error": null,
    });
    Reply::Json(200, state.to_string())
}

/// Handles the routes that all these mock servers share: the key check, uploads, datasets, submissions, and the
/// look at a job's verdict.
pub(crate) fn common_routes(request: &Request) -> Reply {
    let (method, path) = request.line.split_once(' ').unwrap();
    match (method, path.split('?').next().unwrap()) {
        ("get", "/api/auth/check") => Reply::Json(200, r#"{"ok":true}"#.into()),
        ("get", "/api/sessions") => Reply::Json(200, r#"{"sessions":[]}"#.into()),
        ("get", _) if path.ends_with("?result=none") => {
            job("done", Value::Null, &Value::Null, Value::Null)
        }
        ("put", path) => {
            let hash = path.strip_prefix("/api/files/").unwrap();
            let stored = json!({"hash": hash, "bytes": request.body.len()});
            Reply::Json(201, stored.to_string())
        }
        ("post", "/api/datasets") => {
            let dataset = json!({
                "dataset": DATASET, "items": 3, "bytes": 9, "format": "csv", "notes": ["A line was left out."],
                "columns": [{"name": "zip", "type": "text"}], "createdAt": "2026-01-01T00:00:00.000Z",
                "expiresAt": null, "jobs": 0,
            });
            Reply::Json(201, dataset.to_string())
        }
        ("post", "/api/jobs/run") => {
            let created = json!({
                "jobId": JOB, "status": "running", "controlState": "running", "executionModel": "sharded",
                "note": null,
            });
            Reply::Json(201, created.to_string())
        }
        _ => Reply::Json(404, r#"{"error":"Not found."}"#.into()),
    }
}

/// Mocks a job of three items, the second of which fails. The first results response is cut off mid-line.
fn mapping(request: &Request) -> Reply {
    let one = "{\"index\":0,\"value\":{\"n\": 1.0}}\n";
    let two =
        "{\"index\":1,\"error\":{\"type\":\"TypeError\",\"message\":\"no zip\",\"line\":2}}\n";
    let three = "{\"index\":2,\"value\":3}\n";
    let end = "{\"end\":{\"status\":\"done\",\"items\":3,\"failed\":1}}\n";
    match request.line.as_str() {
        line if line.ends_with("/results?follow=1&from=0") => {
            Reply::Broken(format!("{one}\n{two}{{\"index\":2,\"va"))
        }
        line if line.ends_with("/results?follow=1&from=1") => {
            Reply::Json(200, format!("{two}{three}{end}"))
        }
        line if line.ends_with("/results?follow=1&from=2") => {
            Reply::Json(200, three.to_owned() + end)
        }
        line if line.ends_with("/results?summary=1") => {
            let error = serde_json::from_str::<Value>(two).unwrap()["error"].take();
            let summary = json!({"results": 3, "errors": 1, "nulls": 0, "firstError": [1, error], "notes": [], "namesFiles": false});
            Reply::Json(200, summary.to_string())
        }
        line if line.ends_with("/results?format=csv") => {
            Reply::Json(200, "zip,n,error\n01,1,\n".into())
        }
        line if line == format!("get /api/jobs/{JOB}") => {
            let shards = json!({"total": 3, "completed": 3, "failed": 1});
            job(
                "done",
                shards,
                &json!({"type": "collect"}),
                json!({"items": 3, "failed": 1, "results": "x"}),
            )
        }
        _ => common_routes(request),
    }
}

#[test]
fn directory_of_parquet_parts_is_one_table() {
    let directory = tempfile::tempdir().unwrap();
    let at = |name: &str| directory.path().join(name);
    let fixtures = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../datasets/tests/fixtures/partitioned/."
    );
    assert!(
        Command::new("cp")
            .args(["-r", fixtures])
            .arg(at(""))
            .status()
            .unwrap()
            .success()
    );
    fs::write(at("f.js"), "return item").unwrap();
    fs::write(at("duckdb/_SUCCESS"), "").unwrap();
    fs::create_dir(at("duckdb/_temporary")).unwrap();
    fs::write(at("duckdb/_temporary/0.parquet"), "PAR1").unwrap();
    // Returns the last upload, and the messages.
    let map = |input: &str| {
        let server = Routes::new(mapping);
        let args = Vec::from_iter(
            ["map", "f.js", "--input"]
                .into_iter()
                .chain(input.split(' ')),
        );
        let messages = stderr(&cluster(&server, directory.path(), &args));
        let upload = server.requests("put").pop().map(|it| it.body);
        (
            String::from_utf8_lossy(&upload.unwrap_or_default()).into_owned(),
            messages,
        )
    };
    let rows =
        "{\"n\":1,\"year\":2025,\"city\":\"A/B C\"}\n{\"n\":2,\"year\":2026,\"city\":null}\n";
    for writer in ["duckdb", "polars", "pyarrow", "duckdb/*"] {
        let (upload, messages) = map(&format!("{writer} --format parquet"));
        assert_eq!(upload, rows, "{writer}: {messages}");
        let read = "Read 2 items of parquet: n (number), year (number), city (text)\n";
        assert!(messages.starts_with(read), "{writer}: {messages}");
    }
    assert!(
        map("polars")
            .1
            .contains("--format parquet reads their rows")
    );

    fs::write(at("pyarrow/cut.parquet"), "PAR1").unwrap();
    fs::write(at("pyarrow/README.md"), "Sales").unwrap();
    let (upload, messages) = map("pyarrow --format parquet");
    assert_eq!(upload, rows);
    assert!(
        messages.contains("cut.parquet: ") && messages.contains("Left out 1 file"),
        "{messages}"
    );
    fs::create_dir(at("pyarrow/_delta_log")).unwrap();
    fs::write(at("pyarrow/_delta_log/0.json"), "{}").unwrap();
    assert!(map("pyarrow --format parquet").1.contains("Delta Lake"));
}

mod slow {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn pip_failure_names_its_cause() {
        let directory = tempfile::tempdir().unwrap();
        let code = "# /// script\n# dependencies = ['thing']\n# ///\nimport thing\n";
        fs::write(directory.path().join("f.py"), code).unwrap();
        let server = Routes::new(|request| match request.line.as_str() {
            "get /api/packages" => Reply::Json(200, r#"{"packages":[]}"#.into()),
            "get /blocked/thing/" => Reply::Json(403, String::new()),
            _ => common_routes(request),
        });
        let run = |path: &std::ffi::OsStr, index: &str, expected: &str| {
            let args = [
                "run",
                "f.py",
                "--host",
                &server.host,
                "--client-token",
                "key",
            ];
            let mut run = command(directory.path(), &args);
            run.env("PATH", path).env("PIP_CONFIG_FILE", "/dev/null");
            run.env("PIP_INDEX_URL", format!("{}/{index}/", server.host));
            run.env("PIP_FIND_LINKS", directory.path().join(index));
            let messages = stderr(&run.output().unwrap());
            assert!(messages.contains(expected), "{messages}");
        };
        let path = std::env::var_os("PATH").unwrap();
        run(&path, "blocked", "/blocked/thing/: 403");
        run(&path, "empty", "the package index does not have thing");
        let native = directory.path().join("native");
        fs::create_dir(&native).unwrap();
        fs::write(native.join("thing-1-cp314-cp314-win_amd64.whl"), "").unwrap();
        run(&path, "native", "no wheel of thing that runs in browsers");

        let install = |name: &str, script: &str| {
            fs::write(native.join(name), format!("#!/bin/sh\n{script}")).unwrap();
            fs::set_permissions(native.join(name), PermissionsExt::from_mode(0o755)).unwrap();
        };
        install("python3", "exit 1");
        run(
            native.as_ref(),
            "empty",
            "`python3 -m ensurepip`, or install uv",
        );
        install("uv", "echo uv $1 $4 >&2; exit 1");
        run(native.as_ref(), "empty", "uv run --with=pip");
    }
}

#[test]
fn map_uploads_input_and_survives_a_broken_results_stream() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(
        directory.path().join("score.js"),
        "return item.zip + args.n",
    )
    .unwrap();
    fs::write(directory.path().join("in.csv"), "zip\n01\n02\n03\n").unwrap();
    let server = Routes::new(mapping);
    let args = [
        "map",
        "score.js",
        "--input",
        "in.csv",
        "--types",
        "zip:text",
        "--output",
        "out.ndjson",
        "--arg",
        "n=2",
    ];
    let output = cluster(&server, directory.path(), &args);
    assert_eq!(output.status.code(), Some(4), "{output:?}");
    assert_eq!(output.stdout, b"");
    let message = stderr(&output);
    for line in [
        "Read 3 items of csv: zip (text)\nNote: A line was left out.\n",
        "1 of 3 items failed; the first is item 1: TypeError: no zip (line 2)\n",
    ] {
        assert!(message.contains(line), "{message}");
    }
    let results = fs::read_to_string(directory.path().join("out.ndjson")).unwrap();
    assert_eq!(
        results,
        "{\"index\":0,\"value\":{\"n\": 1.0}}\n\
         {\"index\":1,\"error\":{\"type\":\"TypeError\",\"message\":\"no zip\",\"line\":2}}\n\
         {\"index\":2,\"value\":3}\n"
    );
    assert_eq!(count_entries(directory.path()), 3, "no part is left");
    let sent = server.requests("put /api/files/");
    assert_eq!(sent[0].body, b"zip\n01\n02\n03\n");
    let read = &server.requests("post /api/datasets")[0];
    assert_eq!(
        read.line,
        "post /api/datasets?advice=flags&name=in%2ecsv&types=zip%3atext"
    );
    let pieces: Value = serde_json::from_slice(&read.body).unwrap();
    assert_eq!(
        sent[0].line,
        format!("put /api/files/{}", pieces["files"][0].as_str().unwrap())
    );
    let run: Value =
        serde_json::from_slice(&server.requests("post /api/jobs/run")[0].body).unwrap();
    assert_eq!(
        run,
        json!({"code": "return item.zip + args.n", "args": {"n": 2}, "items": DATASET, "name": "score.js", "timeZone": "Asia/Tokyo", "locale": "ja-JP"})
    );
}

#[test]
fn partial_ndjson_resumes_at_the_first_failed_item() {
    let directory = tempfile::tempdir().unwrap();
    let left = "{\"index\":0,\"value\":\"kept\"}\n{\"index\":1,\"error\":{\"type\":\"E\",\"message\":\"old\"}}\n";
    fs::write(directory.path().join(format!("out.jsonl.{JOB}.part")), left).unwrap();
    let server = Routes::new(mapping);
    let output = cluster(
        &server,
        directory.path(),
        &["results", JOB, "--output", "out.jsonl"],
    );
    assert_eq!(output.status.code(), Some(4), "{output:?}");
    let results = fs::read_to_string(directory.path().join("out.jsonl")).unwrap();
    assert!(results.starts_with(
        "{\"index\":0,\"value\":\"kept\"}\n{\"index\":1,\"error\":{\"type\":\"TypeError\""
    ));
    assert_eq!(results.lines().count(), 3);
    assert!(
        server
            .requests(&format!("get /api/jobs/{JOB}/results?follow=1&from=0"))
            .is_empty()
    );
}

#[test]
fn csv_is_saved_unchanged_and_the_first_failure_is_reported() {
    let directory = tempfile::tempdir().unwrap();
    let server = Routes::new(mapping);
    let output = cluster(
        &server,
        directory.path(),
        &["result", JOB, "--output", "out.csv", "--json"],
    );
    assert_eq!(output.status.code(), Some(4), "{output:?}");
    assert!(
        stderr(&output).contains("item 1: TypeError: no zip"),
        "{output:?}"
    );
    let state: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(state["result"]["failed"], 1);
    let table = fs::read(directory.path().join("out.csv")).unwrap();
    assert_eq!(table, b"zip,n,error\n01,1,\n");
}

#[test]
fn map_reads_and_writes_directories() {
    let directory = tempfile::tempdir().unwrap();
    let pictures = directory.path().join("pictures");
    fs::create_dir_all(pictures.join("b")).unwrap();
    for name in ["a.png", "b/c.png", ".hidden"] {
        fs::write(pictures.join(name), name).unwrap();
    }
    fs::write(directory.path().join("small.js"), "return item.file").unwrap();
    let server = Routes::new(|request| {
        match request.line.as_str() {
        line if line.contains("/results?follow=1") => Reply::Json(
            200,
            "{\"index\":0,\"value\":{\"$bytes\":\"AAEC\"}}\n{\"index\":1,\"value\":{\"$bytes\":\"AwQF\"}}\n\
             {\"end\":{\"status\":\"done\",\"items\":2,\"failed\":0}}\n"
                .into(),
        ),
        line if line.contains("/items?from=0") => Reply::Json(
            200,
            r#"{"items":[{"name":"a.png"},{"name":"b/c.png"}],"next":null}"#.into(),
        ),
        _ => mapping(request),
    }
    });
    let args = [
        "map", "small.js", "--input", "pictures", "--output", "small",
    ];
    let output = cluster(&server, directory.path(), &args);
    assert_eq!(output.status.code(), Some(0), "{output:?}");
    let result = |name: &str| fs::read(directory.path().join("small").join(name)).unwrap();
    assert_eq!(
        (result("a.png"), result("b/c.png")),
        (vec![0, 1, 2], vec![3, 4, 5])
    );
    let sent = server.requests("put /api/files/");
    let bodies: Vec<_> = sent.iter().map(|it| it.body.as_slice()).collect();
    let hash = |name: &str| shared::ids::Digest32::of(name.as_bytes());
    let list = format!(
        "{{\"name\":\"a.png\",\"file\":{{\"$file\":\"{}\"}}}}\n{{\"name\":\"b/c.png\",\"file\":{{\"$file\":\"{}\"}}}}\n",
        hash("a.png"),
        hash("b/c.png")
    );
    assert_eq!(bodies.len(), 3, "the hidden file stays here");
    for body in ["a.png", "b/c.png", &list] {
        assert!(bodies.contains(&body.as_bytes()), "{body}");
    }
}

/// Returns cluster metrics with one worker.
fn metrics() -> Value {
    let now = "2026-01-01T00:00:00.000Z";
    let mut worker = json!({
        "workerId": "worker-ab12cd", "connected": true, "state": "busy", "lastSeenMs": 1, "inFlightCount": 3,
        "maxSlots": 4, "availableSlots": 1, "supportsAssignBatch": true, "dispatchScore": 1, "resourceScore": 1,
        "throughputUnitsPerSec": 12.4, "reconnects": 0, "avgDurationMs": 1, "capabilities": null,
        "firstSeenAt": now, "lastJobAt": null,
    });
    let mut totals = json!({"workersTracked": 1, "workersConnected": 1});
    for name in [
        "completedJobs",
        "completedAddJobs",
        "completedRunJsJobs",
        "completedShards",
        "failedJobs",
        "failedShards",
        "contributedUnits",
        "totalDurationMs",
    ] {
        worker[name] = 7.into();
        totals[name] = 7.into();
    }
    let counters = json!({
        "totalJobs": 1, "visibleJobs": 1, "hiddenJobs": 0, "queued": 0, "running": 1, "done": 0, "failed": 0,
        "pausedParents": 0, "cancelledParents": 0, "hiddenQueued": 0, "hiddenRunning": 0,
    });
    json!({
        "now": now,
        "workers": {"now": now, "self": null, "workers": [worker], "totals": totals},
        "runtime": {"now": now, "queueDepth": 0, "activeAssignments": 3, "counters": counters, "jobs": [],
            "activeWorkerShardContexts": {}},
    })
}

/// Returns a server with [`metrics`], whose list of jobs has only `job`.
fn server_listing(job: Value) -> Routes {
    Routes::new(move |request| match request.line.as_str() {
        "get /api/metrics/cluster" => Reply::Json(200, metrics().to_string()),
        line if line.starts_with("get /api/jobs?status=") => {
            Reply::Json(200, json!({"jobs": [job], "next": null}).to_string())
        }
        _ => common_routes(request),
    })
}

#[test]
fn top_says_in_words_that_no_device_is_connected() {
    let directory = tempfile::tempdir().unwrap();
    let server = server_listing(json!({
        "jobId": JOB, "status": "queued", "controlState": "running", "task": {},
        "waiting": "no worker", "condition": {"working": false, "waitsFor": "device"},
    }));
    let page = String::from_utf8(cluster(&server, directory.path(), &["top"]).stdout).unwrap();
    assert!(page.contains("a device: none is connected"), "{page}");
}

#[test]
fn top_and_jobs_list_workers_and_jobs() {
    let directory = tempfile::tempdir().unwrap();
    let task = json!({"name": "score.js", "shards": {"total": 9, "completed": 4, "failed": 1}});
    let job = json!({"jobId": JOB, "status": "running", "controlState": "running", "task": task});
    let server = server_listing(job);
    let page = cluster(&server, directory.path(), &["top"]);
    assert_eq!(page.status.code(), Some(0), "{page:?}");
    let page = String::from_utf8(page.stdout).unwrap();
    for line in [
        "Devices: 1, busy slots: 3 of 4\n",
        &format!("{JOB}  score.js  running  4/9     1\n"),
        "worker-ab12cd  busy   3/4    7     12\n",
    ] {
        assert!(page.contains(line), "{line}{page}");
    }
    let listed = cluster(&server, directory.path(), &["jobs", "--status", "running"]);
    let line = format!("{JOB}  running  4/9 shards  since   score.js      1 failed\n");
    assert_eq!(String::from_utf8(listed.stdout).unwrap(), line);
}

/// Mocks a single run whose envelope has these `ok`, `exitCode` and `error` fields.
fn running(ok: bool, code: u8, error: Value) -> impl Fn(&Request) -> Reply {
    let is_stored = AtomicBool::new(false);
    move |request| match request.line.as_str() {
        line if line.starts_with("put ") => {
            is_stored.store(true, Ordering::Relaxed);
            common_routes(request)
        }
        "post /api/jobs/run" if !is_stored.load(Ordering::Relaxed) => {
            let run: Value = serde_json::from_slice(&request.body).unwrap();
            match run["files"]["model.json"].as_str() {
                Some(hash) => Reply::Json(
                    409,
                    json!({"error": "Files are missing.", "missing": [hash]}).to_string(),
                ),
                None => common_routes(request),
            }
        }
        line if line == format!("get /api/jobs/{JOB}") => {
            let envelope = json!({
                "ok": ok, "exitCode": code, "durationMs": 1, "returnType": "object", "returnValue": {"a": 1},
                "argsType": "null", "logs": [], "output": {"text": "[log] hello", "truncated": false, "bytes": 11},
                "error": error, "notes": [],
            });
            job("done", Value::Null, &Value::Null, envelope)
        }
        _ => common_routes(request),
    }
}

#[test]
fn run_uploads_missing_files_and_prints_the_return_value() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("model.json"), "{}").unwrap();
    fs::write(directory.path().join("f.js"), "return 1").unwrap();
    let server = Routes::new(running(true, 0, Value::Null));
    let output = cluster(
        &server,
        directory.path(),
        &["run", "f.js", "--file", "model.json"],
    );
    assert_eq!(output.status.code(), Some(0), "{output:?}");
    assert_eq!(output.stdout, b"{\n  \"a\": 1\n}\n");
    assert!(stderr(&output).ends_with("[log] hello\n"));
    assert_eq!(server.requests("put /api/files/")[0].body, b"{}");
}

#[test]
fn each_kind_of_failure_has_its_exit_code() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("f.js"), "return 1").unwrap();
    fs::write(directory.path().join("old.csv"), "a").unwrap();
    let fails = |server: &Routes, args: &[&str], code: i32, words: &str| {
        let output = cluster(server, directory.path(), args);
        assert_eq!(output.status.code(), Some(code), "{output:?}");
        assert_eq!(output.stdout, b"");
        assert!(stderr(&output).contains(words), "{output:?}");
    };
    let error = json!({"type": "RangeError", "message": "no such luck", "stack": "at f.js:1"});
    let threw = Routes::new(running(false, 1, error));
    fails(
        &threw,
        &["run", "f.js"],
        3,
        "RangeError: no such luck\nat f.js:1\n",
    );
    let error = json!({"message": "Execution timeout exceeded", "stack": null});
    let slow = Routes::new(running(false, 124, error));
    fails(
        &slow,
        &["run", "f.js", "--timeout-ms", "5"],
        124,
        "Execution timeout exceeded",
    );
    for (args, words) in [
        (&["run"][..], "Missing PROGRAM"),
        (&["run", "f.js", "--units", "many"], "--units"),
        (
            &["run", "f.js", "--reducer", "median"],
            "--reducer must be one of",
        ),
        (&["run", "f.go"], "devices run JavaScript"),
        (&["map", "f.js"], "Missing --input"),
        (
            &["map", "f.js", "--input", "f.js", "--output", "out"],
            "end the name in",
        ),
        (
            &["map", "f.js", "--input", "f.js", "--output", "no/out.csv"],
            "there is no such directory",
        ),
        (
            &["map", "f.js", "--input", "f.js", "."],
            "mixes files and directories",
        ),
        (
            &["map", "f.js", "--input", ".", "--delimiter", ";"],
            "do not apply to a directory",
        ),
        (
            &[
                "map",
                "f.js",
                "--input=.",
                "--format=parquet",
                "--types=m:text",
            ],
            "takes no other reading options",
        ),
        (
            &[
                "map", "f.js", "--input", "f.js", "--output", "o.xlsx", "--bom",
            ],
            "only apply to CSV",
        ),
        (
            &[
                "map",
                "f.js",
                "--input",
                "f.js",
                "--output",
                "o.csv",
                "--reducer",
                "count",
            ],
            "has one result",
        ),
        (
            &[
                "map",
                "f.js",
                "--input",
                "f.js",
                "old.csv",
                "--output",
                "./old.csv",
            ],
            "same as --input old.csv",
        ),
        (&["results", ""], "Missing JOB"),
        (&["retry"], "Missing JOB"),
    ] {
        fails(&slow, args, 2, words);
    }
    let rejecting =
        Routes::new(|_| Reply::Json(401, r#"{"error":"Unauthorized client token."}"#.into()));
    fails(
        &rejecting,
        &["run", "f.js"],
        5,
        "Unauthorized client token.",
    );
    let cancelled = Routes::new(|request| {
        let Reply::Json(_, state) = job("failed", Value::Null, &Value::Null, Value::Null) else {
            unreachable!()
        };
        match request.line.starts_with("get /api/jobs/") {
            true => Reply::Json(200, state.replacen("\"running\"", "\"cancelled\"", 1)),
            false => common_routes(request),
        }
    });
    fails(&cancelled, &["run", "f.js"], 7, "was cancelled");
    // A port that was just released, so that nothing listens on it.
    let left = std::net::TcpListener::bind("127.0.0.1:0")
        .unwrap()
        .local_addr();
    let left = format!("http://{}", left.unwrap());
    let unreachable_args = ["run", "f.js", "--host", &left, "--client-token", "k"];
    let output = command(directory.path(), &unreachable_args)
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(6), "{output:?}");
}

#[test]
fn login_saves_the_host_and_uses_the_key_only_there() {
    use std::os::unix::fs::PermissionsExt;

    let home = tempfile::tempdir().unwrap();
    let server = Routes::new(common_routes);
    let rejecting =
        Routes::new(|_| Reply::Json(401, r#"{"error":"Unauthorized client token."}"#.into()));
    let output = cluster(&rejecting, home.path(), &["login"]);
    assert_eq!(output.status.code(), Some(5), "{output:?}");
    assert!(
        !home.path().join(".config").exists(),
        "a wrong key is not kept"
    );
    let output = cluster(&server, home.path(), &["login"]);
    assert_eq!(output.status.code(), Some(0), "{output:?}");
    let kept = home.path().join(".config/cluster/login.json");
    assert_eq!(
        fs::metadata(&kept).unwrap().permissions().mode() & 0o777,
        0o600
    );
    let workers = command(home.path(), &["workers"]).output().unwrap();
    assert_eq!(stderr(&workers), "Not found.\n");
    assert_eq!(server.requests("get /api/workers").len(), 1);
    let elsewhere = command(home.path(), &["workers", "--host", &rejecting.host])
        .output()
        .unwrap();
    assert!(
        stderr(&elsewhere).starts_with("Missing client token."),
        "{elsewhere:?}"
    );
    assert!(rejecting.requests("get /api/workers").is_empty());
}

#[test]
fn ctrl_c_prints_the_command_that_fetches_the_results() {
    let directory = tempfile::tempdir().unwrap();
    let server = Routes::new(|request| match request.line.as_str() {
        line if line.contains("/results?follow=1") => {
            std::thread::sleep(Duration::from_secs(20));
            common_routes(request)
        }
        _ => mapping(request),
    });
    let args = [
        "results",
        JOB,
        "--output",
        "o.ndjson",
        "--client-token",
        "k",
        "--host",
        &server.host,
    ];
    let child = command(directory.path(), &args)
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    while server
        .requests(&format!("get /api/jobs/{JOB}/results"))
        .is_empty()
    {
        std::thread::sleep(Duration::from_millis(10));
    }
    let ctrl_c = Command::new("kill")
        .args(["-INT", &child.id().to_string()])
        .status();
    assert!(ctrl_c.unwrap().success());
    let output = child.wait_with_output().unwrap();
    assert_eq!(output.status.code(), Some(130), "{output:?}");
    let back = format!(
        "The job goes on. `cluster results {JOB} --output o.ndjson --host {}` fetches its results",
        server.host
    );
    assert!(stderr(&output).contains(&back), "{output:?}");
}

/// Mocks a finished job without failed items.
fn succeeding(request: &Request) -> Reply {
    match request.line.contains("/results?follow=1") {
        true => Reply::Json(
            200,
            "{\"index\":0,\"value\":1}\n{\"end\":{\"status\":\"done\",\"items\":1,\"failed\":0}}\n"
                .into(),
        ),
        false => mapping(request),
    }
}

#[test]
fn skipped_directory_entries_are_named_and_the_rest_is_processed() {
    use std::os::unix::fs::symlink;

    let directory = tempfile::tempdir().unwrap();
    let input = directory.path().join("in");
    fs::create_dir(&input).unwrap();
    fs::write(directory.path().join("f.js"), "return 1").unwrap();
    for name in [
        "a.txt",
        "film.bin",
        ".hidden",
        "out.ndjson",
        "out.ndjson.job.part",
    ] {
        fs::write(input.join(name), name).unwrap();
    }
    symlink("nowhere", input.join("dangling")).unwrap();
    symlink(".", input.join("loop")).unwrap();
    symlink("..", input.join("elsewhere")).unwrap();
    std::os::unix::net::UnixListener::bind(input.join("socket")).unwrap();
    let server = Routes::new(|request| match request.body == b"film.bin" {
        true => Reply::Json(413, r#"{"error":"Too large."}"#.into()),
        false => succeeding(request),
    });
    let output = cluster(
        &server,
        directory.path(),
        &["map", "--input", "in", "f.js", "--output", "in/out.ndjson"],
    );
    assert_eq!(output.status.code(), Some(4), "{output:?}");
    for line in [
        "Cannot read in/film.bin: Too large.\n",
        "Cannot read in/dangling: ",
        "Cannot read in/elsewhere: it links to a directory elsewhere",
        "2 earlier results in in were left out: out.ndjson, out.ndjson.job.part\n",
        "1 hidden file in in was left out: .hidden\n",
        "1 symbolic link to a directory in in was left out: loop\n",
        "1 pipe, socket or device in in was left out: socket\n",
        "3 input files could not be read",
    ] {
        assert!(
            stderr(&output).contains(line),
            "{line} is not in {}",
            stderr(&output)
        );
    }
    let list = server.requests("put /api/files/").pop().unwrap().body;
    assert_eq!(
        serde_json::from_slice::<Value>(&list).unwrap()["name"],
        "a.txt"
    );
    assert_eq!(
        fs::read(input.join("out.ndjson")).unwrap(),
        b"{\"index\":0,\"value\":1}\n"
    );
}

#[test]
fn several_inputs_are_concatenated_in_order_without_the_malformed_one() {
    let directory = tempfile::tempdir().unwrap();
    for (name, content) in [
        ("f.js", &b"return item"[..]),
        ("a.csv", b"name,n\na,1\n"),
        ("b.csv", b"name;n\r\nb;2\r\n"),
        ("bad.csv", b"name,n\nbad,3\nZo\xeb,4\n"),
        ("c.csv", b"name,n\nc,5\n"),
    ] {
        fs::write(directory.path().join(name), content).unwrap();
    }
    let server = Routes::new(succeeding);
    let output = cluster(
        &server,
        directory.path(),
        &[
            "map", "f.js", "--input", "b.csv", "bad.csv", "a.csv", "--input", "c.csv",
        ],
    );
    assert_eq!(output.status.code(), Some(4), "{output:?}");
    for part in ["Cannot read bad.csv: Line 3", "would garble those in UTF-8"] {
        assert!(stderr(&output).contains(part), "{output:?}");
    }
    let uploads = server.requests("put /api/files/");
    assert_eq!(
        Vec::from_iter(uploads.iter().map(|it| str::from_utf8(&it.body).unwrap())),
        ["{\"name\":\"b\",\"n\":2}\n{\"name\":\"a\",\"n\":1}\n{\"name\":\"c\",\"n\":5}\n"],
        "each row is sent once"
    );
    assert_eq!(server.requests("post /api/datasets").len(), 1);
}

#[test]
fn finished_items_of_a_cancelled_job_are_left_in_a_part_file() {
    let directory = tempfile::tempdir().unwrap();
    let server = Routes::new(|request| {
        let reply = mapping(request);
        let Reply::Json(status, body) = reply else {
            return reply;
        };
        let failed = body.replace("\"done\"", "\"failed\"");
        Reply::Json(status, failed.replace("\"running\"", "\"cancelled\""))
    });
    let args = ["results", JOB, "--output", "out.csv"];
    let output = cluster(&server, directory.path(), &args);
    assert_eq!(output.status.code(), Some(7), "{output:?}");
    let part = directory.path().join(format!("out.csv.{JOB}.part"));
    assert_eq!(fs::read_to_string(part).unwrap(), "zip,n,error\n01,1,\n");
    assert!(!directory.path().join("out.csv").exists());
}

#[test]
fn a_table_that_cannot_be_written_names_the_command_that_works() {
    let directory = tempfile::tempdir().unwrap();
    let server = Routes::new(|request| match request.line.ends_with("format=xlsx") {
        true => Reply::Json(
            400,
            json!({
                "error": "A text is too long.", "type": "urn:cluster:problem:needs-csv",
                "title": "Bad request", "status": 400, "detail": "A text is too long.",
            })
            .to_string(),
        ),
        false => mapping(request),
    });
    let output = cluster(
        &server,
        directory.path(),
        &["results", JOB, "--output", "out.xlsx"],
    );
    let expected = format!(
        "A text is too long. The results are kept: get them with `cluster results {JOB} --output out.csv --host {}`\n",
        server.host
    );
    assert_eq!((output.status.code(), stderr(&output)), (Some(1), expected));
    assert_eq!(count_entries(directory.path()), 0);
}

#[test]
fn the_same_command_resumes_its_job_after_a_signal_or_a_closed_pipe() {
    for (signal, status) in [
        (Some("-INT"), Some(130)),
        (Some("-KILL"), None),
        (None, Some(0)),
    ] {
        let directory = tempfile::tempdir().unwrap();
        fs::write(directory.path().join("f.js"), "return 1").unwrap();
        fs::write(directory.path().join("in.txt"), "1").unwrap();
        let has_ended = std::sync::Arc::new(AtomicBool::new(false));
        let ended = has_ended.clone();
        let server = Routes::new(move |request| match request.line.as_str() {
            _ if ended.load(Ordering::Relaxed) => succeeding(request),
            line if line.ends_with("follow=1&from=0") => {
                Reply::Broken("{\"index\":0,\"value\":1}\n".into())
            }
            line if line.contains("follow=1") => Reply::Cut,
            line if line == format!("get /api/jobs/{JOB}") => {
                let shards = json!({"total": 2, "completed": 1, "failed": 0});
                job("running", shards, &json!({"type": "collect"}), Value::Null)
            }
            _ => common_routes(request),
        });
        let map = ["map", "f.js", "--input", "in.txt"];
        let (reader, writer) = std::io::pipe().unwrap();
        let _reader = signal.map(|_| reader);
        let args = [&map[..], &["--host", &server.host, "--client-token", "key"]].concat();
        let child = command(directory.path(), &args)
            .stdout(writer)
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        if let Some(signal) = signal {
            while server
                .requests(&format!("get /api/jobs/{JOB}/results"))
                .is_empty()
            {
                std::thread::sleep(Duration::from_millis(10));
            }
            assert!(
                Command::new("kill")
                    .args([signal, &child.id().to_string()])
                    .status()
                    .unwrap()
                    .success()
            );
        }
        let output = child.wait_with_output().unwrap();
        assert_eq!(output.status.code(), status, "{output:?}");
        let says_so = stderr(&output).contains("The job goes on.");
        assert_eq!(says_so, status.is_some(), "{output:?}");

        has_ended.store(true, Ordering::Relaxed);
        let submits = |args: &[&str]| {
            let before = server.requests("post /api/jobs/run").len();
            let output = cluster(&server, directory.path(), args);
            assert_eq!(output.stdout, b"{\"index\":0,\"value\":1}\n", "{output:?}");
            server.requests("post /api/jobs/run").len() > before
        };
        assert!(
            submits(&[&map[..], &["--args-json", r#"{"n":2}"#]].concat()),
            "other arguments"
        );
        fs::write(directory.path().join("in.txt"), "2").unwrap();
        assert!(submits(&map), "other input");
        fs::write(directory.path().join("in.txt"), "1").unwrap();
        assert!(!submits(&map), "the same command");
        assert!(submits(&map), "the job was fetched to its end");
    }
}

fn hash(content: &str) -> String {
    shared::ids::Digest32::of(content.as_bytes()).to_string()
}

const STORED: &str = "0123456789";

/// Mocks four large results: an interrupted download, rows in a JSON file, a missing file and a damaged one.
fn storing(request: &Request) -> Reply {
    let file = |content| json!({"$file": hash(content)});
    let rows = json!({"$rows": [{"image": file(STORED)}, 2]}).to_string();
    let line = request.line.as_str();
    if line.contains("/results?follow=1") {
        let large = json!({"$file": hash(&rows), "json": true});
        let values = [file(STORED), large, file("missing"), file("damaged")];
        let lines = (0..).zip(values);
        let lines =
            lines.map(|(index, value)| format!("{}\n", json!({"index": index, "value": value})));
        let end = "{\"end\":{\"status\":\"done\",\"items\":4,\"failed\":0}}\n";
        return Reply::Json(200, lines.collect::<String>() + end);
    }
    if line.contains("/items?") {
        let items = ["a.in", "b.in", "c.in", "d.in"].map(|name| json!({"name": name}));
        return Reply::Json(200, json!({"items": items, "next": null}).to_string());
    }
    match (line.strip_prefix("get /api/files/"), request.range_start) {
        (Some(it), None) if it == hash(STORED) => Reply::Broken(STORED[..4].into()),
        (Some(it), Some(start)) if it == hash(STORED) => Reply::Json(206, STORED[start..].into()),
        (Some(it), _) if it == hash(&rows) => Reply::Json(200, rows),
        (Some(it), _) if it == hash("damaged") => Reply::Json(200, "other".into()),
        _ => mapping(request),
    }
}

#[test]
fn large_results_are_resumed_and_verified_and_a_bad_one_fails_alone() {
    let directory = tempfile::tempdir().unwrap();
    let (server, root) = (Routes::new(storing), directory.path());
    let read = |name| fs::read_to_string(root.join(name)).unwrap();
    let starts = || {
        let requests = server.requests(&format!("get /api/files/{}", hash(STORED)));
        Vec::from_iter(requests.iter().map(|request| request.range_start))
    };
    // An interrupted command left a part, and it is damaged.
    fs::create_dir(root.join("out")).unwrap();
    fs::write(root.join(format!("out/.{}.part", hash(STORED))), "01x").unwrap();
    let args = [
        "results",
        JOB,
        "--output",
        "out",
        "--output-name",
        "{stem}.bin",
    ];
    let output = cluster(&server, root, &args);
    assert_eq!(output.status.code(), Some(4), "{output:?}");
    let missing = format!("the file {} is not on the server", hash("missing"));
    let summary = format!("2 of 4 results could not be saved; the first is item 2: {missing}");
    assert!(stderr(&output).contains(&summary), "{output:?}");
    let image = json!({"image": {"$bytes": "MDEyMzQ1Njc4OQ=="}});
    assert_eq!(read("out/a.bin"), STORED);
    assert_eq!(read("out/b.bin"), format!("{image}\n2\n"));
    assert_eq!(fs::read_dir(root.join("out")).unwrap().count(), 2);
    assert_eq!(starts(), [Some(3), None, Some(4), None, Some(4)]);
    cluster(&server, root, &args);
    assert_eq!(starts().len(), 7, "a.bin is not downloaded again");

    let output = cluster(&server, root, &["results", JOB, "--output", "out.json"]);
    assert_eq!(output.status.code(), Some(4), "{output:?}");
    let error = |message| json!({"type": "ResultUnavailable", "message": message});
    let damaged = format!("the file {} arrived with another SHA-256", hash("damaged"));
    assert_eq!(
        serde_json::from_str::<Value>(&read("out.json")).unwrap(),
        json!([
            {"index": 0, "value": image["image"]},
            {"index": 1, "rows": [image, 2]},
            {"index": 2, "error": error(missing)},
            {"index": 3, "error": error(damaged)},
        ])
    );
}

#[test]
fn invalid_output_name_is_rejected_before_submission() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("f.js"), "return 1").unwrap();
    let server = Routes::new(storing);
    for (output, name, problem) in [
        ("out", "../{stem}", "without '..'"),
        ("out", "/tmp/{stem}", "relative path"),
        ("out", "{stem", "without a }"),
        ("out", "{city}.txt", "no such column"),
        ("out.csv", "{stem}", "a directory or a .zip file"),
    ] {
        let args = [
            "map",
            "f.js",
            "--input",
            "f.js",
            "--output",
            output,
            "--output-name",
            name,
        ];
        let output = cluster(&server, directory.path(), &args);
        assert_eq!(output.status.code(), Some(2), "{output:?}");
        assert!(stderr(&output).contains(problem), "{output:?}");
    }
    assert!(server.requests("post /api/jobs").is_empty());
}

fn log_line(seq: u64, text: &str) -> String {
    format!("{}\n", json!({"seq": seq, "shard": 0, "line": text}))
}

#[test]
fn logs_are_followed_across_a_broken_connection() {
    let directory = tempfile::tempdir().unwrap();
    let server = Routes::new(|request| match request.line.rsplit('/').next().unwrap() {
        "logs?after=0&follow=1" => Reply::Broken(log_line(1, "[log] a") + "\n{\"seq\":2,"),
        "logs?after=0" => Reply::Json(200, log_line(1, "[log] a\u{9b}")),
        "logs?after=1" => Reply::Json(200, log_line(4, "[log] b\u{1b}\nc")),
        JOB => job("done", Value::Null, &Value::Null, Value::Null),
        _ => common_routes(request),
    });
    let followed = cluster(&server, directory.path(), &["logs", JOB, "--follow"]);
    assert!(followed.status.success(), "{followed:?}");
    assert!(stderr(&followed).ends_with("dropped here: 2\n"));
    assert_eq!(
        String::from_utf8(followed.stdout).unwrap(),
        "shard 0: [log] a\nshard 0: [log] b\u{fffd}\nshard 0: c\n"
    );
    let stored = cluster(&server, directory.path(), &["logs", JOB, "--json"]);
    assert_eq!(
        stored.stdout,
        b"{\"seq\":1,\"shard\":0,\"line\":\"[log] a\\u009b\"}\n"
    );
}

#[test]
fn a_run_prints_each_line_once_and_sends_its_requirements() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("a.js"), "return 1").unwrap();
    // The job ends once the command has read its first line and asks for more.
    let is_read = AtomicBool::new(false);
    let server = Routes::new(
        move |request| match request.line.rsplit('/').next().unwrap() {
            "logs?after=0&follow=1" => Reply::Json(200, log_line(1, "[log] early")),
            "logs?after=1&follow=1" => {
                is_read.store(true, Ordering::SeqCst);
                Reply::Json(200, String::new())
            }
            JOB if is_read.load(Ordering::SeqCst) => {
                let run = json!({
                    "ok": true, "exitCode": 0, "durationMs": 1, "returnType": "number", "argsType": "object",
                    "returnValue": 1, "logs": [], "error": null, "notes": [],
                    "output": {"text": "[log] early\n[log] late", "truncated": false, "bytes": 22},
                });
                job("done", Value::Null, &Value::Null, run)
            }
            JOB => job("running", Value::Null, &Value::Null, Value::Null),
            _ => common_routes(request),
        },
    );
    let args =
        Vec::from_iter("run a.js --gpu --feature simd --feature gc --memory-mb 9".split(' '));
    let output = cluster(&server, directory.path(), &args);
    assert_eq!(
        stderr(&output),
        format!("Job {JOB}\n[log] early\n[log] late\n")
    );
    let sent: Value =
        serde_json::from_slice(&server.requests("post /api/jobs/run")[0].body).unwrap();
    assert_eq!(
        sent["requires"],
        json!({"memoryMb": 9, "gpu": true, "features": ["simd", "gc"]})
    );
}

/// Returns the items that the last upload lists.
fn listed_items(server: &Routes) -> String {
    String::from_utf8(server.requests("put /api/files/").pop().unwrap().body).unwrap()
}

#[test]
fn each_file_is_an_item_if_the_format_or_the_placeholder_asks_for_it() {
    let directory = tempfile::tempdir().unwrap();
    let root = directory.path();
    fs::create_dir(root.join("in")).unwrap();
    for name in ["p.wasm", "in/a.svg", "in/b.svg", "in/c.txt"] {
        fs::write(root.join(name), name).unwrap();
    }
    fs::write(root.join("rows.csv"), "in,n\nx,1\n").unwrap();
    let server = Routes::new(succeeding);
    let map = |flags: &str| {
        let line = format!(
            "map p.wasm --host {} --client-token key --input {flags}",
            server.host
        );
        command(root, &Vec::from_iter(line.split(' ')))
            .output()
            .unwrap()
    };
    let item = |name: &str| json!({"name": name, "file": {"$file": hash(&format!("in/{name}"))}});
    let files = format!("{}\n{}\n", item("a.svg"), item("b.svg"));
    for (flags, expected) in [
        ("in/a.svg in/b.svg --format files", files.as_str()),
        ("in/*.svg -- -i={in}", &files),
        ("in/a.svg -- {{in}}", "in/a.svg"),
        ("in/a.svg --format lines -- {in}", "in/a.svg"),
        ("rows.csv -- {in}", "in,n\nx,1\n"),
    ] {
        let output = map(flags);
        assert_eq!(output.status.code(), Some(0), "{output:?}");
        assert_eq!(listed_items(&server), expected, "{flags}");
    }
    for (flags, problem) in [
        (
            "in/*.svg --format files --output in",
            "could replace the input in/a.svg",
        ),
        ("in/a.svg --format files --header none", "unparsed"),
        ("in/a.svg in", "--format files"),
    ] {
        let output = map(flags);
        assert_eq!(output.status.code(), Some(2), "{output:?}");
        assert!(stderr(&output).contains(problem), "{output:?}");
    }
}

#[test]
fn file_columns_send_each_file_with_its_row() {
    let directory = tempfile::tempdir().unwrap();
    let root = directory.path();
    fs::create_dir_all(root.join("run/reads")).unwrap();
    for name in ["f.js", "1.10", "run/reads/a.fq", "run/reads/unused.fq"] {
        fs::write(root.join(name), name).unwrap();
    }
    let sheet = "id;z;a;dose\n007;reads\\a.fq;1.10;1.50\n008;reads/a.fq;;2\n009;gone.fq;1.10;3\n010;run;;4\n";
    fs::write(root.join("run/sheet.csv"), sheet).unwrap();
    fs::write(
        root.join("sheet.json"),
        r#"[{"a": "1.10", "z": null, "n": 1e5}]"#,
    )
    .unwrap();
    let server = Routes::new(succeeding);
    let map = |sheet: &str, column: &str| {
        let columns = ["--file-column", "a", "--file-column", column];
        cluster(
            &server,
            root,
            &[&["map", "f.js", "--input", sheet][..], &columns].concat(),
        )
    };
    let file = |path: &str, cell: &str| json!({"$file": hash(path), "name": cell});
    let number = file("1.10", "1.10");
    let [windows, unix] = ["reads\\a.fq", "reads/a.fq"].map(|cell| file("run/reads/a.fq", cell));

    let output = map("run/sheet.csv", "z");
    assert_eq!(output.status.code(), Some(4), "{output:?}");
    let first = format!(r#"{{"id":"007","z":{windows},"a":{number},"dose":1.50}}"#);
    let second = format!(r#"{{"id":"008","z":{unix},"a":null,"dose":2}}"#);
    assert_eq!(listed_items(&server), format!("{first}\n{second}\n"));
    assert_eq!(server.requests("put /api/files/").len(), 3);
    for line in [
        "and are read from run\n",
        "Cannot read gone.fq, which row 3 of run/sheet.csv names: ",
        "Cannot read run, which row 4 of run/sheet.csv names: it is not a regular file\n",
        "left out 2 rows",
    ] {
        assert!(stderr(&output).contains(line), "{line}: {output:?}");
    }

    assert_eq!(map("sheet.json", "z").status.code(), Some(0));
    let item = listed_items(&server);
    assert!(
        item.contains(&number.to_string()) && item.contains("1e5"),
        "{item}"
    );
    for sheet in ["run/sheet.csv", "sheet.json"] {
        let problem = "--file-column reads is not one of its columns, which are ";
        assert!(stderr(&map(sheet, "reads")).contains(problem), "{sheet}");
    }
}

#[test]
fn too_many_job_files_are_rejected_before_any_request() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("f.js"), "return 1").unwrap();
    fs::create_dir(directory.path().join("lib")).unwrap();
    for number in 0..200 {
        fs::write(directory.path().join(format!("lib/{number}")), "").unwrap();
    }
    let flags = Vec::from_iter((0..101).map(|number| format!("--file=d{number}=lib")));
    let args = ["run", "f.js"]
        .into_iter()
        .chain(flags.iter().map(String::as_str));
    let server = Routes::new(succeeding);
    let output = cluster(&server, directory.path(), &Vec::from_iter(args));
    assert_eq!(output.status.code(), Some(2), "{output:?}");
    let problem = "--file d100=lib brings the job to 20,200 files, and the limit is 20,000";
    assert!(stderr(&output).contains(problem), "{output:?}");
    assert!(server.requests("").is_empty());
}

#[test]
fn note_on_any_result_is_shown_with_a_table_and_with_a_reducer() {
    const ITEMS: u64 = 300;
    let server = |reducer: Value, result: Value| {
        Routes::new(move |request| match request.line.as_str() {
            line if line.ends_with("/results?format=csv") => Reply::Json(200, "n\n".into()),
            line if line.ends_with("/results?summary=1") => {
                let notes = json!([[ITEMS - 1, "The job lacks a.bin"]]);
                let summary = json!({"results": ITEMS, "errors": 0, "nulls": 0, "notes": notes, "namesFiles": false});
                Reply::Json(200, summary.to_string())
            }
            line if line.contains("/logs?") => {
                let line =
                    json!({"seq": 1, "shard": ITEMS - 1, "line": "[note] The job lacks a.bin"});
                Reply::Json(200, format!("{line}\n"))
            }
            line if line == format!("get /api/jobs/{JOB}") => {
                let shards = json!({"total": ITEMS, "completed": ITEMS, "failed": 0});
                job("done", shards, &reducer, result.clone())
            }
            _ => common_routes(request),
        })
    };
    let directory = tempfile::tempdir().unwrap();
    for (reducer, file) in [("collect", "out.csv"), ("count", "out.json")] {
        let server = server(json!({"type": reducer}), json!({"items": ITEMS}));
        let output = cluster(
            &server,
            directory.path(),
            &["results", JOB, "--output", file],
        );
        assert!(output.status.success(), "{output:?}");
        let notes = stderr(&output)
            .matches("Note: item 299: The job lacks a.bin")
            .count();
        assert_eq!(notes, 1, "{output:?}");
    }
}

#[test]
fn failed_read_of_logged_notes_is_retried_or_reported() {
    let directory = tempfile::tempdir().unwrap();
    for (status, message) in [
        (503, "Note: item 0: The job lacks a.bin"),
        (500, "the job's notes could not be read"),
    ] {
        let has_failed = AtomicBool::new(false);
        let server = Routes::new(move |request| match request.line.as_str() {
            line if line.contains("/logs?") => match has_failed.swap(true, Ordering::Relaxed) {
                false => Reply::Json(status, r#"{"error":"Failed."}"#.into()),
                true => {
                    let line = json!({"seq": 1, "shard": 0, "line": "[note] The job lacks a.bin"});
                    Reply::Json(200, format!("{line}\n"))
                }
            },
            line if line == format!("get /api/jobs/{JOB}") => {
                let shards = json!({"total": 1, "completed": 1, "failed": 0});
                job(
                    "done",
                    shards,
                    &json!({"type": "count"}),
                    json!({"items": 1}),
                )
            }
            _ => common_routes(request),
        });
        let output = cluster(&server, directory.path(), &["results", JOB]);
        assert!(output.status.success(), "{output:?}");
        assert!(stderr(&output).contains(message), "{output:?}");
    }
}

#[test]
fn files_that_the_server_lists_are_not_uploaded_unless_they_vanish() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("p.js"), "return 1").unwrap();
    fs::create_dir(directory.path().join("in")).unwrap();
    for number in 0..200 {
        fs::write(
            directory.path().join(format!("in/{number}")),
            number.to_string(),
        )
        .unwrap();
    }
    let was_listed = AtomicBool::new(false);
    let server = Routes::new(move |request| {
        if !request.line.starts_with("get /api/files?") {
            return mapping(request);
        }
        // File 0 is new, and file 1 expires after the first listing.
        let first = 1 + u32::from(was_listed.swap(true, Ordering::Relaxed));
        let files = (first..200).map(|number| {
            json!({
                "hash": hash(&number.to_string()), "bytes": 1, "createdAt": "2026-01-01T00:00:00.000Z",
                "expiresAt": null, "jobs": 0,
            })
        });
        Reply::Json(
            200,
            json!({"files": Vec::from_iter(files), "next": null}).to_string(),
        )
    });
    let output = cluster(&server, directory.path(), &["map", "p.js", "--input", "in"]);
    let sent = server.requests("put /api/files/");
    assert_eq!(sent.len(), 3, "{output:?}");
    assert_eq!([&sent[0].body[..], &sent[1].body[..]], [b"0", b"1"]);
    assert_eq!(String::from_utf8_lossy(&sent[2].body).lines().count(), 200);
}

#[test]
fn nothing_is_uploaded_for_another_api_revision_or_an_unknown_group() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("job.js"), "return item").unwrap();
    fs::write(directory.path().join("in.csv"), "a\n1\n").unwrap();
    let with_config = |config: Value| {
        Routes::bare(move |request| match request.line.as_str() {
            "get /api/public-config" => Reply::Json(200, config.to_string()),
            "get /api/groups" => {
                Reply::Json(200, r#"{"groups":[{"name":"lab","workers":0}]}"#.into())
            }
            _ => common_routes(request),
        })
    };
    let (released, later) = (
        with_config(json!({})),
        with_config(json!({"apiRevision": 1000})),
    );
    let current = Routes::new(|request| match request.line.as_str() {
        "get /api/groups" => {
            Reply::Json(200, r#"{"groups":[{"name":"office","workers":0}]}"#.into())
        }
        _ => common_routes(request),
    });
    for (server, line, message) in [
        (&released, "run job.js --private", "Upgrade the server"),
        (
            &released,
            "map job.js --input in.csv --group lab",
            "Upgrade the server",
        ),
        (
            &released,
            "run-js --code 1 --group lab",
            "Upgrade the server",
        ),
        (&released, "invite --group lab", "Upgrade the server"),
        (
            &released,
            "submit --a 1 --b 2",
            "has API revision 1, and this client has",
        ),
        (&later, "map job.js --input in.csv", "Upgrade the client"),
        (&current, "run job.js --verify-on lab", "no group 'lab'"),
        (
            &current,
            "map job.js --input in.csv --group lab",
            "has: office",
        ),
        (&current, "run job.js --group Lab", "a-z 0-9"),
    ] {
        let output = cluster(server, directory.path(), &Vec::from_iter(line.split(' ')));
        assert!(
            !output.status.success() && stderr(&output).contains(message),
            "{line}: {output:?}"
        );
        assert_eq!(
            server.requests("").len(),
            server.requests("get ").len(),
            "{line}"
        );
    }
    let bare = cluster(&current, directory.path(), &["invite", "--group"]);
    assert!(!bare.status.success() && current.requests("post").is_empty());
}
