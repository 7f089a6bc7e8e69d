//! NDJSON and JSON output. Large results are downloaded into their lines, so the output needs no server.

use std::borrow::Cow;
use std::io::{self, Read, Write};

use datasets::export::JsonKind;
use http_api::ResultLine;
use sdk::{Client, Line};
use serde_json::json;
use shared::outputs;

use super::downloads::{Downloads, Json, WriteError, spooled};
use super::format::Format;

pub(super) struct Lines<'c, W> {
    downloads: Downloads<'c>,
    to: W,
    /// Whether the lines are the elements of one JSON array.
    is_array: bool,
    is_started: bool,
}

impl<'c, W: Write> Lines<'c, W> {
    pub(super) fn new(client: &'c Client, to: W, format: Format) -> Self {
        Self {
            downloads: Downloads::new(client),
            to,
            is_array: format != Format::Ndjson,
            is_started: false,
        }
    }

    /// Continues after `count` results that are already written.
    pub(super) const fn after(mut self, count: u64) -> Self {
        self.is_started = count > 0;
        self
    }

    /// Writes a result, or an error in its place if it is unavailable.
    pub(super) fn write(&mut self, line: &Line<'_>) -> Result<(), WriteError> {
        if self.is_array {
            let is_started = std::mem::replace(&mut self.is_started, true);
            self.to
                .write_all(if is_started { b",\n" } else { b"[\n" })?;
        }
        let written = match self.resolved(&line.result) {
            Ok(None) => Ok(self.to.write_all(&without_misses(line))?),
            Ok(Some(mut text)) => Ok(io::copy(&mut text, &mut self.to).map(drop)?),
            Err(WriteError::Unavailable(reason)) => {
                let error = json!({"type": "ResultUnavailable", "message": reason});
                let line = json!({"index": line.result.index, "error": error});
                write!(self.to, "{line}")?;
                Err(WriteError::Unavailable(reason))
            }
            Err(error) => return Err(error),
        };
        if !self.is_array {
            self.to.write_all(b"\n")?;
        }
        // Flush when no further line is buffered, so that a slow job's results appear at once.
        if !line.has_next {
            self.to.flush()?;
        }
        written
    }

    /// Returns the result's line with its stored files inlined; `None` if it refers to none.
    fn resolved(&mut self, result: &ResultLine) -> Result<Option<impl Read + use<W>>, WriteError> {
        let Some(stored) = result.value.as_deref().or(result.rows.as_deref()) else {
            return Ok(None);
        };
        if outputs::json_file(stored.get()).is_none() && !outputs::names_files(stored.get()) {
            return Ok(None);
        }
        let json = self.downloads.open(stored.get())?;
        let has_rows = match &json {
            Json::Small(text) => result.rows.is_some() || outputs::rows(text).is_some(),
            Json::Large(json) => json.kind() == JsonKind::Rows,
        };
        let line = spooled(|to| {
            let field = if has_rows { "rows" } else { "value" };
            write!(to, r#"{{"index":{},"{field}":"#, json!(result.index))?;
            match &json {
                Json::Small(text) => self
                    .downloads
                    .inline(outputs::rows(text).unwrap_or(text), to)?,
                Json::Large(json) => json.each_part(|part| self.downloads.inline(part, to))?,
            }
            if !result.notes.is_empty() {
                write!(to, r#","notes":{}"#, json!(result.notes))?;
            }
            Ok(to.write_all(b"}")?)
        });
        line.map(Some)
    }

    pub(super) fn finish(mut self) -> io::Result<()> {
        if self.is_array {
            let end = if self.is_started { "\n]\n" } else { "[]\n" };
            self.to.write_all(end.as_bytes())?;
        }
        self.to.flush()
    }
}

/// Returns a line without its `misses`, which are its last field, and only for this command.
fn without_misses<'l>(line: &Line<'l>) -> Cow<'l, [u8]> {
    let text = line.text.trim_ascii_end();
    let is_field = |it: &[u8; 10]| it == br#","misses":"#;
    let has_misses = line.result.misses.as_ref();
    match has_misses.and_then(|_| text.array_windows().rposition(is_field)) {
        Some(at) => [&text[..at], b"}"].concat().into(),
        None => text.into(),
    }
}

/// Parses a line of an earlier, interrupted run. Of a long one, `head` is only the start: it has a value, since errors
/// are short.
pub(super) fn saved_result(head: &[u8]) -> Option<ResultLine> {
    if head.ends_with(b"\n") {
        return serde_json::from_slice(head).ok();
    }
    let index = head.split(|byte| *byte == b',').next()?;
    serde_json::from_slice(&[index, br#","value":[]}"#].concat()).ok()
}
