//! Sanitising of worker results: size limit, valid JSON and bounded depth.
//!
//! An invalid result is replaced by an error result. That ends the attempt like an executor failure, so it can neither
//! block the shard nor reach a client.

use shared::ellipsis::truncate;
use shared::limits::{MAX_ERROR_CHARS, MAX_LOG_LINE_CHARS, MAX_LOG_LINES};
use shared::reduce::check_value;
use shared::wire::{ResultDetails, ResultRow, ResultStatus, ShardResult, buffers};

use super::well_formed::make_well_formed;
use crate::limits::sockets::{MAX_NOTES, MAX_TYPE_CHARS};

/// Checks one row in place. `max_bytes` is `CUSTOM_JOB_MAX_RESULT_BYTES`.
pub(super) fn sanitise(row: &mut ResultRow, max_bytes: usize) {
    let result = &mut row.result;
    // A failed result keeps no value: reducers would fold it in, but verification never checks it.
    if !result.has_returned() {
        result.value = None;
    }
    if let Some(details) = &mut result.details {
        cut(details);
        let sent = std::mem::take(&mut details.buffers);
        if !sent.is_empty() {
            result.value = result
                .value
                .take()
                .map(|json| buffers::inline(&json, &sent));
            result
                .details
                .take_if(|it| **it == ResultDetails::default());
        }
    }
    if let Some(violation) = violation(result, max_bytes) {
        *result = ShardResult::failed(ResultStatus::ExecutorFailed, result.duration_us, violation);
    }
    if let Some(value) = &mut result.value {
        make_well_formed(value);
    }
}

fn violation(result: &ShardResult, max_bytes: usize) -> Option<String> {
    if text_bytes(result) > max_bytes {
        return Some(format!("the result is larger than {max_bytes} bytes"));
    }
    let checked = result.value.as_deref().map_or(Ok(()), check_value);
    checked.err().map(|error| error.to_string())
}

fn text_bytes(result: &ShardResult) -> usize {
    let value = result.value.as_ref().map_or(0, String::len);
    let details = result.details.as_ref().map_or(0, |details| {
        details
            .logs
            .iter()
            .chain(&details.notes)
            .map(String::len)
            .sum()
    });
    value + details
}

/// Truncates logs, notes and errors, and frees the excess capacity: an empty line takes one byte in a frame but 24 in
/// memory.
fn cut(details: &mut ResultDetails) {
    let superfluous = details.logs.len().saturating_sub(MAX_LOG_LINES);
    details.logs.drain(..superfluous);
    details.logs.shrink_to_fit();
    let dropped = u32::try_from(superfluous).unwrap_or(u32::MAX);
    details.dropped_logs = details.dropped_logs.saturating_add(dropped);
    details
        .logs
        .iter_mut()
        .for_each(|line| truncate(line, MAX_LOG_LINE_CHARS));
    details.notes.truncate(MAX_NOTES);
    details.notes.shrink_to_fit();
    details
        .notes
        .iter_mut()
        .for_each(|note| truncate(note, MAX_LOG_LINE_CHARS));
    if let Some(error) = &mut details.error {
        truncate(&mut error.message, MAX_ERROR_CHARS);
        if let Some(stack) = &mut error.stack {
            truncate(stack, MAX_ERROR_CHARS);
        }
    }
    if let Some(misses) = &mut details.misses {
        misses.fit_shard();
    }
    if let Some(return_type) = &mut details.return_type {
        truncate(return_type, MAX_TYPE_CHARS);
    }
}

#[cfg(test)]
mod tests {
    use shared::limits::MAX_RESULT_DEPTH;

    use super::*;

    fn returned(value: &str) -> ResultRow {
        ResultRow {
            index: 3,
            result: ShardResult {
                status: ResultStatus::Returned,
                duration_us: 12,
                value: Some(value.into()),
                details: None,
            },
        }
    }

