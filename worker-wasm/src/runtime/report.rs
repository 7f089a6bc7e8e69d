//! The parser for executor messages (`sandbox/trampoline/shards/replies.js`), which are untrusted input.
//!
//! It checks format and bounds. `pool` checks that a reported row is pending.

use shared::limits::{MAX_ERROR_CHARS, MAX_LOG_LINE_CHARS, MAX_LOG_LINES, MAX_RESULT_DEPTH};
use shared::stack_trace::without_sandbox_frames;
use shared::wire::{ErrorText, FULL_PROGRESS, Misses, ResultDetails, ResultStatus, ShardResult};

const READY: &str = "ready";
/// Maximum number of truncation notes per result.
const MAX_NOTES: usize = 4;
/// The bytes by which a result's value, logs and error together may exceed the value limit. The trampoline keeps them
/// within that limit; anything beyond this margin would not fit into a frame.
const MAX_DETAIL_BYTES: usize = 48 * 1024;
/// Reported run times are capped at a year.
const MAX_DURATION_US: u64 = 365 * 24 * 3600 * 1_000_000;

/// One message of an executor.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Report {
    /// The executor is hardened, or has loaded its program, and accepts work.
    Ready(ReadyReport),
    /// The language runtime cannot start in this browser, for this reason.
    Unsupported(String),
    /// Outcomes of rows, in the order in which they ran.
    Outcomes(Vec<Outcome>),
    /// The response to a ping: how often job code has asked to be woken since the last one, while there was no work.
    Pong {
        wakeups: u64,
    },
    /// The language runtime's heap has grown to this size, in MB.
    Memory(u32),
    /// The executor runs nothing after the outcomes that follow, because a trap or an error in a worker has left its
    /// program in an unknown state.
    Spent,
    /// The executor skips the remaining rows of its running message, which has taken far longer than estimated.
    Overrun,
    Derived(Derived),
    /// The progress of a running row, up to `FULL_PROGRESS`.
    Progress {
        row: u64,
        progress: u16,
    },
    /// The number of lines that a running row has printed, and the last of them.
    Output {
        row: u64,
        printed: u32,
        lines: Vec<String>,
    },
    /// The buffer before this message is a checkpoint of a running row.
    Checkpoint {
        row: u64,
    },
    /// Whether the executor has outstanding GPU work.
    Gpu {
        is_busy: bool,
    },
}

/// The way in which the buffers of a result reach the server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Delivery {
    /// In the frame.
    Frame,
    /// As files.
    Upload,
    /// As files, and the last buffer has the JSON.
    UploadJson,
}

