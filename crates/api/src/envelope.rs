//! The run envelope: one script run as clients see it.

use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use shared::limits::{MAX_LOG_LINES, MAX_OUTPUT_CHARS};
use shared::wire::{ErrorText, FailureKind, ResultDetails, ResultStatus, ShardResult};

use super::results::{COMPILE_ERROR_PREFIX, compile_error_position};

/// One script run.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct RunEnvelope {
    /// The shard's number; only in the results of `collect` with `onShardError: "skip"`, where positions can differ from it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shard: Option<u64>,
    /// The script returned.
    pub ok: bool,
    /// 0: returned; 1: threw; 124: timed out; 70: the executor failed or the result was too large.
    pub exit_code: u8,
    /// Run time on the device in milliseconds; for a run that timed out, the timeout.
    pub duration_ms: u64,
    /// `null`, `array` or the result of `typeof`; `undefined` if nothing was returned, `none` if the run failed.
    pub return_type: String,
    /// The return value, verbatim; `None` if it is null, undefined or missing.
    pub return_value: Option<Box<RawValue>>,
    /// Type of the args, named as in `return_type`.
    pub args_type: String,
    /// The last console lines, `[level] text`.
    pub logs: Vec<String>,
    /// The console lines as one string.
    pub output: Output,
    /// The error, if the run failed.
    pub error: Option<ScriptError>,
    /// Notes about truncation.
    pub notes: Vec<String>,
    /// Absent after a timeout or an executor failure.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stats: Option<RunStats>,
}

/// An error thrown by a script, or raised while running it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ScriptError {
    /// The error's name, such as `TypeError`; absent if the thrown value was not an error.
    #[serde(rename = "type", default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The kind of failure; omitted if it is `other`.
    #[serde(
        rename = "kind",
        default,
        skip_serializing_if = "FailureKind::is_other"
    )]
    pub failure_kind: FailureKind,
    /// The error message.
    pub message: String,
    /// The stack trace, if the engine provides one.
    pub stack: Option<String>,
}

/// Splits a worker's `Name: message` into its parts. A thrown value without a stack is not an `Error`, and has no name.
/// The stack of a compile error is its source position, which is appended to the message.
impl From<ErrorText> for ScriptError {
    fn from(ErrorText { message, stack }: ErrorText) -> Self {
        let is_identifier_char = |it: char| it.is_alphanumeric() || matches!(it, '_' | '$');
        let named = message
            .split_once(": ")
            .filter(|(name, _)| {
                stack.is_some() && !name.is_empty() && name.chars().all(is_identifier_char)
            })
            .filter(|_| !message.starts_with(COMPILE_ERROR_PREFIX))
            .map(|(name, message)| (name.to_owned(), message.to_owned()));
        let (name, mut message) = match named {
            Some((name, message)) => (Some(name), message),
            None => (None, message),
        };
        if let Some(position) = stack.as_deref().and_then(compile_error_position) {
            message = format!("{message} ({position})");
        }
        Self {
            name,
            failure_kind: FailureKind::Other,
            message,
            stack,
        }
    }
}

impl fmt::Display for ScriptError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(name) = &self.name {
            write!(f, "{name}: ")?;
        }
        f.write_str(&self.message)
    }
}

/// Console lines as one string.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Output {
    /// Lines joined by line feeds, at most [`MAX_OUTPUT_CHARS`] UTF-16 units of them.
    pub text: String,
    /// Whether the text was truncated.
    pub truncated: bool,
    /// Length of `text` in UTF-8.
    pub bytes: usize,
}

/// Statistics of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct RunStats {
    /// Console lines that are not in `logs`.
    pub dropped_logs: u32,
    /// Bytes of the return value as JSON.
    pub serialized_return_bytes: usize,
}

impl RunEnvelope {
    /// Builds the envelope of a result. `args` is the script's input as JSON text, and `timeout_ms` its time limit.
    pub fn new(result: &ShardResult, args: &str, timeout_ms: u64) -> Self {
        let nothing = ResultDetails::default();
        let details = result.details.as_deref().unwrap_or(&nothing);
        let value = match result.status {
            ResultStatus::Returned => result.value.as_deref(),
            ResultStatus::Threw | ResultStatus::TimedOut | ResultStatus::ExecutorFailed => None,
        };
        Self {
            shard: None,
            ok: result.has_returned(),
            exit_code: result.status.exit_code(),
            duration_ms: match result.status {
                ResultStatus::TimedOut => timeout_ms,
                ResultStatus::Returned | ResultStatus::Threw | ResultStatus::ExecutorFailed => {
                    result.duration_ms()
                }
            },
            return_type: return_type(result.status, value, details).to_owned(),
            return_value: value
                .filter(|text| json_type(text) != "null")
                .and_then(|text| RawValue::from_string(text.to_owned()).ok()),
            args_type: json_type(args).to_owned(),
            logs: details.logs.clone(),
            output: Output::of(&details.logs),
            error: details.error.clone().map(|text| ScriptError {
                // The exit code says that a run timed out.
                failure_kind: Some(result.failure_kind())
                    .filter(|it| *it != FailureKind::Timeout)
                    .unwrap_or_default(),
                ..text.into()
            }),
            notes: details.notes.clone(),
            stats: stats(result.status, value, details),
        }
    }

