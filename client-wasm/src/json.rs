//! JSON pretty-printing and one-line previews, both with a length limit.
//!
//! Numbers are never parsed, so a result is shown digit for digit as it was returned.

use std::iter::Peekable;
use std::str::Chars;

use http_api::AggregateObject;
use serde_json::value::RawValue;

use crate::format::is_direction_control;

/// The fields of an object in their order, with unparsed values.
pub type Object = AggregateObject<Box<RawValue>>;

pub fn object(value: &RawValue) -> Option<Object> {
    value
        .get()
        .starts_with('{')
        .then(|| serde_json::from_str(value.get()).ok())?
}

pub fn string(value: &RawValue) -> Option<String> {
    value
        .get()
        .starts_with('"')
        .then(|| serde_json::from_str(value.get()).ok())?
}

/// Returns a string without its quotes, an infinity by its name, and any other value as JSON.
pub fn plain(value: &RawValue) -> String {
    string(value).unwrap_or_else(|| match value.get() {
        "1e999" => "Infinity".into(),
        "-1e999" => "-Infinity".into(),
        json => json.into(),
    })
}

/// Indents one JSON value by two spaces per level, stopping after about `limit` bytes. Returns the text, and whether it
/// was truncated. O(limit).
pub fn pretty(json: &str, limit: usize) -> (String, bool) {
    let mut layout = Layout {
        out: String::new(),
        depth: 0,
    };
    let mut rest = json.chars().peekable();
    while let Some(character) = rest.next() {
        if layout.out.len() >= limit {
            return (layout.out, true);
        }
        layout.push(character, &mut rest, limit);
    }
    (layout.out, false)
}

struct Layout {
    out: String,
    depth: usize,
}

impl Layout {
    fn push(&mut self, character: char, rest: &mut Peekable<Chars<'_>>, limit: usize) {
        match character {
            '"' => self.string(rest, limit),
            '{' | '[' => {
                self.out.push(character);
                while rest.next_if(|next| next.is_ascii_whitespace()).is_some() {}
                if let Some(close) = rest.next_if(|next| matches!(next, '}' | ']')) {
                    self.out.push(close);
                } else {
                    self.depth += 1;
                    self.new_line();
                }
            }
            '}' | ']' => {
                self.depth = self.depth.saturating_sub(1);
                self.new_line();
                self.out.push(character);
            }
            ',' => {
                self.out.push(',');
                self.new_line();
            }
            ':' => self.out.push_str(": "),
            space if space.is_ascii_whitespace() => {}
            other => self.out.push(other),
        }
    }

    fn string(&mut self, rest: &mut Peekable<Chars<'_>>, limit: usize) {
        self.out.push('"');
        let mut is_escaped = false;
        while self.out.len() < limit
            && let Some(character) = rest.next()
        {
            self.out.push(character);
            match character {
                '"' if !is_escaped => return,
                '\\' => is_escaped = !is_escaped,
                _ => is_escaped = false,
            }
        }
    }

    fn new_line(&mut self) {
        self.out.push('\n');
        self.out.extend(std::iter::repeat_n("  ", self.depth));
    }
}

/// Returns the first `limit` characters of `text` on one line, with `…` if there are more.
pub fn preview(text: &str, limit: usize) -> String {
    let mut characters = text.chars().filter(|it| !is_direction_control(*it));
    let mut line: String = characters
        .by_ref()
        .take(limit)
        .map(|character| {
            if character.is_control() {
                ' '
            } else {
                character
            }
        })
        .collect();
    if characters.next().is_some() {
        line.push('…');
    }
    line
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(json: &str, expected: &str) {
        assert_eq!(pretty(json, 1_000), (expected.to_owned(), false));
    }

    #[test]
    fn pretty_printing_changes_only_whitespace() {
        check(
            r#"{"b":1.0,"a":[1e400,"x"]}"#,
            "{\n  \"b\": 1.0,\n  \"a\": [\n    1e400,\n    \"x\"\n  ]\n}",
        );
        check(" [ ] ", "[]");
        check(r#"{"a": { }}"#, "{\n  \"a\": {}\n}");
        check("12345678901234567890123", "12345678901234567890123");
    }

    #[test]
    fn pretty_printing_ignores_punctuation_in_strings() {
        check(r#"["{,: \" ]\\",2]"#, "[\n  \"{,: \\\" ]\\\\\",\n  2\n]");
    }

    #[test]
    fn long_json_values_are_truncated() {
        let long = format!("[{}]", vec!["7"; 10_000].join(","));
        let (text, is_cut) = pretty(&long, 100);
        assert!(is_cut && text.len() < 110, "{text}");
        let (text, is_cut) = pretty(&format!("\"{}\"", "é".repeat(1_000)), 100);
        assert!(is_cut && text.len() < 110, "{text}");
    }

    #[test]
    fn previews_stay_in_one_line() {
        assert_eq!(preview("a\nbc", 3), "a b…");
        assert_eq!(preview("äöü", 3), "äöü");
    }
}
