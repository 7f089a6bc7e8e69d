//! A column whose type has been decided, and the conversion of its cells to JSON.

use http_api::ColumnType;

use super::classify::{infinity, is_one_of, may_be_missing};
use super::row::Kind;
use super::{date, number};
use crate::string::{write_escaped, write_text};

/// Accepted spellings in columns whose requested type is boolean.
pub(super) const TRUE_WORDS: [&[u8]; 5] = [b"true", b"t", b"yes", b"y", b"1"];
pub(super) const FALSE_WORDS: [&[u8]; 5] = [b"false", b"f", b"no", b"n", b"0"];

#[derive(Debug)]
pub(super) struct Column {
    pub(super) name: String,
    pub(super) form: Form,
    /// Whether words such as `NA` become null.
    pub(super) has_missing: bool,
    pub(super) is_empty: bool,
    /// Whether the numbers have a unit to drop.
    pub(super) has_unit: bool,
}

#[derive(Debug, Clone, Copy)]
pub(super) enum Form {
    Text,
    Number {
        /// `POINT` or `COMMA`.
        reading: u8,
        /// Whether all cells are already valid JSON numbers.
        is_json: bool,
    },
    Boolean,
    Date {
        /// `DAY_FIRST` or `MONTH_FIRST`, or both if the order makes no difference.
        reading: u8,
        /// Whether workbook dates without a time get `T00:00:00`, because others in the column have a time.
        has_times: bool,
    },
}

impl Column {
    pub(super) fn kind(&self) -> ColumnType {
        match self.form {
            Form::Text => ColumnType::Text,
            Form::Number { .. } => ColumnType::Number,
            Form::Boolean => ColumnType::Boolean,
            Form::Date { .. } => ColumnType::Date,
        }
    }

    /// Appends a cell as a JSON value.
    pub(super) fn write(&self, text: &[u8], kind: Kind, json: &mut Vec<u8>) {
        if text.is_empty() || kind == Kind::Formula || self.has_missing && may_be_missing(text) {
            return json.extend_from_slice(b"null");
        }
        let split = self.has_unit.then(|| number::split_unit(text)).flatten();
        let text = split.as_ref().map_or(text, |(number, _)| number);
        match self.form {
            Form::Text if kind == Kind::Doubled => write_doubled(text, json),
            Form::Text => write_text(text, json),
            Form::Number { is_json: true, .. } => json.extend_from_slice(text.trim_ascii()),
            Form::Number { .. } if let Some(number) = infinity(text) => {
                json.extend_from_slice(number.as_bytes());
            }
            Form::Number { .. } if kind == Kind::Number => json.extend_from_slice(text),
            Form::Number { reading, .. } => number::write(text.trim_ascii(), reading, json),
            Form::Boolean => json.extend_from_slice(match is_one_of(text, &TRUE_WORDS) {
                true => b"true",
                false => b"false",
            }),
            Form::Date { reading, has_times } => {
                json.push(b'"');
                if kind == Kind::Date {
                    json.extend_from_slice(text);
                    if has_times && !text.contains(&b'T') {
                        json.extend_from_slice(b"T00:00:00");
                    }
                } else {
                    date::write(text.trim_ascii(), reading, json);
                }
                json.push(b'"');
            }
        }
    }
}

/// Appends a CSV cell with doubled quotes as a JSON string.
fn write_doubled(mut text: &[u8], json: &mut Vec<u8>) {
    json.push(b'"');
    while let Some(quote) = memchr::memchr(b'"', text) {
        write_escaped(&text[..=quote], json);
        text = &text[(quote + 2).min(text.len())..];
    }
    write_escaped(text, json);
    json.push(b'"');
}
