//! Text decoding: UTF-8, the encoding that a byte order mark names, or the one that the user names. Nothing is guessed.

use encoding_rs::{DecoderResult, Encoding, UTF_8, WINDOWS_874, WINDOWS_1252, WINDOWS_1254};

/// The reason why a file cannot be decoded.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// Bytes that the encoding does not have.
    #[error(
        "line {line} is not valid {encoding}; save the file as UTF-8, or convert it from its own encoding, as with \
         `iconv -f windows-1252 -t utf-8 FILE`"
    )]
    Malformed { line: u64, encoding: &'static str },
    /// A Python program whose `coding:` line names an encoding that cannot be decoded exactly.
    #[error(
        "its coding line names {0:.40}, which is not supported for this text; save the file as UTF-8, and remove that line"
    )]
    Coding(String),
}

/// Returns the encoding with this WHATWG label. Python's spellings, such as `latin-1` and `euc_jp`, are accepted too.
pub fn named(label: &str) -> Option<&'static Encoding> {
    let labels = [
        label.to_owned(),
        label.replace('_', "-"),
        label.replace(['-', '_'], ""),
    ];
    let mut labels = labels.iter();
    labels.find_map(|label| Encoding::for_label_no_replacement(label.as_bytes()))
}

/// Decodes a whole file, and removes its byte order mark.
pub fn text(bytes: &[u8]) -> Result<String, DecodeError> {
    decode(bytes, UTF_8)
}

/// Decodes a Python program, whose `coding:` line may name its encoding. A byte order mark takes precedence.
pub fn python_source(bytes: &[u8]) -> Result<String, DecodeError> {
    let is_settled = bytes.is_ascii() || Encoding::for_bom(bytes).is_some();
    let Some(label) = coding_line(bytes).filter(|it| !is_settled && !it.starts_with("utf-8-"))
    else {
        return text(bytes);
    };
    // WHATWG reads three ISO encodings as Windows code pages, which have letters where Python has control characters.
    let is_exact = |encoding: &&'static Encoding| {
        ![WINDOWS_874, WINDOWS_1252, WINDOWS_1254].contains(encoding)
            || label.ends_with(&encoding.name()["windows-".len()..])
            || !bytes.iter().any(|byte| (0x80..0xa0).contains(byte))
    };
    match named(&label).filter(is_exact) {
        Some(encoding) => decode(bytes, encoding),
        None => Err(DecodeError::Coding(label)),
    }
}

/// Returns the name in a comment such as `# -*- coding: latin-1 -*-`, as PEP 263 defines it.
fn coding_line(bytes: &[u8]) -> Option<String> {
    let lines = bytes.split(|byte| *byte == b'\n').take(2);
    let lines = lines.map(|line| String::from_utf8_lossy(line.trim_ascii()));
    let mut comments = lines.take_while(|line| line.is_empty() || line.starts_with('#'));
    comments.find_map(|comment| {
        comment.split("coding").skip(1).find_map(|rest| {
            let rest = rest.strip_prefix([':', '='])?.trim_start();
            let mut words =
                rest.split(|it: char| !it.is_ascii_alphanumeric() && !"-_.".contains(it));
            let name = words.next().filter(|it| !it.is_empty())?;
            Some(name.to_ascii_lowercase())
        })
    })
}

fn decode(bytes: &[u8], encoding: &'static Encoding) -> Result<String, DecodeError> {
    let mut decoder = encoding.new_decoder();
    let capacity = decoder.max_utf8_buffer_length_without_replacement(bytes.len());
    let mut text = String::with_capacity(capacity.expect("the bytes are in memory"));
    let (result, _) = decoder.decode_to_string_without_replacement(bytes, &mut text, true);
    if result == DecoderResult::InputEmpty {
        return Ok(text);
    }
    Err(DecodeError::Malformed {
        line: text.matches('\n').count() as u64 + 1,
        encoding: decoder.encoding().name(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_byte_order_mark_changes_the_encoding() {
        let lines = "PORT=8080\r\n# für uns\r\n";
        let marked = format!("\u{feff}{lines}");
        let wide = |bytes: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(bytes).collect();
        let (little, big): (Vec<u8>, Vec<u8>) = (wide(u16::to_le_bytes), wide(u16::to_be_bytes));
        for bytes in [lines.as_bytes(), marked.as_bytes(), &little, &big] {
            assert_eq!(text(bytes).unwrap(), lines);
        }
        let error = text(b"PORT=8080\r\n# f\xfcr uns").unwrap_err().to_string();
        assert!(error.starts_with("line 2 is not valid UTF-8"), "{error}");
    }

    #[test]
    fn coding_line_names_the_encoding_of_a_python_program() {
        for (source, letter) in [
            (&b"# -*- coding: iso-8859-2 -*-\n\xb3"[..], Some('ł')),
            (
                b"#!/bin/python\r\n# vim: fileencoding=CP1254\r\n\xfe",
                Some('ş'),
            ),
            (b"\n#coding=latin_1\n\xfe", Some('þ')),
            (b"# coding: cp1252\n\x80", Some('€')),
            (b"# coding: utf-8-unix\n\xc5\x82", Some('ł')),
            (b"\xef\xbb\xbf# coding: iso-8859-2\n\xc5\x82", Some('ł')),
            (b"# coding: cp437\nx", Some('x')),
            (b"# coding: cp437\n\x81", None),
            (b"# coding: latin-1\n\x80", None),
            (b"x = 1\n# coding: latin-1\n\xfe", None),
            (b"#\n#\n# coding: latin-1\n\xfe", None),
        ] {
            let last = python_source(source).ok().and_then(|mut it| it.pop());
            assert_eq!(last, letter, "{}", source.escape_ascii());
        }
    }
}
