//! Parser for env files of `NAME=value` lines, as written by shells, containers and `gen-secrets`.
//!
//! A value may contain unquoted spaces, like the mnemonic from `gen-secrets`. Nothing is substituted. For a
//! repeated name the last non-empty value wins, because people append lines.

use std::borrow::Cow;
use std::collections::BTreeMap;

/// A line that is not `NAME=value`. Its content is not shown, as it may be a secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("line {line} is not of the form NAME=value")]
pub struct Malformed {
    /// Line number, from 1.
    line: usize,
}

/// Decodes a file in any common encoding: Windows editors and shells write UTF-16, or single-byte characters
/// in comments.
pub fn text(bytes: &[u8]) -> Cow<'_, str> {
    let wide = |rest: &[u8], unit: fn([u8; 2]) -> u16| {
        let units = rest.chunks_exact(2).map(|pair| unit([pair[0], pair[1]]));
        char::decode_utf16(units)
            .map(|c| c.unwrap_or(char::REPLACEMENT_CHARACTER))
            .collect()
    };
    match bytes {
        [0xff, 0xfe, rest @ ..] => wide(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => wide(rest, u16::from_be_bytes),
        _ => match str::from_utf8(bytes) {
            Ok(text) => text.into(),
            Err(_) => bytes.iter().map(|byte| char::from(*byte)).collect(),
        },
    }
}

/// Returns the name-value pairs in file order, each name once, without quotes and comments. Skips empty lines and lines
/// that start with `#`.
pub fn parse(text: &str) -> Result<Vec<(&str, &str)>, Malformed> {
    // Classic Mac OS ends a line with a carriage return alone.
    let end = if text.contains('\n') { '\n' } else { '\r' };
    let lines = text.trim_start_matches('\u{feff}').split(end).zip(1..);
    let lines = lines
        .map(|(text, line)| (text.trim(), line))
        .filter(|(text, _)| !text.is_empty() && !text.starts_with('#'));
    let mut pairs: Vec<(&str, &str)> = Vec::new();
    let mut positions = BTreeMap::new();
    for (text, line) in lines {
        let (name, value) = pair(text).ok_or(Malformed { line })?;
        let position = *positions.entry(name).or_insert(pairs.len());
        match pairs.get_mut(position) {
            Some(_) if value.is_empty() => {}
            Some(known) => known.1 = value,
            None => pairs.push((name, value)),
        }
    }
    Ok(pairs)
}

/// Similarity from which a name counts as a typo of another; 1 is identical.
const MIN_SIMILARITY: f64 = 0.76;

/// Returns the known name of which `name` is probably a typo.
pub fn probably_meant<'k>(name: &str, known: impl IntoIterator<Item = &'k str>) -> Option<&'k str> {
    let name = name.to_ascii_uppercase();
    let similarity = |known: &str| strsim::normalized_damerau_levenshtein(&name, known);
    // Skip names whose length alone rules out a match: edit distance costs the product of both lengths.
    let length = name.chars().count();
    let has_similar_length = |known: &&str| {
        let other = known.chars().count();
        length.min(other) as f64 >= MIN_SIMILARITY * length.max(other) as f64
    };
    let known = known.into_iter().filter(has_similar_length);
    let scored = known.map(|known| (similarity(known), known));
    let best = scored.max_by(|(one, _), (other, _)| one.total_cmp(other));
    best.filter(|(score, _)| *score >= MIN_SIMILARITY)
        .map(|(_, known)| known)
}

fn pair(line: &str) -> Option<(&str, &str)> {
    let (name, value) = line
        .strip_prefix("export ")
        .unwrap_or(line)
        .split_once('=')?;
    let name = name.trim();
    let is_name = !name.is_empty() && name.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'_');
    is_name.then_some((name, unquoted(value.trim())?))
}

/// Strips surrounding quotes, which `docker run --env-file` leaves in place.
pub fn without_quotes(value: &str) -> &str {
    let value = value.trim();
    let inner = |quote: char| value.strip_prefix(quote)?.strip_suffix(quote);
    let inner = inner('"').or_else(|| inner('\''));
    let is_whole = |inner: &&str| !inner.contains(['"', '\'']);
    inner.filter(is_whole).unwrap_or(value)
}

