//! Serialization of one result as a line of JSON.

use std::borrow::Cow;
use std::io::Write;

use http_api::{ItemError, ResultLine, ResultsEnd};
use shared::ids::ShardIndex;
use shared::outputs;
use shared::wire::ShardResult;

/// Writes a result as JSON without a line break; a generator's result goes in `value`. The returned JSON is copied
/// unparsed. Its line breaks can only occur between tokens, so they become spaces.
pub(in crate::api::jobs) fn write(
    index: ShardIndex,
    seq: Option<u64>,
    result: &ShardResult,
    text: &mut Vec<u8>,
) {
    write_as(|_| None, index, seq, result, text);
}

/// As [`write()`], with a generator's result as `rows`, and the JSON of `item` as the last field.
pub(super) fn write_with_rows(
    index: ShardIndex,
    seq: Option<u64>,
    item: Option<&str>,
    result: &ShardResult,
    text: &mut Vec<u8>,
) {
    write_as(outputs::rows, index, seq, result, text);
    if let Some(item) = item {
        text.pop();
        write!(text, r#","item":{item}}}"#).expect("writing to a Vec cannot fail");
    }
}

fn write_as(
    rows: fn(&str) -> Option<&str>,
    index: ShardIndex,
    seq: Option<u64>,
    result: &ShardResult,
    text: &mut Vec<u8>,
) {
    let line = match ItemError::of(result) {
        None => {
            let value = result.value.as_deref().unwrap_or("null");
            let value = match memchr::memchr2(b'\n', b'\r', value.as_bytes()) {
                None => Cow::Borrowed(value),
                Some(_) => Cow::Owned(value.replace(['\n', '\r'], " ")),
            };
            let (field, json) = rows(&value).map_or(("value", &*value), |rows| ("rows", rows));
            let written = match seq {
                None => write!(text, r#"{{"index":{index},"{field}":{json}"#),
                Some(seq) => write!(text, r#"{{"index":{index},"seq":{seq},"{field}":{json}"#),
            };
            written.expect("writing to a Vec cannot fail");
            let notes = result.details.as_ref().map(|details| &details.notes);
            if let Some(notes) = notes.filter(|notes| !notes.is_empty()) {
                text.extend_from_slice(br#","notes":"#);
                serde_json::to_writer(&mut *text, notes).expect("strings serialise to JSON");
            }
            if let Some(misses) = result.misses() {
                text.extend_from_slice(br#","misses":"#);
                serde_json::to_writer(&mut *text, misses).expect("a record serialises to JSON");
            }
            text.push(b'}');
            return;
        }
        error => ResultLine {
            index: Some(index.0),
            seq,
            error,
            misses: (result.misses().filter(|it| !it.paths.is_empty()).cloned()).map(Box::new),
            ..ResultLine::default()
        },
    };
    write_line(&line, text);
}

/// Writes the final line, with the job's outcome.
pub(super) fn write_end(end: ResultsEnd, text: &mut Vec<u8>) {
    let line = ResultLine {
        end: Some(end),
        ..ResultLine::default()
    };
    write_line(&line, text);
    text.push(b'\n');
}

fn write_line(line: &ResultLine, text: &mut Vec<u8>) {
    serde_json::to_writer(text, line).expect("a line has no unserialisable part");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_breaks_in_a_result_become_spaces_in_ndjson() {
        let result = ShardResult {
            status: shared::wire::ResultStatus::Returned,
            duration_us: 1,
            value: Some("[\n{\"index\":7}\r\n]".into()),
            details: None,
        };
        let mut text = Vec::new();
        write(ShardIndex(3), None, &result, &mut text);
        assert_eq!(text, br#"{"index":3,"value":[ {"index":7}  ]}"#);
    }
}
