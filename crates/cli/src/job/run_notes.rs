//! Notes printed after a `run-js` result: truncated output, failed shards, and the location of an error.

use http_api::{JobOutcome, JobShards, ShardCounts};
use indicatif::HumanCount;
use sdk::Client;
use sdk::views::{JobWithResult, RunView};

use crate::terminal::output;

/// The prefix of an error's position in a stack trace.
const POSITION_PREFIX: &str = "job.js:";

/// Prints the notes for a finished job.
pub(crate) fn report(client: &Client, job: &str, state: &JobWithResult) {
    let notes = match state.parsed.task.shards {
        Some(shards) if shards.failed > 0 => vec![of_shards(client, job, shards)],
        Some(_) if state.parsed.condition.outcome == Some(JobOutcome::NoHit) => {
            vec!["the search found nothing".to_owned()]
        }
        Some(_) => Vec::new(),
        None => RunView::of(state.result()).map_or_default(of_run),
    };
    print(&notes);
}

/// Prints each note on a line of stderr.
pub(crate) fn print(notes: &[String]) {
    for note in notes {
        output::err(&format!("Note: {}", output::one_line(note)));
    }
}

/// Prints the error of the first failed shard.
pub(crate) fn print_example(client: &Client, job: &str) {
    if let Some((shard, error)) = first_failure(client, job) {
        print(&[format!("shard {shard}, for example, failed with {error}")]);
    }
}

fn of_run(run: RunView) -> Vec<String> {
    let mut notes = Vec::new();
    let stack = run.error.and_then(|it| it.stack).unwrap_or_default();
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
    notes.extend(run.notes);
    let dropped = run.stats.map_or(0, |it| it.dropped_logs);
    if dropped > 0 {
        let kept = run.logs.len();
        let dropped = HumanCount(dropped.into());
        notes.push(format!(
            "{dropped} earlier lines of output were dropped; the last {kept} are kept"
        ));
    }
    if run.output.truncated {
        notes.push("the output was longer: this is its beginning".to_owned());
    }
    notes
}

/// Describes how many shards failed, with the first one's error.
fn of_shards(client: &Client, job: &str, shards: ShardCounts) -> String {
    let total = HumanCount(shards.total);
    let why = first_failure(client, job).map_or_else(String::new, |(shard, error)| {
        format!("; shard {shard} for example: {error}")
    });
    format!(
        "{} of {total} shards failed{why}",
        HumanCount(shards.failed)
    )
}

fn first_failure(client: &Client, job: &str) -> Option<(u64, String)> {
    let shards: JobShards = client.get(&format!("/api/jobs/{job}/shards")).ok()?;
    let errors = shards.tally?.errors.into_iter();
    errors.map(|it| (it.first_shard, it.message)).min()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{RunView, of_run};

    fn view(result: &serde_json::Value) -> Option<RunView> {
        RunView::of(&serde_json::value::to_raw_value(result).unwrap())
    }

    #[test]
    fn notes_report_error_position_and_truncated_output() {
        let run = json!({
            "ok": false, "exitCode": 1, "logs": ["[log] 2"], "notes": ["-0 became 0"],
            "stats": {"droppedLogs": 49_840, "serializedReturnBytes": 0},
            "output": {"text": "[log] 2", "truncated": true},
            "error": {"message": "x", "stack": "Error: x\n    at eval (job.js:12:5)\n    at job.js:1:1"},
        });
        assert_eq!(
            of_run(view(&run).unwrap()),
            [
                "it was thrown in line 12, column 5",
                "-0 became 0",
                "49,840 earlier lines of output were dropped; the last 1 are kept",
                "the output was longer: this is its beginning",
            ]
        );
        let compiled = json!({
            "ok": false, "exitCode": 1, "error": {"message": "x (line 1, column 2)", "stack": "job.js:1:2"},
        });
        assert!(of_run(view(&compiled).unwrap()).is_empty());
        assert!(view(&json!(42)).is_none());
    }
}
