//! The values of a list with commas. They are typed like the cells of a CSV file, and text that was probably meant as
//! something else gets a note.

use serde_json::{Number, Value};
use shared::limits::MAX_SAFE_INTEGER;

/// These words are null among numbers or booleans, in any case. Among text, `NA` may be Namibia.
const MISSING: [&str; 5] = ["null", "none", "na", "n/a", "#n/a"];
const RANGES: &str =
    "a range is START..STOP..STEP, like 0..15..0.5, or 1e-4..0.1..x10 for a logarithmic one";

/// Types the values of a list. The error completes a sentence about the parameter.
pub(super) fn parse(text: &str) -> Result<Vec<Value>, &'static str> {
    let words = || text.split(',').map(str::trim);
    if words().any(str::is_empty) {
        return Err("has an empty value; write a list like flat,round or a range like 0..15..0.5");
    }
    let opens = |word: &str| word.matches(['(', '[']).count() > word.matches([')', ']']).count();
    if words()
        .skip_while(|it| !opens(it))
        .skip(1)
        .any(|it| it.contains([')', ']']))
    {
        return Err(
            "has commas inside brackets, like a function call or a tuple; write a range like 0..15..0.5, a logarithmic \
             one like 1e-4..0.1..x10 or 1e-4..0.1..log7, or a JSON list like [[1,2],[3,4]]",
        );
    }
    match reading(text) {
        Reading::Numbers => {}
        Reading::Versions => return Ok(words().map(Value::from).collect()),
        Reading::Unclear => {
            return Err(
                "has a final zero that a number would lose; write a JSON list, like [\"3.10\",\"3.11\"] for text or \
                 [3.10,3.11] for numbers",
            );
        }
    }
    let mut values: Vec<Value> = words().map(cell).collect();
    let is_missing = |it: &Value| it.as_str().is_some_and(is_missing_word);
    let has_text = values.iter().any(|it| it.is_string() && !is_missing(it));
    if !has_text && values.iter().any(|it| it.is_number() || it.is_boolean()) {
        let missing = values.iter_mut().filter(|it| is_missing(it));
        missing.for_each(|it| *it = Value::Null);
    }
    Ok(values)
}

/// The meaning of a list's decimals.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Reading {
    Numbers,
    Versions,
    Unclear,
}

/// Decides only where the digits and the order agree: `0.10` suggests a number, and `3.9,3.10` versions.
fn reading(text: &str) -> Reading {
    let words = || text.split(',').map(str::trim);
    if !words().any(loses_a_zero) || words().any(is_fraction) {
        return Reading::Numbers;
    }
    match (words().any(may_be_version), are_versions(text)) {
        (false, false) => Reading::Numbers,
        (true, true) => Reading::Versions,
        (true, false) | (false, true) => Reading::Unclear,
    }
}

/// Whether a value such as `3.10` is as likely a version, which a number would change.
#[must_use]
pub fn may_be_version(word: &str) -> bool {
    loses_a_zero(word) && !is_fraction(word) && !word.starts_with(['0', '-'])
}

/// No version is written like `0.05`.
fn is_fraction(word: &str) -> bool {
    word.contains(".0") && !word.ends_with(".0")
}

/// Whether a list makes sense only as version numbers: `3.9,3.10` rises as such but not as numbers, and in `3.1,3.10`
/// two values would be the same number.
fn are_versions(text: &str) -> bool {
    let read = |word: &str| {
        let (major, minor) = word.split_once('.')?;
        let version: (u32, u32) = (major.parse().ok()?, minor.parse().ok()?);
        Some((version, word.parse::<f64>().ok()?))
    };
    let mut pairs = Vec::from_iter(text.split(',').map(str::trim).filter_map(read));
    let rise = pairs.is_sorted_by_key(|it| it.1);
    let fall = pairs.iter().rev().is_sorted_by_key(|it| it.1);
    // `0.10,0.5` falls as versions, but is far more likely to rise as numbers.
    let is_ordered = pairs.is_sorted_by_key(|it| it.0)
        || !fall && pairs.iter().rev().is_sorted_by_key(|it| it.0);
    pairs.sort_by(|a, b| a.1.total_cmp(&b.1));
    let collides = |pair: &[((u32, u32), f64)]| pair[0].1 == pair[1].1 && pair[0].0 != pair[1].0;
    is_ordered && !rise || pairs.windows(2).any(collides)
}

/// Whether a number such as `3.10` is spelled otherwise once it has been parsed. `3.0` is too common to count.
fn loses_a_zero(word: &str) -> bool {
    let fraction = word.split_once('.').map_or("", |(_, fraction)| fraction);
    fraction.len() > 1 && fraction.ends_with('0') && is_decimal(word)
}

