//! Per-item and per-shard result lines: `/api/jobs/<id>/results`.

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use shared::browser::TIMEOUT_KIND;
use shared::stack_trace::without_sandbox_frames;
use shared::wire::{FailureKind, Misses, ResultStatus, ShardResult};

/// The supported result formats.
pub const RESULT_FORMATS: &str = "ndjson, json, csv, xlsx, parquet, zip";

/// A line of results: an item's value, its error, or the end marker of a followed stream.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ResultLine {
    /// Index of the item or shard, from 0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub index: Option<u64>,
    /// Position in completion order, from 1; only if that order was requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seq: Option<u64>,
    /// The return value, verbatim; `null` if there was none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<Box<RawValue>>,
    /// The array of a generator's rows, verbatim, in place of `value`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rows: Option<Box<RawValue>>,
    /// Notes on changes made to the value, such as replacing NaN, which JSON lacks.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
    /// The error, if there is no value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<ItemError>,
    /// The record of the program's misses; only with `misses=1`, for a command line, and beside a note or an error.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub misses: Option<Box<Misses>>,
    /// The last line of a followed stream. Reconnect if the stream ends without it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub end: Option<ResultsEnd>,
}

/// The error of a failed item. Line numbers refer to the user's file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ItemError {
    /// The error class, such as `TypeError`; `Timeout`, `ExecutorFailed` or `ResultTooLarge` if the device aborted the
    /// run.
    #[serde(rename = "type")]
    pub kind: String,
    /// The kind of failure; omitted if it is `other`.
    #[serde(
        rename = "kind",
        default,
        skip_serializing_if = "FailureKind::is_other"
    )]
    pub failure_kind: FailureKind,
    /// The message, without the class.
    pub message: String,
    /// Line number, from 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub line: Option<u32>,
    /// Column number, from 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub column: Option<u32>,
    /// The stack trace, if the engine provides one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stack: Option<String>,
    /// Number of attempts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub attempts: Option<u32>,
}

/// The file names that stack traces use for the user's code.
const JOB_FILES: [&str; 3] = ["job.js:", "job.py:", "job.wasm:"];

impl ItemError {
    /// Returns the error of a run, or `None` if the run returned.
    pub fn of(result: &ShardResult) -> Option<Self> {
        let details = result.details.as_ref();
        let stack = details.and_then(|details| details.error.as_ref()?.stack.as_deref());
        let message = result.error_message().unwrap_or_default();
        let error = match result.status {
            ResultStatus::Returned => return None,
            ResultStatus::Threw => Self::thrown(message, stack),
            ResultStatus::TimedOut => Self::plain(TIMEOUT_KIND, message),
            ResultStatus::ExecutorFailed => Self::plain("ExecutorFailed", message),
        };
        let attempts = details.map(|details| details.attempts);
        Some(Self {
            failure_kind: result.failure_kind(),
            attempts: attempts.filter(|attempts| *attempts > 0),
            ..error
        })
    }

    /// Returns a one-line description, with the source position.
    pub fn summary(&self) -> String {
        let position = position(self.line, self.column);
        let position = position.map_or_else(String::new, |position| format!(" in {position}"));
        format!("{}{position}: {}", self.kind, self.message)
    }

    fn plain(kind: &str, message: &str) -> Self {
        Self {
            kind: kind.to_owned(),
            failure_kind: FailureKind::Other,
            message: message.to_owned(),
            line: None,
            column: None,
            stack: None,
            attempts: None,
        }
    }

    /// Parses a thrown value. Devices send `Class: message` and a stack for an `Error`, and neither class nor stack for
    /// a thrown string.
    fn thrown(message: &str, stack: Option<&str>) -> Self {
        let Some(stack) = stack else {
            return Self::plain("Error", message);
        };
        // Scripts' compile errors keep this prefix for compatibility; item errors omit it.
        let message = match after_file_name(stack) {
            Some(_) => message.trim_prefix(COMPILE_ERROR_PREFIX),
            None => message,
        };
        let is_identifier_char = |it: char| it.is_alphanumeric() || matches!(it, '_' | '$');
        let named = message.split_once(": ");
        let named =
            named.filter(|(name, _)| !name.is_empty() && name.chars().all(is_identifier_char));
        let (kind, text) = named.unwrap_or(("Error", message));
        // Chromium starts a stack with the message, which may itself contain source positions.
        let frames = stack.trim_prefix(message);
        let positions = JOB_FILES.iter().filter_map(|file| frames.split_once(file));
        let position = positions
            .map(|(_, position)| position)
            .next()
            .unwrap_or_default();
        let (line, column) = numbers(position);
        let own = without_sandbox_frames(stack);
        let mut own: Vec<&str> = own.lines().collect();
        // The Python and WASI runtimes append the source position as a last line, which is not a frame.
        if own.len() > 1
            && JOB_FILES[1..]
                .iter()
                .any(|file| own[own.len() - 1].starts_with(file))
        {
            own.pop();
        }
        Self {
            line,
            column,
            stack: (!own.is_empty()).then(|| own.join("\n")),
            ..Self::plain(kind, text)
        }
    }
}

