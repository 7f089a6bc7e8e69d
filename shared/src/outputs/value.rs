//! The tagged forms of a stored result: `$bytes`, `$file`, `$files` and `$rows`.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde::Deserialize;
use serde_json::value::RawValue;

use crate::ids::Digest32;

/// The start of a reference to a stored file. It cannot occur inside a JSON string, where quotes are escaped.
const FILE_TAG: &str = r#"{"$file":""#;
const HASH_DIGITS: usize = 64;

/// A part of an output's content.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Piece {
    /// Literal bytes.
    Bytes(Vec<u8>),
    /// The bytes of a stored file.
    File(Digest32),
    /// The bytes of a stored file, in base64.
    Base64(Digest32),
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Tagged<'v> {
    #[serde(rename = "$bytes")]
    bytes: Option<String>,
    #[serde(rename = "$file")]
    file: Option<String>,
    json: Option<bool>,
    #[serde(rename = "$rows", borrow)]
    rows: Option<&'v RawValue>,
    #[serde(rename = "$files", borrow)]
    files: Option<&'v RawValue>,
}

impl<'v> Tagged<'v> {
    /// Returns `None` unless `value` is an object with exactly one tag.
    fn of(value: &'v str) -> Option<Self> {
        let first_key = value.trim_start().strip_prefix('{')?.trim_start();
        if !first_key.starts_with("\"$") {
            return None;
        }
        let tagged: Self = serde_json::from_str(value).ok()?;
        let tags = [
            tagged.bytes.is_some(),
            tagged.file.is_some(),
            tagged.rows.is_some(),
            tagged.files.is_some(),
        ];
        let is_single = tags.into_iter().filter(|is_set| *is_set).count() == 1;
        (is_single && (tagged.json.is_none() || tagged.file.is_some())).then_some(tagged)
    }
}

/// Returns the JSON array of a generator's result, `{"$rows":[…]}`.
pub fn rows(value: &str) -> Option<&str> {
    let list = Tagged::of(value)?.rows?.get();
    list.starts_with('[').then_some(list)
}

/// A byte offset into a generator's result. The cursor borrows nothing, so it can be stored beside the text.
#[derive(Debug, Clone, Copy)]
pub struct RowCursor(usize);

impl RowCursor {
    /// Returns the position before the first row; `None` if `value` is not a generator's result.
    pub fn of(value: &str) -> Option<Self> {
        rows(value).and(value.find('[')).map(|at| Self(at + 1))
    }

    /// Returns the next row of the `value` that the cursor was made for.
    pub fn next_row<'v>(&mut self, value: &'v str) -> Option<&'v str> {
        let rest = value.get(self.0..)?;
        let rest = rest.trim_start_matches([',', ' ', '\t', '\r', '\n']);
        let mut reader = serde_json::Deserializer::from_str(rest);
        let row = <&RawValue>::deserialize(&mut reader).ok()?.get();
        self.0 = value.len() - rest.len() + row.len();
        Some(row)
    }
}

/// Returns the stored file that holds the JSON text of a large value, `{"$file":"HASH","json":true}`.
pub fn json_file(value: &str) -> Option<Digest32> {
    let tagged = Tagged::of(value).filter(|tagged| tagged.json == Some(true))?;
    tagged.file?.parse().ok()
}

/// Returns whether a JSON text refers to stored bytes.
pub fn names_files(json: &str) -> bool {
    references(json).next().is_some()
}

/// Returns the start, end and hash of each `{"$file":"HASH"}`.
fn references(json: &str) -> impl Iterator<Item = (usize, usize, Digest32)> {
    json.match_indices(FILE_TAG).filter_map(|(start, _)| {
        let (hash, rest) = json[start + FILE_TAG.len()..].split_at_checked(HASH_DIGITS)?;
        let rest = rest.strip_prefix("\"}")?;
        Some((start, json.len() - rest.len(), hash.parse().ok()?))
    })
}

/// Splits a JSON text into pieces, so that each `{"$file":"HASH"}` is written as `{"$bytes":"BASE64"}`.
pub fn json_pieces(json: &str) -> Vec<Piece> {
    let (mut pieces, mut text, mut copied) = (Vec::new(), String::new(), 0);
    for (start, end, hash) in references(json) {
        text.push_str(&json[copied..start]);
        text.push_str(r#"{"$bytes":""#);
        let before = std::mem::replace(&mut text, "\"}".to_owned());
        pieces.extend([Piece::Bytes(before.into()), Piece::Base64(hash)]);
        copied = end;
    }
    text.push_str(&json[copied..]);
    pieces.push(Piece::Bytes(text.into()));
    pieces
}

/// Returns the content of a binary value.
pub(super) fn bytes(value: &str) -> Option<Piece> {
    let tagged = Tagged::of(value).filter(|tagged| tagged.json.is_none())?;
    match tagged.bytes {
        Some(base64) => BASE64.decode(base64).ok().map(Piece::Bytes),
        None => tagged.file?.parse().ok().map(Piece::File),
    }
}

/// Returns the content of a string.
pub(super) fn text(value: &str) -> Option<Piece> {
    let text: String = serde_json::from_str(value).ok()?;
    Some(Piece::Bytes(text.into()))
}

/// Returns the files of `{"$files":{…}}`, or of an object whose values are all bytes.
pub(super) fn files(value: &str) -> Option<Vec<(String, Piece)>> {
    let tagged = Tagged::of(value).and_then(|tagged| tagged.files);
    let object = tagged.map_or(value, RawValue::get);
    let fields: BTreeMap<String, &RawValue> = serde_json::from_str(object).ok()?;
    if fields.is_empty() && tagged.is_none() {
        return None;
    }
    let content = |value: &str| bytes(value).or_else(|| tagged.and_then(|_| text(value)));
    let files = fields.into_iter();
    files
        .map(|(name, value)| Some((name, content(value.get())?)))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn all_rows(value: &str) -> Option<Vec<&str>> {
        let mut cursor = RowCursor::of(value)?;
        Some(std::iter::from_fn(|| cursor.next_row(value)).collect())
    }

    #[test]
    fn rows_are_read_verbatim_and_only_from_the_exact_form() {
        let value = r#"{ "$rows": [1.50, "],", [[]] ,{"a":null},null ] }"#;
        let expected = ["1.50", r#""],""#, "[[]]", r#"{"a":null}"#, "null"];
        assert_eq!(all_rows(value).unwrap(), expected);
        assert_eq!(all_rows(r#"{"$rows":[]}"#), Some(vec![]));
        for other in [
            "[1]",
            r#"{"$rows":1}"#,
            r#"{"$rows":[1],"b":2}"#,
            r#"{"$rows":[1],"json":true}"#,
        ] {
            assert_eq!(all_rows(other), None, "{other}");
        }
    }

    #[test]
    fn references_become_base64_but_not_inside_strings() {
        let hash = Digest32::of(b"x");
        let reference = format!(r#"{{"$file":"{hash}"}}"#);
        let quoted = serde_json::to_string(&reference).unwrap();
        let rest = format!(r#",{quoted},{{"$file":"é"}}]"#);
        assert_eq!(
            json_pieces(&format!("[{reference}{rest}")),
            [
                Piece::Bytes(br#"[{"$bytes":""#.into()),
                Piece::Base64(hash),
                Piece::Bytes(format!("\"}}{rest}").into())
            ]
        );
        let large = format!(r#"{{"$file":"{hash}","json":true}}"#);
        assert_eq!(json_file(&large), Some(hash));
        assert_eq!(json_file(&reference), None);
        assert_eq!(bytes(&large), None);
    }
}
