//! Response patterns, written as JSON that resembles the response.
//!
//! A string in angle brackets stands for a kind of value, one with braces for a value seen earlier, and any
//! other value for itself. Objects have exactly the listed fields. This module parses and matches patterns;
//! HTTP is in `response` and the contract in `table`.
//!
//! | Pattern | Matches |
//! |---|---|
//! | `<time>` | ISO 8601, UTC, milliseconds |
//! | `<uuid>` | a version 4 UUID |
//! | `<bool>` | true or false |
//! | `<int>`, `<int 1..9>` | an integer in the range, by default from 0 |
//! | `<number>` | a non-negative number |
//! | `<text>` | a non-empty string |
//! | `<like REGEX>` | a string that matches in full |
//! | `<one of a b>` | one of these strings |
//! | `<maybe KIND>` | null or that kind |
//! | `<list KIND>` | a list of that kind |
//! | `<NAME := KIND>` | that kind, captured as `NAME` |
//! | `{NAME}` in a string or field name | the captured value |
//!
//! A field `+name` is this server's extension of the contract; `+name?` is an optional one.

// An unlisted field fails the contract tests, so that every addition to the API is deliberate.

use std::cell::RefCell;
use std::collections::BTreeMap;

use regex::Regex;
use serde_json::{Map, Value};

/// Values captured from earlier responses, by name.
pub(crate) type Captures = BTreeMap<String, Value>;

thread_local! {
    /// A cache of compiled regexes: mutation testing uses each about a thousand times.
    static EXPRESSIONS: RefCell<BTreeMap<String, Regex>> = const { RefCell::new(BTreeMap::new()) };
}

/// Messages that say where and how a value differs from its pattern.
pub(crate) type Mismatches = Vec<String>;

/// Adds the pattern's `<NAME := KIND>` captures to `known`, for the parts that `value` has.
pub(crate) fn capture(pattern: &Value, value: &Value, known: &mut Captures) {
    match (pattern, value) {
        (Value::String(text), _) => {
            if let Some((name, _)) = kind_of(text).and_then(|kind| kind.split_once(" := ")) {
                known.insert(name.to_owned(), value.clone());
            }
        }
        (Value::Object(patterns), Value::Object(values)) => {
            for (name, pattern) in patterns {
                if let Some(value) = values.get(bare(name)) {
                    capture(pattern, value, known);
                }
            }
        }
        (Value::Array(patterns), Value::Array(values)) => {
            for (pattern, value) in patterns.iter().zip(values) {
                capture(pattern, value, known);
            }
        }
        _ => {}
    }
}

