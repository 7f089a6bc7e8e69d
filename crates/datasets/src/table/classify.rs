//! Classification of one cell or typed value: the types that its text can be read as.

use super::candidates::{
    BOOLEAN, COMMA, Candidates, DAY_FIRST, LIKE_AMOUNT, LIKE_PHONE, MONTH_FIRST, POINT, SHEET_TIME,
};
use super::row::Kind;
use super::{date, number};
use crate::items::{INFINITY, NEGATIVE_INFINITY};

/// The words that become null among numbers, dates or booleans, in any case. Among text, `NA` may be Namibia.
const MISSING: [&[u8]; 7] = [b"na", b"n/a", b"#n/a", b"null", b"none", b"nan", b"-nan"];
/// These may also mean zero, so they become null only in a column whose type was requested.
const MAYBE_MISSING: [&[u8]; 2] = [b"nil", b"-"];

pub(super) fn is_one_of(text: &[u8], words: &[&[u8]]) -> bool {
    let text = text.trim_ascii();
    words.iter().any(|word| text.eq_ignore_ascii_case(word))
}

pub(crate) fn is_clearly_missing(text: &[u8]) -> bool {
    text.first().is_some_and(|it| !it.is_ascii_digit()) && is_one_of(text, &MISSING)
}

pub(super) fn may_be_missing(text: &[u8]) -> bool {
    is_clearly_missing(text) || is_one_of(text, &MAYBE_MISSING)
}

/// Whether a cell stands in for a value: a sign such as `?`, a bound such as `<0.5` or `<LOD`, or `#DIV/0!`.
pub(super) fn is_mark(text: &[u8]) -> bool {
    let text = String::from_utf8_lossy(text.trim_ascii());
    let bound = text.strip_prefix(['<', '>', '≤', '≥']);
    let bound = bound.map(|it| it.trim_start_matches(['=', ' ']).as_bytes());
    bound.is_some_and(|it| number::read(it).is_some() || it.iter().all(u8::is_ascii_alphabetic))
        || text.chars().all(|it| "-–—?.*/_".contains(it))
        || text.starts_with('#') && text.ends_with(['!', '?'])
}

/// Whether a cell says nothing against a column of numbers, although it has no digits.
pub(super) fn is_placeholder(text: &[u8]) -> bool {
    is_clearly_missing(text) || infinity(text).is_some() || text == FORMULA.as_bytes()
}

/// Returns the JSON of a word for infinity. It counts only among numbers, because `inf` may also be an abbreviation.
pub(crate) fn infinity(text: &[u8]) -> Option<&'static str> {
    let (word, json) = match text.trim_ascii() {
        [.., b'0'..=b'9'] => return None,
        [b'-', word @ ..] => (word, NEGATIVE_INFINITY),
        [b'+', word @ ..] | word => (word, INFINITY),
    };
    is_one_of(word, &[b"inf", b"infinity"]).then_some(json)
}

/// Whether a text is digits that no number would keep, such as a postcode with a leading zero or a long id.
pub(crate) fn is_code(text: &[u8]) -> bool {
    text.iter().all(u8::is_ascii_digit) && number::read(text).is_none()
}

/// The text of a [`Kind::Formula`] cell.
pub(super) const FORMULA: &str = "#FORMULA";

/// Returns the possible readings of a cell.
pub(super) fn classify(text: &[u8], kind: Kind) -> Candidates {
    match kind {
        Kind::Plain | Kind::Quoted => classify_text(text.trim_ascii()),
        Kind::Doubled | Kind::Text | Kind::Formula => Candidates::TEXT,
        Kind::Number => Candidates {
            readings: POINT | COMMA,
            marks: LIKE_AMOUNT,
        },
        Kind::Boolean => Candidates {
            readings: BOOLEAN,
            marks: 0,
        },
        Kind::Date => Candidates {
            readings: DAY_FIRST | MONTH_FIRST,
            marks: if text.contains(&b'T') { SHEET_TIME } else { 0 },
        },
    }
}

fn classify_text(text: &[u8]) -> Candidates {
    match text.first() {
        Some(b'0'..=b'9') => number::read(text)
            .or_else(|| date::read(text))
            .unwrap_or(Candidates::TEXT),
        Some(b'-' | b'+' | b'.' | b',') => number::read(text)
            .filter(|cell| !cell.has(LIKE_PHONE))
            .unwrap_or(Candidates::TEXT),
        Some(_) if text.starts_with(number::MINUS) => {
            number::read(text).unwrap_or(Candidates::TEXT)
        }
        Some(_) if is_boolean(text) => Candidates {
            readings: BOOLEAN,
            marks: 0,
        },
        // The text may start with a month name (April to September, alphabetically).
        Some(b'A'..=b'S' | b'a'..=b's') => date::read(text).unwrap_or(Candidates::TEXT),
        _ => Candidates::TEXT,
    }
}

/// Whether `text` is `true` or `false`, ignoring case.
fn is_boolean(text: &[u8]) -> bool {
    text.eq_ignore_ascii_case(b"true") || text.eq_ignore_ascii_case(b"false")
}
