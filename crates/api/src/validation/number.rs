//! Parsing of integers in requests.

use serde_json::{Number, Value};
use shared::limits::MAX_SAFE_INTEGER;

/// Parses a safe integer from a JSON number or a numeric string (`"12"`, `" 1e3 "`).
pub(super) fn from_number_or_text(value: &Value) -> Option<i64> {
    match value {
        Value::Number(number) => from_number(number),
        Value::String(text) => from_text(text),
        Value::Null | Value::Bool(_) | Value::Array(_) | Value::Object(_) => None,
    }
}

/// Converts a JSON number to a safe integer. `2.0` is accepted.
pub(super) fn from_number(number: &Number) -> Option<i64> {
    // Converting to f64 rounds only integers that are unsafe both before and after.
    number.as_f64().and_then(to_safe_integer)
}

/// Parses an integer as people type it: `200000`, `200_000`, `200,000`, `2e5` or `100.0`.
///
/// `200.000` is rejected, because it means 200 in some locales and 200,000 in others. It avoids float
/// parsing, which would add 12 KB to a page.
pub fn typed_integer(text: &str) -> Option<i64> {
    let text = without_groups(text.trim())?;
    let (decimal, exponent) = match text.split_once(['e', 'E']) {
        Some((decimal, exponent)) => (decimal, Some(exponent.parse::<i8>().ok()?)),
        None => (text.as_str(), None),
    };
    let (whole, part) = decimal.split_once('.').unwrap_or((decimal, ""));
    let is_ambiguous = part == "000" && exponent.is_none();
    if is_ambiguous || !whole.ends_with(|it: char| it.is_ascii_digit()) {
        return None;
    }
    // Join the digits, and shift the decimal point by the exponent.
    let mut digits = [whole, part].concat();
    let point = whole
        .len()
        .checked_add_signed(exponent.unwrap_or(0).into())?;
    let zeros = point.saturating_sub(digits.len());
    digits.push_str(&"0".repeat(zeros));
    let (digits, rest) = digits.split_at(point);
    let is_whole = rest.bytes().all(|digit| digit == b'0');
    digits.parse().ok().filter(|_| is_whole)
}

/// Removes thousands separators; `None` if they are misplaced.
fn without_groups(text: &str) -> Option<String> {
    let is_whole = |group: &&str| !group.is_empty() && group.bytes().all(|it| it.is_ascii_digit());
    let mut groups = text.trim_start_matches(['+', '-']).split(',');
    if text.contains(',') {
        let first = groups.next().filter(|first| first.len() <= 3);
        let is_right = first.is_some_and(|first| is_whole(&first))
            && groups.all(|group| group.len() == 3 && is_whole(&group));
        return is_right.then(|| text.replace(',', ""));
    }
    let mut parts = text.trim_start_matches(['+', '-']).split('_');
    let is_right = !text.contains('_') || parts.all(|part| is_whole(&part));
    is_right.then(|| text.replace('_', ""))
}

fn from_text(text: &str) -> Option<i64> {
    let text = text.trim();
    let is_decimal = text
        .bytes()
        .all(|byte| byte.is_ascii_digit() || b"+-.eE".contains(&byte));
    if !is_decimal {
        return None;
    }
    text.parse().ok().and_then(to_safe_integer)
}

fn to_safe_integer(value: f64) -> Option<i64> {
    let is_safe = value.trunc() == value && value.abs() <= MAX_SAFE_INTEGER as f64;
    is_safe.then_some(value as i64)
}

#[cfg(test)]
mod tests {
    use super::typed_integer;

    #[test]
    fn integers_are_read_as_people_type_them() {
        for (text, number) in [
            ("200000", 200_000),
            (" 200_000_000 ", 200_000_000),
            ("200,000,000", 200_000_000),
            ("-1,000", -1000),
            ("2e8", 200_000_000),
            ("1.5e3", 1500),
            ("100.0", 100),
            ("9223372036854775807", i64::MAX),
        ] {
            assert_eq!(typed_integer(text), Some(number), "{text}");
        }
        for text in [
            "",
            "x",
            "1.5",
            "200.000",
            "1,5",
            "1,50,000",
            "1000,000",
            "_1",
            "1__0",
            "1_",
            "0x10",
            "1e400",
            "99999999999999999999",
            "2e",
            "NaN",
            "1 000",
        ] {
            assert_eq!(typed_integer(text), None, "{text}");
        }
    }
}