    fn message_of(value: &str) -> Option<String> {
        let mut row = returned(value);
        sanitise(&mut row, 1024);
        match row.result.status {
            ResultStatus::Returned => {
                assert_eq!(row, returned(value), "a good result is not touched");
                None
            }
            ResultStatus::ExecutorFailed => row.result.details?.error.map(|error| error.message),
            ResultStatus::Threw | ResultStatus::TimedOut => panic!("{row:?}"),
        }
    }

    #[test]
    fn valid_results_are_unchanged() {
        let deep = "[".repeat(MAX_RESULT_DEPTH) + &"]".repeat(MAX_RESULT_DEPTH);
        let brackets = format!("\"{}\\\"[\"", "[{".repeat(200));
        for value in [
            "1",
            "null",
            r#"{"hits":785,"samples":1000}"#,
            &deep,
            &brackets,
        ] {
            assert_eq!(message_of(value), None, "{value}");
        }
    }

    #[test]
    fn a_failure_has_no_value() {
        let mut row = returned(r#"{"hits":1e12}"#);
        row.result.status = ResultStatus::Threw;
        sanitise(&mut row, 1024);
        assert_eq!(
            (row.result.status, row.result.value),
            (ResultStatus::Threw, None)
        );
    }

    #[test]
    fn invalid_results_become_executor_failures() {
        let deep = "[".repeat(MAX_RESULT_DEPTH + 1) + &"]".repeat(MAX_RESULT_DEPTH + 1);
        let large = format!("\"{}\"", "x".repeat(1024));
        for (value, expected) in [
            ("", "the return value is not a JSON text"),
            ("{", "the return value is not a JSON text"),
            ("1 2", "the return value is not a JSON text"),
            ("NaN", "the return value is not a JSON text"),
            (&deep, "the return value is nested deeper than 128 levels"),
            (&large, "the result is larger than 1024 bytes"),
        ] {
            assert_eq!(message_of(value).as_deref(), Some(expected), "{value}");
        }
    }

    #[test]
    fn extreme_nesting_is_rejected_without_stack_overflow() {
        let mut row = returned(&"[".repeat(1_000_000));
        sanitise(&mut row, 2_000_000);
        assert_eq!(row.result.status, ResultStatus::ExecutorFailed);
    }

    #[test]
    fn floods_of_console_lines_are_cut_to_the_last_ones() {
        let mut row = returned("1");
        row.result.details = Some(Box::new(ResultDetails {
            logs: (0..MAX_LOG_LINES + 5)
                .map(|n| format!("[log] {n}"))
                .collect(),
            ..ResultDetails::default()
        }));
        sanitise(&mut row, 1_000_000);
        let details = row.result.details.unwrap();
        assert_eq!(details.logs.len(), MAX_LOG_LINES);
        assert_eq!(details.logs[0], "[log] 5");
        assert_eq!(details.dropped_logs, 5);
    }

    #[test]
    fn a_long_console_line_ends_in_an_ellipsis() {
        let mut row = returned("1");
        row.result.details = Some(Box::new(ResultDetails {
            logs: vec!["x".repeat(280), "x".repeat(281)],
            ..ResultDetails::default()
        }));
        sanitise(&mut row, 1_000_000);
        let logs = row.result.details.unwrap().logs;
        assert_eq!(logs, ["x".repeat(280), "x".repeat(279) + "…"]);
    }

    #[test]
    fn truncation_frees_excess_capacity() {
        let mut row = returned("1");
        row.result.details = Some(Box::new(ResultDetails {
            logs: vec![String::new(); 1_000_000],
            notes: vec![String::new(); 1_000_000],
            return_type: Some("x".repeat(1_000_000)),
            ..ResultDetails::default()
        }));
        sanitise(&mut row, 1_000_000);
        let details = row.result.details.unwrap();
        assert!(details.logs.capacity() < 2 * MAX_LOG_LINES);
        assert!(details.notes.capacity() < 2 * MAX_NOTES);
        assert!(details.return_type.unwrap().capacity() < 2 * MAX_TYPE_CHARS);
    }
}