/// The steps of an executor that derives data from a job's wheels, in their order (see [`super::turns`]).
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Derived {
    /// Asks for a turn, and for the snapshot of this recipe.
    Turn(String),
    /// The buffer before this message is the bytecode of the job's file of this name.
    Cache(String),
    /// The code of wheels runs from now on.
    Compiled,
    /// The job's uploaded wheel of this name takes part from now on.
    Upload(String),
    /// The buffer before this message is the next part of the snapshot.
    SnapshotPart,
    /// Job code runs from now on. This ends the turn, and the snapshot.
    SnapshotEnd { is_whole: bool },
    /// Other executors need not wait any longer. It may come at any time, and more than once.
    TurnEnd,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct ReadyReport {
    /// Globals that should be gone and are not.
    pub(crate) left: Vec<String>,
    /// The name and result of each probe; empty unless the executor was asked to probe.
    pub(crate) probes: Vec<(String, String)>,
}

/// The outcome of one row.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Outcome {
    pub(crate) id: u64,
    pub(crate) result: ShardResult,
    /// The number of buffers that preceded the report, and how to deliver them; `None` if there were none.
    pub(crate) buffers: Option<(usize, Delivery)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the executor sent a malformed report")]
pub(crate) struct Malformed;

/// Parses a message. A result value larger than `max_value_bytes` makes it malformed.
pub(crate) fn parse(text: &str, max_value_bytes: usize) -> Result<Report, Malformed> {
    match text.split_once('\t') {
        Some(("pong", count)) => {
            return count
                .parse()
                .map(|wakeups| Report::Pong { wakeups })
                .or(Err(Malformed));
        }
        Some(("memory", megabytes)) => {
            return megabytes.parse().map(Report::Memory).or(Err(Malformed));
        }
        Some(("turn", recipe)) => return Ok(Report::Derived(Derived::Turn(recipe.into()))),
        Some(("upload", name)) => return Ok(Report::Derived(Derived::Upload(name.into()))),
        Some(("cache", name)) => return Ok(Report::Derived(Derived::Cache(name.into()))),
        None if text == "compiled" => return Ok(Report::Derived(Derived::Compiled)),
        None if text == "snapshot-part" => return Ok(Report::Derived(Derived::SnapshotPart)),
        Some(("snapshot-end", state)) => {
            let is_whole = state == "1";
            return Ok(Report::Derived(Derived::SnapshotEnd { is_whole }));
        }
        None if text == "turn-end" => return Ok(Report::Derived(Derived::TurnEnd)),
        Some(("unsupported", error)) => {
            return Ok(Report::Unsupported(
                error.chars().take(MAX_LOG_LINE_CHARS).collect(),
            ));
        }
        Some(("gpu", state)) => {
            return Ok(Report::Gpu {
                is_busy: state != "0",
            });
        }
        Some(("live", fields)) => return parse_live(fields).ok_or(Malformed),
        None if text == "spent" => return Ok(Report::Spent),
        None if text == "overrun" => return Ok(Report::Overrun),
        Some(_) | None => {}
    }
    let report = match text.strip_prefix(READY) {
        Some(fields) => parse_ready(fields).map(Report::Ready),
        None => text
            .split_terminator('\n')
            .map(|line| parse_line(line, max_value_bytes))
            .collect::<Option<_>>()
            .map(Report::Outcomes),
    };
    report.ok_or(Malformed)
}

/// Parses a live report: a row id, a letter with a number, then any log lines (`sandbox/trampoline/values/live.js`).
fn parse_live(fields: &str) -> Option<Report> {
    let mut fields = fields.split('\t');
    let row = fields.next()?.parse().ok()?;
    let (letter, number) = fields.next()?.split_at_checked(1)?;
    let number: u32 = number.parse().ok()?;
    let mut details = ResultDetails::default();
    fields.try_for_each(|field| add_detail(&mut details, field))?;
    Some(match letter {
        "p" => Report::Progress {
            row,
            progress: number.min(FULL_PROGRESS.into()) as u16,
        },
        "o" => Report::Output {
            row,
            printed: number,
            lines: details.logs,
        },
        "c" => Report::Checkpoint { row },
        _ => return None,
    })
}

fn parse_ready(fields: &str) -> Option<ReadyReport> {
    let mut report = ReadyReport::default();
    for field in fields.split('\t').skip(1) {
        if let Some(name) = field.strip_prefix('-') {
            report.left.push(name.into());
        } else {
            let (name, result) = field.strip_prefix('+')?.split_once(' ')?;
            report.probes.push((name.into(), result.into()));
        }
    }
    Some(report)
}

fn parse_line(line: &str, max_value_bytes: usize) -> Option<Outcome> {
    let mut fields = line.split('\t');
    let id = fields.next()?.parse().ok()?;
    let status = match fields.next()? {
        "0" => ResultStatus::Returned,
        "1" => ResultStatus::Threw,
        _ => return None,
    };
    let duration_us: u64 = fields.next()?.parse().ok()?;
    let value = Some(fields.next()?).filter(|value| !value.is_empty());
    if value.is_some_and(|value| !is_acceptable(value, max_value_bytes)) {
        return None;
    }
    let (mut details, mut buffers) = (None, None);
    for field in fields {
        match field.split_at_checked(1)? {
            ("b", count) => buffers = Some((count.parse().ok()?, Delivery::Frame)),
            ("u", count) => buffers = Some((count.parse().ok()?, Delivery::Upload)),
            ("j", count) => buffers = Some((count.parse().ok()?, Delivery::UploadJson)),
            _ => add_detail(details.get_or_insert_default(), field)?,
        }
    }
    let bytes = value.map_or(0, str::len) + details.as_ref().map_or(0, text_bytes);
    if bytes > max_value_bytes.saturating_add(MAX_DETAIL_BYTES) {
        return None;
    }
    Some(Outcome {
        id,
        buffers,
        result: ShardResult {
            status,
            duration_us: duration_us.min(MAX_DURATION_US),
            value: value.map(str::to_owned),
            details: details.map(Box::new),
        },
    })
}

/// Checks only a value's size and nesting depth. Its JSON goes to the client unparsed.
fn is_acceptable(value: &str, max_bytes: usize) -> bool {
    value.len() <= max_bytes && depth_of(value) <= MAX_RESULT_DEPTH
}

fn depth_of(json: &str) -> usize {
    let (mut depth, mut deepest) = (0_usize, 0);
    let (mut in_string, mut escaped) = (false, false);
    for byte in json.bytes() {
        match byte {
            _ if escaped => escaped = false,
            b'\\' if in_string => escaped = true,
            b'"' => in_string = !in_string,
            b'[' | b'{' if !in_string => {
                depth += 1;
                deepest = deepest.max(depth);
            }
            b']' | b'}' if !in_string => depth = depth.saturating_sub(1),
            _ => {}
        }
    }
    deepest
}

/// Parses a detail field: a type letter followed by a JSON value. Returns `None` if it is malformed.
fn add_detail(details: &mut ResultDetails, field: &str) -> Option<()> {
    let (letter, json) = field.split_at_checked(1)?;
    if letter == "d" {
        details.dropped_logs = json.parse().ok()?;
        return Some(());
    }
    if letter == "k" {
        details.kind = serde_json::from_str(json).ok()?;
        return Some(());
    }
    if letter == "x" {
        let mut misses: Misses = serde_json::from_str(json).ok()?;
        misses.fit_shard();
        details.misses = Some(Box::new(misses));
        return Some(());
    }
    let text: String = serde_json::from_str(json).ok()?;
    match letter {
        "t" => details.return_type = Some(text),
        "m" => error_of(details).message = cut(text, MAX_ERROR_CHARS),
        "s" => error_of(details).stack = Some(cut(without_sandbox_frames(&text), MAX_ERROR_CHARS)),
        "n" if details.notes.len() < MAX_NOTES => details.notes.push(text),
        "l" if details.logs.len() < MAX_LOG_LINES => {
            details.logs.push(cut(text, MAX_LOG_LINE_CHARS));
        }
        _ => return None,
    }
    Some(())
}

fn text_bytes(details: &ResultDetails) -> usize {
    let error = details.error.as_ref();
    let stack = error.and_then(|error| error.stack.as_ref());
    let lines = details.notes.iter().chain(&details.logs);
    lines
        .chain(details.return_type.as_ref())
        .chain(error.map(|error| &error.message))
        .chain(stack)
        .map(String::len)
        .sum()
}

fn error_of(details: &mut ResultDetails) -> &mut ErrorText {
    details.error.get_or_insert_with(|| ErrorText {
        message: String::new(),
        stack: None,
    })
}

fn cut(mut text: String, max_chars: usize) -> String {
    shared::ellipsis::truncate(&mut text, max_chars);
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outcomes(text: &str) -> Vec<Outcome> {
        match parse(text, 1000) {
            Ok(Report::Outcomes(outcomes)) => outcomes,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn stack_has_no_frames_of_the_sandbox() {
        for (stack, own) in [
            (
                "Error: not in the sandbox\n    at f (job.js:1:2)\n    at async work (sandbox:8:9)\n    at sandbox:3:4",
                "Error: not in the sandbox\n    at f (job.js:1:2)",
            ),
            (
                "sandbox@job.js:1:2\nf@my-sandbox:5:6\nasync*work@sandbox:8:9\nsandbox:3:4\n",
                "sandbox@job.js:1:2\nf@my-sandbox:5:6",
            ),
        ] {
            let report = format!("7\t1\t0\t\ts{}\n", serde_json::Value::from(stack));
            let details = outcomes(&report).remove(0).result.details.unwrap();
            assert_eq!(details.error.unwrap().stack.as_deref(), Some(own));
        }
    }

    #[test]
    fn a_plain_result_has_no_details() {
        let all = outcomes("7\t0\t1500\t{\"hits\":1}\n8\t0\t0\t\n");
        assert_eq!(all[0].id, 7);
        assert_eq!(all[0].result.value.as_deref(), Some("{\"hits\":1}"));
        assert_eq!(all[0].result.duration_us, 1500);
        assert_eq!(all[0].result.details, None);
        assert_eq!(all[1].result.value, None);
    }

    #[test]
    fn result_details_are_parsed_and_truncated() {
        let fields = format!(
            "\tt\"undefined\"\tm\"{}\"\tl\"[log] \\n\u{e4}\"\tl\"{}\"\td3",
            "m".repeat(MAX_ERROR_CHARS + 1),
            "\u{e4}".repeat(MAX_LOG_LINE_CHARS + 1),
        );
        let all = outcomes(&format!("1\t1\t0\t{fields}\n"));
        let details = all[0].result.details.as_ref().unwrap();
        assert_eq!(all[0].result.status, ResultStatus::Threw);
        assert_eq!(details.return_type.as_deref(), Some("undefined"));
        assert_eq!(
            details.error.as_ref().unwrap().message.chars().count(),
            MAX_ERROR_CHARS
        );
        assert_eq!(details.logs[0], "[log] \n\u{e4}");
        assert_eq!(details.logs[1].chars().count(), MAX_LOG_LINE_CHARS);
        assert!(details.logs[1].ends_with('…'));
        assert_eq!(details.dropped_logs, 3);
    }

    #[test]
    fn ready_reports_are_read() {
        let text = "ready\t-fetch\t+import open\t+xhr no answer";
        let Ok(Report::Ready(report)) = parse(text, 0) else {
            panic!("not ready");
        };
        assert_eq!(report.left, ["fetch"]);
        assert_eq!(report.probes[1], ("xhr".into(), "no answer".into()));
    }

    #[test]
    fn malformed_reports_are_rejected() {
        let deep = format!("1\t0\t0\t{}{}\n", "[".repeat(129), "]".repeat(129));
        let long = format!("1\t0\t0\t\"{}\"\n", "x".repeat(1000));
        let chatty = format!("1\t0\t0\t1{}\n", "\tl\"x\"".repeat(MAX_LOG_LINES + 1));
        for text in [
            "1\t0\t0\n",
            "1\t0\t0\t1\t\n",
            "1\t2\t0\t1\n",
            "-1\t0\t0\t1\n",
            "1\t0\t-5\t1\n",
            "1\t0\t0\t1\tt\n",
            "1\t0\t0\t1\tx\"y\"\n",
            "1\t0\t0\t1\td-1\n",
            "1\t0\t0\t1\t\u{e4}\"y\"\n",
            "\n",
            "ready\tfetch",
            "ready\t+fetch",
            &chatty,
            &deep,
            &long,
        ] {
            assert_eq!(parse(text, 1000), Err(Malformed), "{text:.40}");
        }
    }

    #[test]
    fn value_and_logs_share_a_size_limit() {
        let lines = |count: usize| format!("\tl\"{}\"", "\u{e4}".repeat(250)).repeat(count);
        let value = format!("\"{}\"", "x".repeat(998));
        let fitting = format!("1\t0\t0\t{value}{}\n", lines(98));
        assert_eq!(outcomes(&fitting).len(), 1);
        let beyond = format!("1\t0\t0\t{value}{}\n", lines(99));
        assert_eq!(parse(&beyond, 1000), Err(Malformed));
    }

    #[test]
    fn brackets_in_strings_are_not_nesting() {
        let text = format!("1\t0\t0\t\"\\\"{}\"\n", "[".repeat(200));
        assert_eq!(outcomes(&text).len(), 1);
    }
}
