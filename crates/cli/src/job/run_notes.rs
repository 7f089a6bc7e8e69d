//! Notes printed after a `run-js` result: truncated output, failed shards, and the location of an error.

use indicatif::HumanCount;
use sdk::Client;
use serde_json::Value;
use ureq::http::Method;

use crate::terminal::output;

/// The prefix of an error's position in a stack trace.
const POSITION_PREFIX: &str = "job.js:";

/// Prints the notes for a finished job.
pub(crate) fn report(client: &Client, job: &str, state: &Value) {
    let notes = match state["task"]["shards"]["failed"].as_u64() {
        Some(failed) if failed > 0 => vec![of_shards(client, job, state, failed)],
        Some(_) => Vec::new(),
        None => of_run(&state["result"]),
    };
    for note in notes {
        output::err(&format!("Note: {}", output::one_line(&note)));
    }
}

/// Returns the notes for a single run's envelope, and none for any other result.
pub(crate) fn of_run(run: &Value) -> Vec<String> {
    let mut notes = Vec::new();
    let stack = run["error"]["stack"].as_str().unwrap_or_default();
    // A compile error's stack starts with the position, which its message already has.
    if let Some((_, position)) = stack
        .split_once(POSITION_PREFIX)
        .filter(|(before, _)| !before.is_empty())
    {
        let mut numbers = position.split(|it: char| !it.is_ascii_digit());
        if let (Some(line), Some(column)) = (numbers.next(), numbers.next()) {
            notes.push(format!("it was thrown in line {line}, column {column}"));
        }
    }
    let reported = run["notes"].as_array().into_iter().flatten();
    notes.extend(reported.filter_map(Value::as_str).map(str::to_owned));
    let dropped = run["stats"]["droppedLogs"].as_u64().unwrap_or(0);
    if dropped > 0 {
        let kept = run["logs"].as_array().map_or(0, Vec::len);
        let dropped = HumanCount(dropped);
        notes.push(format!(
            "{dropped} earlier lines of output were dropped; the last {kept} are kept"
        ));
    }
    if run["output"]["truncated"] == true {
        notes.push("the output was longer: this is its beginning".to_owned());
    }
    notes
}

/// Describes how many shards failed, with the first one's error if the server still has it.
fn of_shards(client: &Client, job: &str, state: &Value, failed: u64) -> String {
    let total = HumanCount(state["task"]["shards"]["total"].as_u64().unwrap_or(0));
    let why = first_failure(client, job).map_or_else(String::new, |(shard, error)| {
        format!("; shard {shard} for example: {error}")
    });
    format!("{} of {total} shards failed{why}", HumanCount(failed))
}

fn first_failure(client: &Client, job: &str) -> Option<(u64, String)> {
    /// Limit on the pages of events that are searched.
    const MAX_PAGES: usize = 40;
    let mut after = 0;
    for _ in 0..MAX_PAGES {
        let path = format!("/api/jobs/{job}/events?limit=256&after={after}");
        let page: Value = client.ask(Method::GET, &path, None).ok()?.json()?;
        let events = page["events"].as_array()?;
        if let Some(event) = events.iter().find(|event| event["type"] == "shard_failed") {
            let error = event["error"].as_str()?.to_owned();
            return Some((event["shardIndex"].as_u64()?, error));
        }
        after = events.last()?["seq"].as_u64()?;
        if page["hasMore"] != true {
            return None;
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::of_run;

    #[test]
    fn notes_report_error_position_and_truncated_output() {
        let run = json!({
            "ok": false, "logs": ["[log] 2"], "notes": ["-0 became 0"], "stats": {"droppedLogs": 49_840},
            "output": {"text": "[log] 2", "truncated": true},
            "error": {"message": "x", "stack": "Error: x\n    at eval (job.js:12:5)\n    at job.js:1:1"},
        });
        assert_eq!(
            of_run(&run),
            [
                "it was thrown in line 12, column 5",
                "-0 became 0",
                "49,840 earlier lines of output were dropped; the last 1 are kept",
                "the output was longer: this is its beginning",
            ]
        );
        let compiled = json!({"error": {"message": "x (line 1, column 2)", "stack": "job.js:1:2"}});
        assert!(of_run(&compiled).is_empty() && of_run(&json!(42)).is_empty());
    }
}