/// Compares `value` with `pattern`, and appends a message prefixed with `path` for each difference.
pub(crate) fn compare(
    path: &str,
    pattern: &Value,
    value: &Value,
    known: &Captures,
    mismatches: &mut Mismatches,
) {
    match pattern {
        Value::Object(patterns) => compare_object(path, patterns, value, known, mismatches),
        Value::Array(patterns) => compare_array(path, patterns, value, known, mismatches),
        Value::String(text) => {
            if let Some(kind) = kind_of(text) {
                if !is_kind(kind, value) {
                    mismatches.push(format!("{path} is {value}, not {text}"));
                }
            } else {
                let expected = filled_in(text, known);
                if expected != *value {
                    mismatches.push(format!("{path} is {value}, not {expected}"));
                }
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {
            if pattern != value {
                mismatches.push(format!("{path} is {value}, not {pattern}"));
            }
        }
    }
}

fn compare_object(
    path: &str,
    patterns: &Map<String, Value>,
    value: &Value,
    known: &Captures,
    mismatches: &mut Mismatches,
) {
    let Some(fields) = value.as_object() else {
        mismatches.push(format!("{path} is {value}, not an object"));
        return;
    };
    let patterns: BTreeMap<String, (&Value, bool)> = patterns
        .iter()
        .map(|(name, pattern)| {
            (
                text_filled_in(bare(name), known),
                (pattern, name.ends_with('?')),
            )
        })
        .collect();
    for (name, (pattern, is_optional)) in &patterns {
        match fields.get(name) {
            Some(field) => compare(&format!("{path}/{name}"), pattern, field, known, mismatches),
            None if *is_optional => {}
            None => mismatches.push(format!("{path}/{name} is missing")),
        }
    }
    for (name, field) in fields {
        if !patterns.contains_key(name) {
            mismatches.push(format!("{path}/{name} is {field}, and not in the table"));
        }
    }
}

fn compare_array(
    path: &str,
    patterns: &[Value],
    value: &Value,
    known: &Captures,
    mismatches: &mut Mismatches,
) {
    let elements = value.as_array().map(Vec::as_slice);
    if elements.is_none_or(|elements| elements.len() != patterns.len()) {
        let length = patterns.len();
        mismatches.push(format!("{path} is {value}, not a list of {length}"));
        return;
    }
    for (at, (pattern, element)) in patterns
        .iter()
        .zip(elements.unwrap_or_default())
        .enumerate()
    {
        compare(&format!("{path}/{at}"), pattern, element, known, mismatches);
    }
}

/// Strips the `+` and `?` markers from a field name.
fn bare(name: &str) -> &str {
    name.trim_start_matches('+').trim_end_matches('?')
}

/// Returns the text between the angle brackets.
fn kind_of(text: &str) -> Option<&str> {
    text.strip_circumfix('<', '>')
}

fn is_kind(kind: &str, value: &Value) -> bool {
    if let Some((_, kind)) = kind.split_once(" := ") {
        return is_kind(kind, value);
    }
    let (word, rest) = kind.split_once(' ').unwrap_or((kind, ""));
    match word {
        "time" => matches(
            r"20\d\d-[01]\d-[0-3]\dT[0-2]\d:[0-5]\d:[0-6]\d\.\d{3}Z",
            value,
        ),
        "uuid" => matches(
            "[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}",
            value,
        ),
        "bool" => value.is_boolean(),
        "int" => is_int(rest, value),
        "number" => value.as_f64().is_some_and(|number| number >= 0.0),
        "text" => matches("(?s).+", value),
        "like" => matches(rest, value),
        "one" => {
            let texts = rest.strip_prefix("of ").expect("`one of`");
            let text = value.as_str();
            text.is_some_and(|text| texts.split(' ').any(|one| one == text))
        }
        "maybe" => value.is_null() || is_kind(rest, value),
        "list" => {
            let elements = value.as_array();
            elements.is_some_and(|all| all.iter().all(|it| is_kind(rest, it)))
        }
        _ => panic!("no kind: {kind}"),
    }
}

fn is_int(range: &str, value: &Value) -> bool {
    let (least, most) = range.split_once("..").unwrap_or(("0", ""));
    let bound = |text: &str, otherwise: u64| text.parse().unwrap_or(otherwise);
    let range = bound(least, 0)..=bound(most, u64::MAX);
    value.as_u64().is_some_and(|number| range.contains(&number))
}

fn matches(expression: &str, value: &Value) -> bool {
    let Some(text) = value.as_str() else {
        return false;
    };
    EXPRESSIONS.with_borrow_mut(|expressions| {
        let whole = expressions.entry(expression.to_owned()).or_insert_with(|| {
            let whole = Regex::new(&format!("^(?:{expression})$"));
            whole.expect("an expression of the table")
        });
        whole.is_match(text)
    })
}

/// Substitutes captured values. A string that is just `{name}` yields the value itself, with its JSON type.
fn filled_in(text: &str, known: &Captures) -> Value {
    let alone = text
        .strip_prefix('{')
        .and_then(|rest| rest.strip_suffix('}'));
    match alone.and_then(|name| known.get(name)) {
        Some(value) => value.clone(),
        None => Value::String(text_filled_in(text, known)),
    }
}

/// Replaces each known `{name}` in `text`.
pub(crate) fn text_filled_in(text: &str, known: &Captures) -> String {
    let mut text = text.to_owned();
    for (name, value) in known {
        let placeholder = format!("{{{name}}}");
        if text.contains(&placeholder) {
            let shown = value
                .as_str()
                .map_or_else(|| value.to_string(), str::to_owned);
            text = text.replace(&placeholder, &shown);
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn mismatches(pattern: &Value, value: &Value) -> Mismatches {
        let mut known = Captures::from([("job".into(), json!("j1")), ("n".into(), json!(7))]);
        capture(pattern, value, &mut known);
        let mut mismatches = Mismatches::new();
        compare("", pattern, value, &known, &mut mismatches);
        mismatches
    }

    #[test]
    fn patterns_accept_matching_values_and_reject_others() {
        for (pattern, good, bad) in [
            (json!(1), json!(1), json!(2)),
            (json!(null), json!(null), json!("")),
            (json!("<int>"), json!(0), json!(-1)),
            (json!("<int 1..3>"), json!(3), json!(4)),
            (json!("<int>"), json!(5), json!(5.5)),
            (json!("<number>"), json!(0.5), json!("0.5")),
            (json!("<text>"), json!("a\nb"), json!("")),
            (
                json!("<time>"),
                json!("2026-01-01T00:00:00.000Z"),
                json!("2026-01-01T00:00:00Z"),
            ),
            (json!("<one of a b>"), json!("b"), json!("a b")),
            (json!("<like [a-c]{2}>"), json!("ab"), json!("abc")),
            (json!("<maybe int>"), json!(null), json!("x")),
            (json!("<list int>"), json!([1, 2, 3]), json!([1, "2"])),
            (json!("/{job}/x"), json!("/j1/x"), json!("/{job}/x")),
            (json!("{n}"), json!(7), json!("7")),
            (json!({"+a": 1}), json!({"a": 1}), json!({})),
            (json!({"+a?": 1}), json!({}), json!({"a": 2})),
            (json!({"{job}": 1}), json!({"j1": 1}), json!({"j2": 1})),
            (json!({"a": 1}), json!({"a": 1}), json!({"a": 1, "b": 2})),
            (json!(["<int>"]), json!([1]), json!([1, 1])),
            (
                json!({"a": "<seen := text>", "b": "x{seen}"}),
                json!({"a": "y", "b": "xy"}),
                json!({"a": "y", "b": "xz"}),
            ),
        ] {
            assert_eq!(mismatches(&pattern, &good), Mismatches::new(), "{pattern}");
            assert_ne!(mismatches(&pattern, &bad), Mismatches::new(), "{pattern}");
        }
    }
}
