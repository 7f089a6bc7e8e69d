//! Tests of what `cluster run`, `map` and `jobs` do at the limits of a mock server.

use std::fs::{self, File};

use serde_json::{Value, json};

use crate::programs::{JOB, cluster, common_routes, job, stderr};
use crate::routes::{Reply, Request, Routes};

fn limited(request: &Request) -> Reply {
    if request.line != "get /api/public-config" {
        return common_routes(request);
    }
    let config = json!({
        "apiRevision": http_api::API_REVISION, "maxFileBytes": 1000, "maxStorageBytes": 2500,
        "customJobLimits": {
            "maxCodeBytes": 1024, "maxArgsBytes": 1024, "maxResultBytes": 1024,
            "minTimeoutMs": 0, "maxTimeoutMs": 0, "defaultTimeoutMs": 0,
        },
    });
    Reply::Json(200, config.to_string())
}

#[test]
fn what_is_certain_to_be_refused_is_not_uploaded() {
    let directory = tempfile::tempdir().unwrap();
    let at = |name: &str| directory.path().join(name);
    fs::write(at("f.js"), "return 1").unwrap();
    fs::write(at("rows.csv"), "a\n1\n").unwrap();
    fs::write(at("args.json"), format!("\"{}\"", "x".repeat(2000))).unwrap();
    fs::write(at("long.py"), "#".repeat(5 << 20)).unwrap();
    fs::create_dir(at("many")).unwrap();
    for name in ["a", "b", "c"] {
        fs::write(at("many").join(name), name.repeat(900)).unwrap();
    }
    // These are sparse. Reading the first would take an hour.
    for (name, bytes) in [
        ("film.wasm", 1 << 40),
        ("small", 1001),
        ("book.xlsx", 65 << 20),
    ] {
        File::create(at(name)).unwrap().set_len(bytes).unwrap();
    }
    let too_long = format!("map f.js --input rows.csv --name {}", "n".repeat(121));
    for (command, words) in [
        (
            "run f.js --file film.wasm",
            "a file is 1,000; split it, or raise the server's UPLOAD_MAX_BYTES",
        ),
        ("run film.wasm", "film.wasm has 1,099,511,627,776 bytes"),
        (
            "map f.js --input rows.csv --file small",
            "small has 1,001 bytes",
        ),
        (
            "map f.js --input film.wasm --format files",
            "UPLOAD_MAX_BYTES",
        ),
        ("run long.py", "the limit is 4,194,304"),
        ("run f.js --file many", "STORAGE_MAX_BYTES"),
        (
            "map f.js --input many",
            "The input has 2,700 bytes, and the server's whole storage quota is 2,500",
        ),
        (
            "map f.js --input film.wasm --format lines",
            "STORAGE_MAX_BYTES",
        ),
        (
            "map f.js --input book.xlsx",
            "the limit for a workbook is 67,108,864",
        ),
        (
            "map f.js --input rows.csv --args-json @args.json",
            "CUSTOM_JOB_MAX_ARGS_BYTES",
        ),
        (&too_long, "at most 120 characters"),
        (
            "map f.js --input rows.csv --time-zone Berlin",
            "did you mean Europe/Berlin?",
        ),
        (
            "run f.js --units 200001 --units-per-shard 1 --reducer collect --output a.zip",
            "ZIP archive is 200,000",
        ),
    ] {
        let server = Routes::bare(limited);
        let output = cluster(
            &server,
            directory.path(),
            &Vec::from_iter(command.split(' ')),
        );
        assert!(!output.status.success(), "{command}");
        assert!(stderr(&output).contains(words), "{command}: {output:?}");
        assert!(
            server.requests("put").is_empty() && server.requests("post").is_empty(),
            "{command}"
        );
    }
}

#[test]
fn equal_files_count_once_against_the_quota() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("f.js"), "return 1").unwrap();
    fs::create_dir(directory.path().join("copies")).unwrap();
    for name in ["a", "b", "c"] {
        fs::write(directory.path().join("copies").join(name), [0; 900]).unwrap();
    }
    let args = ["map", "f.js", "--input", "copies", "--detach"];
    let output = cluster(&Routes::bare(limited), directory.path(), &args);
    assert!(output.status.success(), "{output:?}");
}

#[test]
fn run_shows_all_kept_lines_and_counts_the_others() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("f.js"), "return 1").unwrap();
    let server = Routes::new(|request: &Request| {
        let run = json!({
            "ok": false, "exitCode": 1, "durationMs": 1, "returnType": "none", "returnValue": null,
            "argsType": "object", "logs": ["[log] first", "[log] last"],
            "output": {"text": "[log] fi", "truncated": true, "bytes": 8}, "notes": [],
            "error": {"type": "Error", "message": "x", "stack": "Error: x\n    at f (job.js:1:2)\n    at work (sandbox:3:4)"},
            "stats": {"droppedLogs": 40, "serializedReturnBytes": 0},
        });
        match request.line.starts_with(&format!("get /api/jobs/{JOB}")) {
            true => job("done", Value::Null, &Value::Null, run),
            false => common_routes(request),
        }
    });
    let shown = stderr(&cluster(&server, directory.path(), &["run", "f.js"]));
    let expected = "[log] first\n[log] last\nNote: 40 of the lines of output were dropped; the last 2 are kept\n\
                    Error: x\n    at f (job.js:1:2)\n";
    assert!(shown.ends_with(expected), "{shown}");
}

#[test]
fn search_goes_on_past_pages_without_a_match() {
    let directory = tempfile::tempdir().unwrap();
    let server = Routes::new(|request: &Request| {
        let found = json!({
            "jobId": JOB, "status": "done", "controlState": "running", "executionModel": "single",
            "task": {"name": "oldest.js"},
        });
        let page = match request.line.strip_prefix("get /api/jobs?q=old") {
            Some("") => json!({"jobs": [], "next": "a"}),
            Some("&limit=50&after=a") => json!({"jobs": [found], "next": "b"}),
            Some("&limit=49&after=b") => json!({"jobs": [], "next": null}),
            _ => return common_routes(request),
        };
        Reply::Json(200, page.to_string())
    });
    let output = cluster(&server, directory.path(), &["jobs", "--search", "old"]);
    assert!(
        String::from_utf8_lossy(&output.stdout).contains("oldest.js"),
        "{output:?}"
    );
    assert_eq!(stderr(&output), "");
    let output = cluster(
        &server,
        directory.path(),
        &["jobs", "--search", "old", "--json"],
    );
    let list: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(
        (&list["jobs"][0]["jobId"], &list["next"]),
        (&json!(JOB), &Value::Null)
    );
}
