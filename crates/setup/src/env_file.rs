//! Parser for env files of `NAME=value` lines, as written by shells, containers and `gen-secrets`.
//!
//! A value may contain unquoted spaces, like the mnemonic from `gen-secrets`. Nothing is substituted. For a
//! repeated name the last non-empty value wins, because people append lines.

use std::collections::BTreeMap;

/// A line that is not `NAME=value`. Its content is not shown, as it may be a secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("line {line} is not of the form NAME=value")]
pub struct Malformed {
    /// Line number, from 1.
    line: usize,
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

fn pair(line: &str) -> Option<(&str, &str)> {
    let (name, value) = line.trim_prefix("export ").split_once('=')?;
    let name = name.trim();
    let is_name = !name.is_empty() && name.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'_');
    is_name.then_some((name, unquoted(value.trim())?))
}

/// Strips surrounding quotes, which `docker run --env-file` leaves in place.
pub fn without_quotes(value: &str) -> &str {
    let value = value.trim();
    let inner = |quote: char| value.strip_circumfix(quote, quote);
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
