//! Streaming readers for NDJSON and JSON arrays.
//!
//! Values are validated but not parsed, so an item keeps the exact digits and field order of its file. The only change is
//! in `NaN` and `Infinity`, which Python writes although JSON lacks them.

use std::fs::File;

use encoding_rs::Encoding;
use http_api::DataFormat;
use serde::de::IgnoredAny;

use crate::error::{DatasetError, excerpt};
use crate::items::{INFINITY, Items, NEGATIVE_INFINITY};
use crate::lines::Lines;
use crate::text::Text;

/// The arrangement of top-level JSON values in a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Layout {
    /// Elements of one array.
    Array,
    /// Elements of an array inside an object, whose remaining text is not read.
    Inner,
    /// Concatenated multi-line values, as `jq` writes them.
    Sequence,
}

impl Layout {
    pub(crate) fn format(self) -> DataFormat {
        match self {
            Self::Array | Self::Inner => DataFormat::Json,
            Self::Sequence => DataFormat::Ndjson,
        }
    }
}

/// Reads NDJSON: each non-blank line becomes an item, unchanged except for trimming.
pub(crate) fn read_lines(
    file: &File,
    encoding: &'static Encoding,
    comment: Option<u8>,
    items: &mut Items<'_>,
) -> Result<(), DatasetError> {
    let mut lines = Lines::new(Text::open(file, encoding)?, items.max_bytes());
    while let Some(line) = lines.next()? {
        let json = line.text.trim_ascii();
        if !json.is_empty() && line.text.first() != comment.as_ref() {
            push(json, line.number, items)?;
        }
    }
    Ok(())
}

/// Whether `text` is one whole JSON value, apart from non-finite numbers.
pub(crate) fn is_value(text: &[u8]) -> bool {
    let (json, _) = replace_non_finite(text);
    serde_json::from_slice::<IgnoredAny>(&json).is_ok()
}

/// Validates one JSON value and appends it to `items`. `line` is the number of the input line on which the value
/// starts.
fn push(json: &[u8], line: u64, items: &mut Items<'_>) -> Result<(), DatasetError> {
    if serde_json::from_slice::<IgnoredAny>(json).is_ok() {
        return items.push(json, line);
    }
    let (json, replaced) = replace_non_finite(json);
    check(&json, line)?;
    items.count_nans(replaced);
    items.push(&json, line)
}

/// Replaces `NaN` outside strings by `null`, and infinities by their JSON. Returns the text and the number of NaNs.
fn replace_non_finite(text: &[u8]) -> (Vec<u8>, u64) {
    let (mut json, mut replaced) = (Vec::with_capacity(text.len()), 0);
    let (mut is_in_string, mut is_escaped) = (false, false);
    let is_in_token = |byte: &u8| is_word(*byte) && !byte.is_ascii_whitespace();
    for token in text.chunk_by(|first, second| is_in_token(first) && is_in_token(second)) {
        let replacement = match token {
            b"NaN" => Some("null"),
            b"Infinity" => Some(INFINITY),
            b"-Infinity" => Some(NEGATIVE_INFINITY),
            _ => None,
        };
        if let Some(replacement) = replacement.filter(|_| !is_in_string) {
            json.extend_from_slice(replacement.as_bytes());
            replaced += u64::from(token == b"NaN");
            continue;
        }
        for &byte in token {
            is_in_string ^= byte == b'"' && !is_escaped;
            is_escaped = byte == b'\\' && !is_escaped;
        }
        json.extend_from_slice(token);
    }
    (json, replaced)
}

/// Validates one JSON value.
fn check(json: &[u8], line: u64) -> Result<(), DatasetError> {
    let Err(error) = serde_json::from_slice::<IgnoredAny>(json) else {
        return Ok(());
    };
    let cause = error.to_string();
    let cause = cause.split(" at line ").next().unwrap_or_default();
    let near = json.get(error.column().saturating_sub(1)..);
    let near = near.filter(|near| !near.is_empty());
    Err(DatasetError::Json {
        line,
        cause: cause.to_owned(),
        near: near.map_or_else(
            || "its end".to_owned(),
            |near| format!("'{}'", excerpt(near)),
        ),
    })
}

