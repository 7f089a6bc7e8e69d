//! Values that are typed outside a table, as in a flag, a grid or a line of its own. The classifier of cells reads them.

use serde_json::Value;

use super::candidates::{AMBIGUOUS_DATE, BOOLEAN, DAY_FIRST, MONTH_FIRST, POINT, ROUNDED};
use super::classify::{classify, infinity, is_clearly_missing};
use super::row::Kind;
use super::{date, number};

/// A value with more than one reading. The message completes a sentence about it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum UnclearValue {
    #[error("has more digits than a number keeps")]
    Rounded,
    #[error("may begin with the day or with the month")]
    Date,
}

/// Returns the JSON text of each word. A number keeps its digits.
///
/// Unlike the cells of a column, the words may differ in type. `NA` and `inf` count as in a column: only if no other word is text.
pub fn typed_values<'w>(words: &[&'w str]) -> Result<Vec<String>, (&'w str, UnclearValue)> {
    let typed = (words.iter()).map(|word| typed_value(word).map_err(|error| (*word, error)));
    let typed: Vec<Option<String>> = typed.collect::<Result<_, _>>()?;
    let is_special = |word: &[u8]| is_clearly_missing(word) || infinity(word).is_some();
    let pairs = || words.iter().zip(&typed);
    let has_text = pairs().any(|(word, json)| json.is_none() && !is_special(word.as_bytes()));
    let has_value = typed.iter().any(Option::is_some);
    let json = |(word, json): (&&str, &Option<String>)| match json {
        Some(json) => json.clone(),
        // On its own, `none` may be the name of a method, but `None` is Python's null.
        None if *word == "null" || !has_text && (has_value || *word == "None") => {
            infinity(word.as_bytes()).unwrap_or("null").into()
        }
        None => Value::from(*word).to_string(),
    };
    Ok(pairs().map(json).collect())
}

/// Returns the JSON text of a number, a boolean or a date.
fn typed_value(word: &str) -> Result<Option<String>, UnclearValue> {
    if word.is_empty() || word.trim() != word {
        return Ok(None);
    }
    let text = word.as_bytes();
    let cell = classify(text, Kind::Plain);
    let dates = cell.readings & (DAY_FIRST | MONTH_FIRST);
    if cell.has(AMBIGUOUS_DATE) {
        Err(UnclearValue::Date)
    } else if dates != 0 {
        let mut iso = Vec::new();
        date::write(text, dates, &mut iso);
        Ok(Some(Value::from(String::from_utf8_lossy(&iso)).to_string()))
    } else if cell.readings == BOOLEAN {
        Ok(Some(word.to_ascii_lowercase()))
    } else if cell.readings & POINT != 0 && cell.has(ROUNDED) {
        Err(UnclearValue::Rounded)
    } else {
        Ok(typed_number(text).map(|json| String::from_utf8_lossy(&json).into_owned()))
    }
}

/// Returns the JSON text of a number. Outside a table, commas and spaces separate several values.
pub(crate) fn typed_number(text: &[u8]) -> Option<Vec<u8>> {
    let cell = classify(text, Kind::Plain);
    let is_list = text.iter().any(|byte| matches!(byte, b',' | b' '));
    (cell.readings & POINT != 0 && !cell.has(ROUNDED) && !is_list).then(|| {
        let mut json = Vec::new();
        number::write(text, POINT, &mut json);
        json
    })
}

/// Returns a note if `word`, which has stayed text, looks like a number or a missing value.
pub fn text_note(name: &str, word: &str) -> Option<String> {
    let advice = if word.replace(['_', ',', '\''], "").parse::<f64>().is_ok() {
        "numbers are written like 0.5, -7 or 1e6, with at most 15 digits"
    } else if word == "None" || word.eq_ignore_ascii_case("null") {
        "a missing value is written null"
    } else {
        return None;
    };
    Some(format!(
        "The value {word:.40} of {name:.40} arrives as text; {advice}"
    ))
}