    /// Says which console lines are missing from [`Self::logs`], if any may be.
    pub fn dropped_logs_note(&self) -> Option<String> {
        let kept = self.logs.len();
        match self.stats.map(|it| it.dropped_logs) {
            Some(0) => None,
            Some(dropped) => Some(format!(
                "{dropped} of the lines of output were dropped; the last {kept} are kept"
            )),
            // A run that was stopped reports no count.
            None => (kept >= MAX_LOG_LINES).then(|| {
                format!("earlier lines of output may have been dropped; the last {kept} are kept")
            }),
        }
    }
}

fn return_type<'a>(
    status: ResultStatus,
    value: Option<&'a str>,
    details: &'a ResultDetails,
) -> &'a str {
    match status {
        ResultStatus::Returned => details
            .return_type
            .as_deref()
            .unwrap_or_else(|| value.map_or("undefined", json_type)),
        ResultStatus::Threw | ResultStatus::TimedOut | ResultStatus::ExecutorFailed => "none",
    }
}

fn stats(status: ResultStatus, value: Option<&str>, details: &ResultDetails) -> Option<RunStats> {
    match status {
        ResultStatus::Returned | ResultStatus::Threw => Some(RunStats {
            dropped_logs: details.dropped_logs,
            serialized_return_bytes: value.map_or(0, str::len),
        }),
        ResultStatus::TimedOut | ResultStatus::ExecutorFailed => None,
    }
}

/// Returns whether a value is a placeholder for one that was too large or not representable in JSON. Job code may
/// return the same value itself, but then there is no note from the device.
pub fn is_preview(value: &str, notes: &[String]) -> bool {
    let begins = |what: &str| {
        let rest = value
            .strip_prefix("{\"")
            .and_then(|rest| rest.strip_prefix(what));
        rest.is_some_and(|rest| rest.starts_with("\":true,\"type\":"))
    };
    !notes.is_empty() && (begins("truncated") || begins("nonSerializable"))
}

/// Returns the type of a JSON text: `null`, `array`, or what `typeof` says of its value.
pub fn json_type(text: &str) -> &'static str {
    match text.trim_ascii_start().as_bytes().first() {
        Some(b'{') => "object",
        Some(b'[') => "array",
        Some(b'"') => "string",
        Some(b't' | b'f') => "boolean",
        Some(b'-' | b'0'..=b'9') => "number",
        Some(_) | None => "null",
    }
}

impl Output {
    fn of(lines: &[String]) -> Self {
        let mut text = lines.join("\n");
        let end = end_of_units(&text, MAX_OUTPUT_CHARS);
        let truncated = end < text.len();
        text.truncate(end);
        Self {
            truncated,
            bytes: text.len(),
            text,
        }
    }
}