/// The prefix of a script's compile error message.
pub(super) const COMPILE_ERROR_PREFIX: &str = "compile: ";

/// Returns the rest of a stack that starts with the user's file name. Only the stack of a compile error does.
fn after_file_name(stack: &str) -> Option<&str> {
    JOB_FILES.iter().find_map(|file| stack.strip_prefix(file))
}

/// Formats the source position of a compile error, such as `line 2, column 8`.
pub(super) fn compile_error_position(stack: &str) -> Option<String> {
    let (line, column) = numbers(after_file_name(stack)?);
    position(line, column)
}

fn position(line: Option<u32>, column: Option<u32>) -> Option<String> {
    let line = line?;
    Some(match column {
        Some(column) => format!("line {line}, column {column}"),
        None => format!("line {line}"),
    })
}

/// Parses `LINE:COLUMN` at the start of `text`.
fn numbers(text: &str) -> (Option<u32>, Option<u32>) {
    let mut numbers = text
        .split(|it: char| !it.is_ascii_digit())
        .map(|number| number.parse().ok());
    (numbers.next().flatten(), numbers.next().flatten())
}

/// The final status of a job whose results were followed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ResultsEnd {
    /// `done`, `failed` or `cancelled`.
    pub status: String,
    /// Items or shards of the job.
    pub items: u64,
    /// Items or shards that failed.
    pub failed: u64,
}

/// The `result` field of a dataset job that stores per-item results.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ItemsResult {
    /// Items of the job.
    pub items: u64,
    /// Items that failed.
    pub failed: u64,
    /// Path of the results, relative to the server's URL.
    pub results: String,
}

#[cfg(test)]
mod tests {
    use shared::wire::{ErrorText, ResultDetails};

    use super::*;

    fn threw(message: &str, stack: Option<&str>) -> ItemError {
        let result = ShardResult {
            status: ResultStatus::Threw,
            duration_us: 1,
            value: None,
            details: Some(Box::new(ResultDetails {
                error: Some(ErrorText {
                    message: message.into(),
                    stack: stack.map(str::to_owned),
                }),
                ..ResultDetails::default()
            })),
        };
        ItemError::of(&result).unwrap()
    }

    fn shown(error: &ItemError) -> String {
        serde_json::to_string(error).unwrap()
    }

    #[test]
    fn parses_chromium_and_firefox_stacks() {
        let chromium = threw(
            "TypeError: no job.js:9:9 here",
            Some(concat!(
                "TypeError: no job.js:9:9 here\n    at eval (job.js:2:8)\n",
                "    at start (sandbox:622:22)\n    at async work (sandbox:846:80)",
            )),
        );
        assert_eq!(
            shown(&chromium),
            concat!(
                r#"{"type":"TypeError","message":"no job.js:9:9 here","line":2,"column":8,"#,
                r#""stack":"TypeError: no job.js:9:9 here\n    at eval (job.js:2:8)"}"#
            )
        );
        let firefox = threw(
            "TypeError: can't access property \"x\" of null",
            Some(
                "score@job.js:12:3\nanonymous@job.js:20:1\nstart@sandbox:622:22\nreceive@sandbox:866:21\n",
            ),
        );
        assert_eq!((firefox.line, firefox.column), (Some(12), Some(3)));
        assert_eq!(
            firefox.stack.as_deref(),
            Some("score@job.js:12:3\nanonymous@job.js:20:1")
        );
    }

    #[test]
    fn compile_error_has_its_position() {
        let error = threw("SyntaxError: Unexpected token ')'", Some("job.js:2:8"));
        assert_eq!(error.kind, "SyntaxError");
        assert_eq!((error.line, error.column), (Some(2), Some(8)));
        for message in ["SyntaxError: x: y", "compile: SyntaxError: x: y"] {
            let error = threw(message, Some("job.js:12:5"));
            assert_eq!(error.summary(), "SyntaxError in line 12, column 5: x: y");
        }
    }

    #[test]
    fn runtime_stack_ends_with_source_position() {
        let stack = "Traceback (most recent call last):\n  File \"job.py\", line 5, in run\n    \
                     1 / x\nZeroDivisionError: division by zero\njob.py:5:3";
        let error = threw("ZeroDivisionError: division by zero", Some(stack));
        assert_eq!((error.line, error.column), (Some(5), Some(3)));
        assert!(!error.stack.unwrap().contains("job.py:"));
    }

    #[test]
    fn thrown_strings_and_aborted_runs_have_no_position() {
        let text = threw("note: job.js:1:1", None);
        assert_eq!(
            shown(&text),
            r#"{"type":"Error","message":"note: job.js:1:1"}"#
        );
        let late = ShardResult::failed(ResultStatus::TimedOut, 1, "too late".into());
        assert_eq!(ItemError::of(&late).unwrap().kind, "Timeout");
        let large = threw("ResultTooLarge: the result has 9 bytes", Some(""));
        assert_eq!(
            shown(&large),
            r#"{"type":"ResultTooLarge","message":"the result has 9 bytes"}"#
        );
        let fine = ShardResult {
            status: ResultStatus::Returned,
            duration_us: 1,
            value: Some("1".into()),
            details: None,
        };
        assert_eq!(ItemError::of(&fine), None);
    }
}