/// Reads an array or sequence: each value becomes an item, without the whitespace between its tokens. The text
/// starts on `line`.
pub(crate) fn read_values(
    (mut text, line): (Text<'_>, u64),
    layout: Layout,
    items: &mut Items<'_>,
) -> Result<(), DatasetError> {
    let mut values = Values {
        layout,
        item: Vec::new(),
        begins: line,
        line,
        depth: 0,
        state: State::Before,
        has_gap: false,
        needs_item: false,
    };
    loop {
        text.more()?;
        let ahead = text.ahead();
        values.take(ahead, items)?;
        let bytes = ahead.len();
        text.consume(bytes);
        if text.is_whole() {
            return values.end(items);
        }
    }
}

/// A splitter of a JSON stream into values.
struct Values {
    layout: Layout,
    /// The bytes of the current value so far.
    item: Vec<u8>,
    /// The line on which the current value starts.
    begins: u64,
    line: u64,
    /// Number of open brackets in the current value.
    depth: usize,
    state: State,
    /// Whether whitespace was dropped after the last token.
    has_gap: bool,
    /// Whether the array's last separator was a comma, so that a value must follow.
    needs_item: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    /// Before the first token.
    Before,
    Between,
    InString,
    /// After a backslash in a string.
    Escaped,
    /// After the array's closing bracket.
    After,
}

impl Values {
    fn take(&mut self, mut text: &[u8], items: &mut Items<'_>) -> Result<(), DatasetError> {
        while let Some((&byte, rest)) = text.split_first() {
            match self.state {
                State::InString => {
                    let stop = memchr::memchr2(b'"', b'\\', text).unwrap_or(text.len());
                    self.item.extend_from_slice(&text[..stop]);
                    text = &text[stop..];
                    if let Some((&mark, rest)) = text.split_first() {
                        self.item.push(mark);
                        text = rest;
                        self.state = if mark == b'"' {
                            State::Between
                        } else {
                            State::Escaped
                        };
                    }
                    if self.item.len() > items.max_bytes() {
                        return Err(items.too_large(self.begins));
                    }
                    continue;
                }
                State::Escaped => {
                    self.item.push(byte);
                    self.state = State::InString;
                }
                State::After if self.layout == Layout::Inner => break,
                State::Before | State::Between | State::After => self.token(byte, items)?,
            }
            text = rest;
        }
        Ok(())
    }

    /// Processes a byte outside strings.
    fn token(&mut self, byte: u8, items: &mut Items<'_>) -> Result<(), DatasetError> {
        if matches!(byte, b' ' | b'\t' | b'\r' | b'\n') {
            self.line += u64::from(byte == b'\n');
            self.has_gap = true;
            return Ok(());
        }
        if self.state == State::Before {
            self.state = State::Between;
            if self.layout != Layout::Sequence {
                return match byte {
                    b'[' => Ok(()),
                    _ => Err(DatasetError::NotAList { line: self.line }),
                };
            }
        }
        if self.state == State::After {
            return self.reject("there is text after the end of the list");
        }
        if self.depth == 0 && self.layout != Layout::Sequence && matches!(byte, b',' | b']') {
            if self.item.is_empty() && (byte == b',' || self.needs_item) {
                return self.reject("an item is missing next to a comma");
            }
            if !self.item.is_empty() {
                self.finish(items)?;
            }
            self.needs_item = byte == b',';
            if byte == b']' {
                self.state = State::After;
            }
            return Ok(());
        }
        if self.item.is_empty() {
            self.begins = self.line;
        } else if self.has_gap
            && is_word(byte)
            && self.item.last().is_some_and(|last| is_word(*last))
        {
            // Keep a space, so that `1 2` stays invalid instead of becoming `12`.
            self.item.push(b' ');
        }
        self.has_gap = false;
        self.item.push(byte);
        match byte {
            b'"' => self.state = State::InString,
            b'{' | b'[' => self.depth += 1,
            b'}' | b']' => self.depth = self.depth.saturating_sub(1),
            _ => {}
        }
        if self.item.len() > items.max_bytes() {
            return Err(items.too_large(self.begins));
        }
        if self.layout == Layout::Sequence && self.depth == 0 && matches!(byte, b'}' | b']') {
            self.finish(items)?;
        }
        Ok(())
    }

    fn finish(&mut self, items: &mut Items<'_>) -> Result<(), DatasetError> {
        push(&self.item, self.begins, items)?;
        self.item.clear();
        Ok(())
    }

    fn end(mut self, items: &mut Items<'_>) -> Result<(), DatasetError> {
        match (self.layout, self.state) {
            (Layout::Array | Layout::Inner, State::After) => Ok(()),
            (Layout::Array | Layout::Inner, _) => {
                self.reject("the file ends before its list does; it may have been cut off")
            }
            (Layout::Sequence, _) if self.item.is_empty() => Ok(()),
            (Layout::Sequence, _) => self.finish(items),
        }
    }

    fn reject<T>(&self, cause: &'static str) -> Result<T, DatasetError> {
        Err(DatasetError::JsonList {
            line: self.line,
            cause,
        })
    }
}

/// Whether a byte belongs to a number or to `true`, `false` and `null`.
fn is_word(byte: u8) -> bool {
    !matches!(byte, b'{' | b'}' | b'[' | b']' | b',' | b':' | b'"')
}