/// Returns the byte length of the longest prefix that has at most `units` UTF-16 code units and splits no character.
fn end_of_units(text: &str, units: usize) -> usize {
    let mut seen = 0;
    text.char_indices()
        .find(|(_, character)| {
            seen += character.len_utf16();
            seen > units
        })
        .map_or(text.len(), |(at, _)| at)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn result(status: ResultStatus, value: Option<&str>) -> ShardResult {
        ShardResult {
            status,
            duration_us: 12_400,
            value: value.map(str::to_owned),
            details: None,
        }
    }

    fn json_of(result: &ShardResult) -> Value {
        serde_json::to_value(RunEnvelope::new(result, "{}", 250)).unwrap()
    }

    #[test]
    fn returned_value_serialises_as_documented() {
        let mut returned = result(
            ResultStatus::Returned,
            Some(r#"{"hits":785,"samples":1000}"#),
        );
        returned.details = Some(Box::new(ResultDetails {
            logs: vec!["[log] half way".into()],
            ..ResultDetails::default()
        }));
        let text = serde_json::to_string(&RunEnvelope::new(&returned, "{}", 0)).unwrap();
        assert_eq!(
            text,
            concat!(
                r#"{"ok":true,"exitCode":0,"durationMs":12,"returnType":"object","#,
                r#""returnValue":{"hits":785,"samples":1000},"argsType":"object","#,
                r#""logs":["[log] half way"],"#,
                r#""output":{"text":"[log] half way","truncated":false,"bytes":14},"#,
                r#""error":null,"notes":[],"#,
                r#""stats":{"droppedLogs":0,"serializedReturnBytes":27}}"#
            )
        );
    }

    #[test]
    fn return_values_pass_through_verbatim() {
        for text in [
            "1e400",
            "[1.0,  2]",
            r#""\ud800""#,
            "12345678901234567890123",
        ] {
            let envelope = RunEnvelope::new(&result(ResultStatus::Returned, Some(text)), "0", 0);
            assert!(
                serde_json::to_string(&envelope)
                    .unwrap()
                    .contains(&format!(r#""returnValue":{text},"#))
            );
        }
    }

    #[test]
    fn preview_detection_requires_a_device_note() {
        let notes = ["The return value was too large".to_owned()];
        for (value, is_one) in [
            (
                r#"{"truncated":true,"type":"string","totalSerializedBytes":9,"preview":"x"}"#,
                true,
            ),
            (
                r#"{"nonSerializable":true,"type":"object","preview":"x"}"#,
                true,
            ),
            (r#"{"truncated":true}"#, false),
            ("1", false),
        ] {
            assert_eq!(is_preview(value, &notes), is_one);
            assert!(!is_preview(value, &[]));
        }
    }

    #[test]
    fn return_type_is_inferred_unless_reported() {
        for (value, kind) in [
            (Some("null"), "null"),
            (Some("[1]"), "array"),
            (Some("{}"), "object"),
            (Some("-1"), "number"),
            (Some("true"), "boolean"),
            (Some(r#""x""#), "string"),
            (None, "undefined"),
        ] {
            let envelope = RunEnvelope::new(&result(ResultStatus::Returned, value), "[]", 0);
            assert_eq!(envelope.return_type, kind);
            assert_eq!(envelope.args_type, "array");
        }
        let mut special = result(ResultStatus::Returned, Some(r#"{"nonSerializable":true}"#));
        special.details = Some(Box::new(ResultDetails {
            return_type: Some("bigint".into()),
            ..ResultDetails::default()
        }));
        assert_eq!(json_of(&special)["returnType"], "bigint");
        assert_eq!(
            json_of(&result(ResultStatus::Returned, None))["returnValue"],
            json!(null)
        );
    }

    #[test]
    fn failed_runs_have_their_exit_code_and_no_value() {
        for (status, exit_code, duration_ms, has_stats) in [
            (ResultStatus::Threw, 1, 12, true),
            (ResultStatus::TimedOut, 124, 250, false),
            (ResultStatus::ExecutorFailed, 70, 12, false),
        ] {
            let mut failed = result(status, Some("5"));
            failed.details = Some(Box::new(ResultDetails {
                error: Some(ErrorText {
                    message: "boom".into(),
                    stack: None,
                }),
                ..ResultDetails::default()
            }));
            let shown = json_of(&failed);
            assert_eq!(shown["ok"], json!(false));
            assert_eq!(shown["exitCode"], json!(exit_code));
            assert_eq!(shown["durationMs"], json!(duration_ms));
            assert_eq!(shown["returnType"], json!("none"));
            assert_eq!(shown["returnValue"], json!(null));
            assert_eq!(shown["error"], json!({"message": "boom", "stack": null}));
            assert_eq!(shown.get("stats").is_some(), has_stats);
        }
    }

    #[test]
    fn error_name_is_split_from_message() {
        let error = |message: &str, stack: Option<&str>| {
            let text = ErrorText {
                message: message.into(),
                stack: stack.map(str::to_owned),
            };
            ScriptError::from(text)
        };
        let thrown = error("Error: boom 17", Some("at job.js:1"));
        assert_eq!(
            serde_json::to_value(&thrown).unwrap(),
            json!({"type": "Error", "message": "boom 17", "stack": "at job.js:1"})
        );
        assert_eq!(thrown.to_string(), "Error: boom 17");
        let nested = error("MyError: a: b", Some(""));
        assert_eq!(
            (nested.name.as_deref(), &*nested.message),
            (Some("MyError"), "a: b")
        );
        let compile_error = error("compile: SyntaxError: missing )", Some("job.js:12:5"));
        assert_eq!(
            serde_json::to_value(&compile_error).unwrap(),
            json!({"message": "compile: SyntaxError: missing ) (line 12, column 5)", "stack": "job.js:12:5"})
        );
        for (text, stack) in [("Error: a text was thrown", None), ("no name: x", Some(""))] {
            let other = error(text, stack);
            assert_eq!((other.name.as_deref(), &*other.message), (None, text));
        }
    }

    #[test]
    fn output_is_truncated_at_character_boundary() {
        let lines = vec!["a".repeat(MAX_OUTPUT_CHARS - 1), "é".into()];
        let output = Output::of(&lines);
        assert!(output.truncated);
        assert_eq!(output.bytes, MAX_OUTPUT_CHARS);

        let wide = vec!["𝄞".repeat(MAX_OUTPUT_CHARS / 2), String::new()];
        let output = Output::of(&wide[..1]);
        assert!(!output.truncated);
        assert_eq!(output.bytes, 2 * MAX_OUTPUT_CHARS);
        assert!(Output::of(&wide).truncated);
    }

    #[test]
    fn run_envelope_round_trips() {
        let text = serde_json::to_string(&RunEnvelope::new(
            &result(ResultStatus::Returned, Some("[1]")),
            "null",
            0,
        ))
        .unwrap();
        let read: RunEnvelope = serde_json::from_str(&text).unwrap();
        assert_eq!(read.return_value.unwrap().get(), "[1]");
        assert_eq!(read.args_type, "null");
    }
}
