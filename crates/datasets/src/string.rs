//! JSON string escaping.

use crate::swar::{eight, equal, find, less};

/// Finds the next byte that needs escaping in a JSON string.
fn escaped(text: &[u8]) -> Option<usize> {
    find(text, 0, |word| {
        less(word, eight(b' ')) | equal(word, eight(b'"')) | equal(word, eight(b'\\'))
    })
}

/// Appends UTF-8 `text` as a JSON string.
pub(crate) fn write_text(text: &[u8], json: &mut Vec<u8>) {
    json.push(b'"');
    write_escaped(text, json);
    json.push(b'"');
}

/// Appends `text` escaped, without the surrounding quotes.
pub(crate) fn write_escaped(mut text: &[u8], json: &mut Vec<u8>) {
    while let Some(at) = escaped(text) {
        json.extend_from_slice(&text[..at]);
        match text[at] {
            b'"' => json.extend_from_slice(b"\\\""),
            b'\\' => json.extend_from_slice(b"\\\\"),
            b'\n' => json.extend_from_slice(b"\\n"),
            b'\r' => json.extend_from_slice(b"\\r"),
            b'\t' => json.extend_from_slice(b"\\t"),
            control => {
                let digit = |value: u8| b"0123456789abcdef"[usize::from(value)];
                json.extend_from_slice(b"\\u00");
                json.extend([digit(control >> 4), digit(control & 15)]);
            }
        }
        text = &text[at + 1..];
    }
    json.extend_from_slice(text);
}
