//! Redundancy settings: how many results other devices must confirm.

use std::fmt::Write;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use sha2::{Digest, Sha256};

/// The owner's cross-checking settings.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Redundancy {
    /// The rule that selects results to check.
    pub rule: CheckRule,
    /// Significant digits in which two numbers must agree to be equal; 0 for exact comparison.
    pub digits: u8,
}

/// The rule that selects results to check.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum CheckRule {
    /// No checks: the first result counts.
    #[default]
    None,
    /// Every shard needs matching results from this many devices.
    Quorum(u8),
    /// All results of untrusted devices are checked, and this many per ten thousand of trusted ones.
    Adaptive(u16),
}

/// A known-answer result supplied by the owner, against which devices are checked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownResult {
    /// The item or shard.
    pub shard: u64,
    /// [`Redundancy::digest_of`] the expected result.
    pub digest: [u8; 16],
}

impl KnownResult {
    /// Returns whether a device's result matches. `value` is JSON text, or `None` if nothing was returned.
    pub fn matches(&self, value: Option<&str>, redundancy: Redundancy) -> bool {
        let value = value.map_or(Ok(Value::Null), serde_json::from_str);
        value.is_ok_and(|value| redundancy.digest_of(&value) == self.digest)
    }
}

impl CheckRule {
    /// The default for `adaptive`: one in a hundred.
    pub const USUAL: Self = Self::Adaptive(100);
}

impl Redundancy {
    /// Returns the form in which results are compared: the JSON with its numbers rounded to `digits` significant
    /// digits.
    pub fn comparable(self, value: &str) -> String {
        if self.digits == 0 {
            return value.to_owned();
        }
        let digits = usize::from(self.digits) - 1;
        let mut text = String::with_capacity(value.len());
        let mut rest = value;
        while let Some(start) = rest.find(|it: char| it == '"' || it == '-' || it.is_ascii_digit())
        {
            let (before, from) = rest.split_at(start);
            text.push_str(before);
            let end = if from.starts_with('"') {
                end_of_string(from)
            } else {
                from.find(|it: char| !"+-.eE".contains(it) && !it.is_ascii_digit())
                    .unwrap_or(from.len())
            };
            let (token, after) = from.split_at(end);
            match token.parse::<f64>() {
                // Adding zero turns -0.0 into 0.0.
                Ok(number) => write!(text, "{:.digits$e}", number + 0.0)
                    .expect("writing to a String never fails"),
                Err(_) => text.push_str(token),
            }
            rest = after;
        }
        text + rest
    }

    /// Computes a digest that ignores field order and number formatting, so that results from other programs can match.
    pub fn digest_of(self, result: &Value) -> [u8; 16] {
        let mut text = String::new();
        write_canonical(result, usize::from(self.digits), &mut text);
        let hash = Sha256::digest(text);
        let (digest, _) = hash
            .split_first_chunk()
            .expect("a SHA-256 has at least 16 bytes");
        *digest
    }
}

fn write_canonical(value: &Value, digits: usize, text: &mut String) {
    match value {
        Value::Number(number) => {
            // Adding zero turns -0.0 into 0.0.
            let number = number.as_f64().unwrap_or(f64::NAN) + 0.0;
            let written = match digits.checked_sub(1) {
                None => write!(text, "{number:e}"),
                Some(digits) => write!(text, "{number:.digits$e}"),
            };
            written.expect("writing to a String never fails");
        }
        Value::Array(values) => {
            text.push('[');
            for value in values {
                write_canonical(value, digits, text);
                text.push(',');
            }
            text.push(']');
        }
        Value::Object(fields) => {
            let mut fields: Vec<_> = fields.iter().collect();
            fields.sort_unstable_by_key(|(name, _)| *name);
            text.push('{');
            for (name, value) in fields {
                text.push_str(&Value::from(name.as_str()).to_string());
                write_canonical(value, digits, text);
                text.push(',');
            }
            text.push('}');
        }
        Value::Null | Value::Bool(_) | Value::String(_) => text.push_str(&value.to_string()),
    }
}

/// Returns the length of the JSON string at the start of `text`, including its quotes.
fn end_of_string(text: &str) -> usize {
    let mut is_escaped = false;
    for (at, byte) in text.bytes().enumerate().skip(1) {
        match byte {
            _ if is_escaped => is_escaped = false,
            b'\\' => is_escaped = true,
            b'"' => return at + 1,
            _ => {}
        }
    }
    text.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn comparable(digits: u8, value: &str) -> String {
        let rule = CheckRule::Quorum(2);
        Redundancy { rule, digits }.comparable(value)
    }

    #[test]
    fn numbers_are_compared_by_significant_digits() {
        let (a, b) = (
            r#"{"x 1.25\"7":[1.557407724654902,-2e-7],"y":100000}"#,
            r#"{"x 1.25\"7":[1.5574077246549023,-0.0000002],"y":1e5}"#,
        );
        assert_eq!(comparable(12, a), comparable(12, b));
        assert_ne!(comparable(0, a), comparable(0, b));
        assert_ne!(comparable(12, "1.001"), comparable(12, "1.002"));
        assert_eq!(comparable(3, "1.001"), comparable(3, "1.002"));
        assert_eq!(comparable(3, "-0"), comparable(3, "0"));
    }

    #[test]
    fn digest_ignores_field_order_and_number_format() {
        let digest = |digits, text: &str| {
            let rule = CheckRule::Quorum(2);
            let result = serde_json::from_str(text).unwrap();
            Redundancy { rule, digits }.digest_of(&result)
        };
        let (a, b) = (
            r#"{"a":[1.0,-0.0,1e21],"b":"1.0"}"#,
            r#"{"b": "1.0", "a": [1, 0, 1000000000000000000000]}"#,
        );
        assert_eq!(digest(0, a), digest(0, b));
        for other in [
            "[1,2]",
            "[12]",
            "[[1],2]",
            "[\"1\",2]",
            "null",
            "[]",
            "{}",
            "[null]",
        ] {
            assert_eq!(digest(0, other) == digest(0, "[1,2]"), other == "[1,2]");
        }
        assert_ne!(digest(0, "1.001"), digest(0, "1.0011"));
        assert_eq!(digest(4, "1.001"), digest(4, "1.0011"));
    }

    #[test]
    fn digits_inside_strings_are_not_rounded() {
        assert_eq!(comparable(2, r#""7.123 \\""#), r#""7.123 \\""#);
        assert_ne!(
            comparable(2, r#"{"1.01":1}"#),
            comparable(2, r#"{"1.02":1}"#)
        );
    }
}
