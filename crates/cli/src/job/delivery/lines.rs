//! NDJSON and JSON output. Large results are downloaded into their lines, so the output needs no server.

use std::io::{self, Read, Write};

use sdk::{Client, Line};
use serde_json::json;
use serde_json::value::RawValue;
use shared::api::ResultLine;
use shared::outputs;

use super::downloads::{Downloads, WriteError};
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
            Ok(None) => Ok(self.to.write_all(line.text.trim_ascii_end())?),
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
        let value = self.downloads.start(stored.get())?;
        let rows = outputs::rows(&value);
        let json = RawValue::from_string(rows.unwrap_or(&value).to_owned()).ok();
        let (value, rows) = match rows.is_some() || result.rows.is_some() {
            true => (None, json),
            false => (json, None),
        };
        let line = ResultLine {
            index: result.index,
            value,
            rows,
            notes: result.notes.clone(),
            ..ResultLine::default()
        };
        let text = serde_json::to_string(&line).expect("a line is JSON");
        self.downloads.inlined(&text).map(Some)
    }

    pub(super) fn finish(mut self) -> io::Result<()> {
        if self.is_array {
            let end = if self.is_started { "\n]\n" } else { "[]\n" };
            self.to.write_all(end.as_bytes())?;
        }
        self.to.flush()
    }
}
