//! Classification of one cell: the types that its text can be read as.

use super::candidates::{
    BOOLEAN, COMMA, Candidates, DAY_FIRST, LIKE_AMOUNT, MONTH_FIRST, POINT, SHEET_TIME,
};
use super::row::Kind;
use super::{date, number};

/// Returns the possible readings of a cell. `text` must not be empty.
pub(super) fn classify(text: &[u8], kind: Kind) -> Candidates {
    match kind {
        Kind::Plain | Kind::Quoted => classify_text(text.trim_ascii()),
        Kind::Doubled | Kind::Text => Candidates::TEXT,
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
        Some(b'-' | b'.' | b',') => number::read(text).unwrap_or(Candidates::TEXT),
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
