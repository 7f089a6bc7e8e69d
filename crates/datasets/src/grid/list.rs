//! The values of a list with commas. They are typed like the cells of a CSV file, and text that was probably meant as
//! something else gets a note.

use serde_json::Value;

use crate::table::{UnclearValue, text_note, typed_values};

const RANGES: &str =
    "a range is START..STOP..STEP, like 0..15..0.5, or 1e-4..0.1..x10 for a logarithmic one";

/// The reason why the values of a parameter are refused.
pub(super) enum Problem<'t> {
    /// The end of a sentence about the parameter.
    Syntax(&'static str),
    Value(&'t str, UnclearValue),
}

impl From<&'static str> for Problem<'_> {
    fn from(problem: &'static str) -> Self {
        Self::Syntax(problem)
    }
}

/// Returns the JSON text of each value of a list.
pub(super) fn parse(text: &str) -> Result<Vec<String>, Problem<'_>> {
    let words = || text.split(',').map(str::trim);
    if words().any(str::is_empty) {
        return Err(
            "has an empty value; write a list like flat,round or a range like 0..15..0.5".into(),
        );
    }
    let opens = |word: &str| word.matches(['(', '[']).count() > word.matches([')', ']']).count();
    if words()
        .skip_while(|it| !opens(it))
        .skip(1)
        .any(|it| it.contains([')', ']']))
    {
        return Err(
            "has commas inside brackets, like a function call or a tuple; write a range like 0..15..0.5, a logarithmic \
             one like 1e-4..0.1..x10 or 1e-4..0.1..log7, or a JSON list like [[1,2],[3,4]]".into(),
        );
    }
    if are_versions(text) {
        return Ok(words().map(|it| Value::from(it).to_string()).collect());
    }
    typed_values(&Vec::from_iter(words())).map_err(|(word, problem)| Problem::Value(word, problem))
}

/// Whether a list makes sense only as version numbers: `3.9,3.10` rises as such but not as numbers, and in `3.1,3.10`
/// two values would be the same number.
fn are_versions(text: &str) -> bool {
    let words = || text.split(',').map(str::trim);
    // No version is written like `0.05`.
    let is_fraction = |word: &str| word.contains(".0") && !word.ends_with(".0");
    let loses_a_zero = |word: &str| {
        let (_, minor) = word.split_once('.').unwrap_or_default();
        minor.len() > 1 && minor.ends_with('0') && !word.starts_with(['0', '-'])
    };
    if !words().any(loses_a_zero) || words().any(is_fraction) {
        return false;
    }
    let read = |word: &str| {
        let (major, minor) = word.split_once('.')?;
        let version: (u32, u32) = (major.parse().ok()?, minor.parse().ok()?);
        Some((version, word.parse::<f64>().ok()?))
    };
    let mut pairs = Vec::from_iter(words().filter_map(read));
    let rise = pairs.is_sorted_by_key(|it| it.1);
    let fall = pairs.iter().rev().is_sorted_by_key(|it| it.1);
    // `1.10,1.5` falls as versions, but is far more likely to rise as numbers.
    let is_ordered = pairs.is_sorted_by_key(|it| it.0)
        || !fall && pairs.iter().rev().is_sorted_by_key(|it| it.0);
    pairs.sort_by(|a, b| a.1.total_cmp(&b.1));
    let collides = |pair: &[((u32, u32), f64)]| pair[0].1 == pair[1].1 && pair[0].0 != pair[1].0;
    is_ordered && !rise || pairs.windows(2).any(collides)
}

/// Returns a note on the first of the `values` of `text` that was probably meant otherwise.
pub(super) fn note(name: &str, text: &str, values: &[String]) -> Option<String> {
    if are_versions(text) {
        return Some(format!(
            "The values of {name:.40} look like versions, and arrive as text; a JSON list such as [1.5,1.10] has numbers"
        ));
    }
    let mut pairs = text.split(',').map(str::trim).zip(values);
    pairs.find_map(|(word, value)| {
        let as_text = Value::from(word).to_string();
        if value == "null" && word != "null" {
            Some(format!(
                "The value {word:.40} of {name:.40} became null; a JSON list keeps it as text"
            ))
        } else if *value != as_text {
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