/// Whether a word is a JSON number with a fraction and no exponent.
fn is_decimal(word: &str) -> bool {
    word.contains('.') && !word.contains(['e', 'E']) && typed_value(word).is_number()
}

/// Returns the JSON of the `values` of `text`. Decimals keep their digits, as a command's arguments need.
pub(super) fn json(text: &str, values: &[Value]) -> Vec<String> {
    let pairs = text.split(',').map(str::trim).zip(values);
    let json = |(word, value): (&str, &Value)| match value.is_number() && is_decimal(word) {
        true => word.to_owned(),
        false => value.to_string(),
    };
    pairs.map(json).collect()
}

/// Returns a note on the first of the `values` of `text` that was probably meant otherwise.
pub(super) fn note(name: &str, text: &str, values: &[Value]) -> Option<String> {
    if reading(text) == Reading::Versions {
        return Some(format!(
            "The values of {name:.40} look like versions, and arrive as text; a JSON list such as [1.5,1.10] has numbers"
        ));
    }
    let mut pairs = text.split(',').map(str::trim).zip(values);
    pairs.find_map(|(word, value)| {
        if value.is_null() && word != "null" {
            Some(format!(
                "The value {word:.40} of {name:.40} became null; a JSON list keeps it as text"
            ))
        } else if !value.is_string() {
            None
        } else if values.len() == 1 && resembles_range(word) {
            Some(format!(
                "The parameter {name:.40} has only one value, the text {word:.40}; {RANGES}"
            ))
        } else if resembles_range(word) {
            Some(format!(
                "The value {word:.40} of {name:.40} arrives as text; {RANGES}"
            ))
        } else {
            text_note(name, word)
        }
    })
}

fn cell(word: &str) -> Value {
    let digits = word.strip_prefix('-').unwrap_or(word);
    let usual = match word.to_ascii_lowercase() {
        lower if lower == "true" || lower == "false" => lower,
        _ if digits.starts_with('.') => word.replacen('.', "0.", 1),
        _ => word.to_owned(),
    };
    match typed_value(&usual) {
        Value::String(_) => word.into(),
        typed @ (Value::Null
        | Value::Bool(_)
        | Value::Number(_)
        | Value::Array(_)
        | Value::Object(_)) => typed,
    }
}

fn is_missing_word(word: &str) -> bool {
    MISSING.iter().any(|it| it.eq_ignore_ascii_case(word))
}

/// Whether a text is numbers with other separators than those of a range, a call with a number, or a broken range.
fn resembles_range(word: &str) -> bool {
    let is_date = word.len() == 10 && word.match_indices('-').map(|it| it.0).eq([4, 7]);
    let spaced = word.replace("e-", "e").replace("to", " ");
    let parts = spaced.split(['-', ':', ';', '~', ' ', '\u{2013}', '\u{2026}']);
    let parts: Vec<&str> = parts.filter(|it| !it.is_empty()).collect();
    let is_number = |it: &str| it.parse::<f64>().is_ok();
    let argument = word.strip_suffix(')').and_then(|it| it.split_once('('));
    (parts.len() > 1 && parts.iter().all(|it| is_number(it)) && !is_date)
        || argument.is_some_and(|(_, it)| is_number(it))
        || (word.contains("..") && word != ".." && !word.contains(['/', '\\']))
}

/// Parses a JSON number, boolean or null. Anything else is a string, including an integer that would lose digits.
pub fn typed_value(text: &str) -> Value {
    match text {
        "true" => Value::Bool(true),
        "false" => Value::Bool(false),
        "null" => Value::Null,
        text => {
            let number: Option<Number> = text.parse().ok();
            let is_exact = |number: &Number| {
                let is_whole = text
                    .bytes()
                    .all(|byte| byte.is_ascii_digit() || byte == b'-');
                !is_whole
                    || number
                        .as_i64()
                        .is_some_and(|it| it.unsigned_abs() <= MAX_SAFE_INTEGER)
            };
            number
                .filter(is_exact)
                .map_or_else(|| text.into(), Value::Number)
        }
    }
}

/// Returns a note if `typed` looks like a number, a boolean or null, but [`typed_value`] makes it text.
pub fn text_note(name: &str, typed: &str) -> Option<String> {
    let is_like = |words: &[&str]| words.iter().any(|it| it.eq_ignore_ascii_case(typed));
    let advice = if !typed_value(typed).is_string() {
        return None;
    } else if typed.replace(['_', ',', '\''], "").parse::<f64>().is_ok() {
        "numbers are finite, and written like 0.5, -7 or 1e6, with at most 15 digits"
    } else if is_like(&["true", "false"]) {
        "booleans are written true and false"
    } else if typed == "None" || is_like(&["null"]) {
        "a missing value is written null"
    } else {
        return None;
    };
    Some(format!(
        "The value {typed:.40} of {name:.40} arrives as text; {advice}"
    ))
}
