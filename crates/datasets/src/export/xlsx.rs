//! The values of XLSX cells.

use super::cells::{Cell, exact_double};

/// Significant digits that spreadsheet programs keep.
const MAX_DIGITS: usize = 15;

/// The content of a worksheet's cell.
#[derive(Debug, PartialEq)]
pub enum Value {
    /// An empty cell.
    None,
    /// `TRUE` or `FALSE`.
    Boolean(bool),
    /// A finite number.
    Number(f64),
    /// A string, which is never a formula.
    Text(String),
}

/// Converts a cell. Long integers are usually ids, which a spreadsheet would show rounded, so they become text.
pub fn value(cell: &Cell<'_>) -> Value {
    let json = match cell {
        Cell::Empty | Cell::Json("null") => return Value::None,
        Cell::Error(text) => return Value::Text(text.clone()),
        Cell::Json("true") => return Value::Boolean(true),
        Cell::Json("false") => return Value::Boolean(false),
        Cell::Json(json) => *json,
    };
    match exact_double(json).filter(|_| !is_long_integer(json)) {
        Some(number) => Value::Number(number),
        None => Value::Text(cell.text().into_owned()),
    }
}

fn is_long_integer(number: &str) -> bool {
    !number.contains(['.', 'e', 'E']) && number.trim_matches(['-', '0']).len() > MAX_DIGITS
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_stay_numeric_unless_precision_would_be_lost() {
        let text = |text: &str| Value::Text(text.into());
        for (json, expected) in [
            ("null", Value::None),
            ("true", Value::Boolean(true)),
            ("-12.50", Value::Number(-12.5)),
            ("3.3000000000000003", Value::Number(3.0 * 1.1)),
            ("0.3333333333333333", Value::Number(1.0 / 3.0)),
            (
                "1.2345678901234567e-7",
                Value::Number(1.234_567_890_123_456_7e-7),
            ),
            ("-1234567890123456", text("-1234567890123456")),
            ("1234567890.1234567891", text("1234567890.1234567891")),
            (
                "5.488135039273247529e-01",
                Value::Number(0.548_813_503_927_324_8),
            ),
            (r#""a\ud800""#, text(r#""a\ud800""#)),
            ("1e300", Value::Number(1e300)),
            ("-1e999", text("-inf")),
            ("100000000000000000000", Value::Number(1e20)),
            ("12345678901234567", text("12345678901234567")),
            (r#""01234""#, text("01234")),
            (r#""=1+1""#, text("=1+1")),
            (r#"{"a":[1]}"#, text(r#"{"a":[1]}"#)),
        ] {
            assert_eq!(value(&Cell::Json(json)), expected, "{json}");
        }
        assert_eq!(value(&Cell::Error("-x".into())), text("-x"));
    }
}