/// Strips a value's quotes and trailing comment. Returns `None` if a quote is unclosed or followed by other text.
fn unquoted(value: &str) -> Option<&str> {
    let Some(quote) = value.chars().next().filter(|c| matches!(c, '"' | '\'')) else {
        let end = value.find(" #").unwrap_or(value.len());
        return Some(value[..end].trim_end());
    };
    let (inner, rest) = value[1..].split_once(quote)?;
    let rest = rest.trim_start();
    (rest.is_empty() || rest.starts_with('#')).then_some(inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_quotes_comments_and_export() {
        let text = concat!(
            "\u{feff}# a comment\n\n",
            "PORT=8080\r\n",
            "  export HOST = 127.0.0.1 # here\n",
            "CLIENT_API_KEY_MNEMONIC=spike spare language\n",
            "QUOTED=\"a # b\" # c\n",
            "SINGLE='x=\"y\"'\n",
            "BASE64=MIIB==\n",
            "HASH=a#b\n",
            "EMPTY=\n",
        );
        assert_eq!(
            parse(text).unwrap(),
            [
                ("PORT", "8080"),
                ("HOST", "127.0.0.1"),
                ("CLIENT_API_KEY_MNEMONIC", "spike spare language"),
                ("QUOTED", "a # b"),
                ("SINGLE", "x=\"y\""),
                ("BASE64", "MIIB=="),
                ("HASH", "a#b"),
                ("EMPTY", ""),
            ]
        );
    }

    #[test]
    fn carriage_return_alone_ends_a_line() {
        assert_eq!(parse("# x\rA=1\rB=2\r"), Ok(vec![("A", "1"), ("B", "2")]));
    }

    #[test]
    fn last_non_empty_duplicate_wins() {
        let text = "KEY=first\nPORT=1\nKEY=second\nPORT=\nHOST=\nHOST=::1\n";
        let pairs = [("KEY", "second"), ("PORT", "1"), ("HOST", "::1")];
        assert_eq!(parse(text).unwrap(), pairs);
    }

    #[test]
    fn utf16_and_latin1_files_are_decoded() {
        let lines = "# f\u{fc}r uns\r\nPORT=8080\r\n";
        let units = || lines.encode_utf16();
        let little: Vec<u8> = [0xfe_ff_u16]
            .into_iter()
            .chain(units())
            .flat_map(u16::to_le_bytes)
            .collect();
        let big: Vec<u8> = [0xfe_ff_u16]
            .into_iter()
            .chain(units())
            .flat_map(u16::to_be_bytes)
            .collect();
        let one_byte_each: Vec<u8> = lines.chars().map(|c| c as u8).collect();
        for bytes in [lines.as_bytes(), &little, &big, &one_byte_each] {
            let text = text(bytes);
            assert_eq!(parse(&text), Ok(vec![("PORT", "8080")]));
        }
    }

    #[test]
    fn surrounding_quotes_are_stripped() {
        for (given, meant) in [
            ("\"a b\"", "a b"),
            (" 'x' ", "x"),
            ("x", "x"),
            ("\"", "\""),
            ("\"a\" and \"b\"", "\"a\" and \"b\""),
            ("'it\"", "'it\""),
        ] {
            assert_eq!(without_quotes(given), meant);
        }
    }

    #[test]
    fn mistyped_name_gets_a_suggestion() {
        let known = ["PORT", "CLIENT_API_KEY", "TRUST_PROXY", "LOG_LEVEL"];
        for (name, meant) in [
            ("CLIENT_APIKEY", Some("CLIENT_API_KEY")),
            ("TRUST_PROXIES", Some("TRUST_PROXY")),
            ("LOG_LEVLE", Some("LOG_LEVEL")),
            ("port", Some("PORT")),
            ("POSTGRES_PASSWORD", None),
            ("RUST_LOG", None),
            ("CLIENT_API_KEY_MNEMONIC", None),
        ] {
            assert_eq!(probably_meant(name, known), meant, "{name}");
        }
    }

    #[test]
    fn malformed_line_is_reported_by_number() {
        for line in ["PORT", "=8080", "A B=1", "A='x", "A=\"x\" y"] {
            assert_eq!(
                parse(&format!("\n{line}\n")),
                Err(Malformed { line: 2 }),
                "{line}"
            );
        }
    }
}
