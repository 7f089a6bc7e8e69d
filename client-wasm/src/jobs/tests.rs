//! Tests of the rows for given responses.

use http_api::IsoTime;
use serde_json::{Value, from_str, json};
use shared::ids::ClientSessionId;

use super::*;

fn job(created: u64, failures: u64, shards: Value) -> Value {
    let completed = shards["completed"].as_u64().unwrap_or(1);
    json!({
        "condition": {"outcome": JobOutcome::of_counts(completed - failures, failures)},
        "jobId": format!("0b1e0000-0000-4000-8000-{created:012}"), "status": "done", "controlState": "running",
        "executionModel": "single", "createdAt": IsoTime(UnixMillis(created)), "failures": failures,
        "task": {
            "op": "run_js", "executionModel": "single", "controlState": "running", "timeoutMs": 0, "codeBytes": 8,
            "hasArgs": true, "seed": "7", "random": "seeded", "shards": shards,
        },
    })
}

fn page(jobs: &[Value], scripts: &[Value], limit: usize) -> Page {
    let lists = json!({"jobs": jobs, "sessions": scripts}).to_string();
    Page::merge(
        &from_str(&lists).unwrap(),
        &from_str(&lists).unwrap(),
        "a_b",
        limit,
        UnixMillis(10),
    )
}

#[test]
fn done_job_shows_its_failures() {
    let shards = |completed, failed| json!({"total": 9, "completed": completed, "failed": failed});
    for (job, expected) in [
        (job(1, 0, Value::Null), ["done", ""]),
        (job(1, 1, Value::Null), ["failed", "1 run failed"]),
        (
            job(1, 9, shards(9, 9)),
            ["failed", "0 of 9 shards, 9 failed"],
        ),
        (
            job(1, 1, shards(3, 1)),
            ["partly failed", "2 of 9 shards, 1 failed"],
        ),
    ] {
        let row = page(&[job], &[], 1).rows.remove(0);
        assert_eq!([row.state, &row.counts], expected);
    }
}

#[test]
fn job_in_doubt_shows_the_reason() {
    let mut doubted = job(1, 0, Value::Null);
    doubted["condition"] = json!({"outcome": "doubted", "verdict": "rejected"});
    doubted["doubt"] = "the program looked for a.txt".into();
    let row = page(&[doubted], &[], 1).rows.remove(0);
    assert_eq!(
        [row.state, &row.outlook],
        ["in doubt", "the program looked for a.txt"]
    );
}

#[test]
fn rows_mark_an_endless_loop_and_a_removed_key() {
    let condition = json!({"working": true, "stalled": true, "keyRemoved": true});
    let mut endless = job(1, 0, Value::Null);
    (endless["status"], endless["key"]) = ("running".into(), "ada".into());
    endless["condition"] = condition.clone();
    let time = IsoTime(UnixMillis(2));
    let script = json!({
        "id": ClientSessionId::of("", "a").to_string(), "name": "a.py", "status": "running", "calls": {},
        "key": "ada", "condition": condition, "createdAt": time, "updatedAt": time,
    });
    let rows = page(&[endless], &[script], 2).rows;
    let shown = Vec::from_iter(
        rows.iter()
            .map(|it| (it.state, &*it.outlook, it.owner.as_deref())),
    );
    assert_eq!(
        shown,
        [(
            "no progress",
            "may be in an endless loop",
            Some("ada (removed)")
        ); 2]
    );
}

#[test]
fn each_list_continues_after_its_last_shown_row() {
    let (id, time) = (
        ClientSessionId::of("", "a").to_string(),
        IsoTime(UnixMillis(2)),
    );
    let scripts = [
        json!({"id": id, "name": "a.py", "status": "done", "calls": {}, "createdAt": time, "updatedAt": time}),
    ];
    let jobs = [3, 1].map(|created| job(created, 0, Value::Null));
    let newest = jobs[0]["jobId"].as_str().unwrap();
    assert_eq!(
        [1, 2, 3].map(|limit| page(&jobs, &scripts, limit).next),
        [
            Some(format!("{newest}_b")),
            Some(format!("{newest}_2-{id}")),
            None
        ]
    );
}
