//! Setting value types: their descriptions and parsers.

use std::time::Duration;

use super::setting::Kind;

pub(crate) const MIB: u64 = 1024 * 1024;
pub(crate) const DAY_MS: u64 = 24 * 3600 * 1000;

/// A parser for values of type `T`, with its description.
pub(crate) struct Accepts<T> {
    pub(super) kind: Kind,
    parse: Parse<T>,
}

enum Parse<T> {
    Number(fn(u64) -> Option<T>),
    Text(fn(&str) -> Option<T>),
}

impl<T> Accepts<T> {
    /// Returns false if the setting is a choice and the text is not one of its words.
    fn offers(&self, text: &str) -> bool {
        !matches!(self.kind, Kind::Choice(words) if !words.contains(&text))
    }

    pub(super) fn parse(&self, text: &str) -> Option<T> {
        match self.parse {
            Parse::Number(value) => value(number(self.kind, text)?),
            Parse::Text(value) => value(text).filter(|_| self.offers(text)),
        }
    }
}

/// Accepts an integer from `min` to `max`, inclusive.
pub(crate) const fn int<T: TryFrom<u64>>(min: u64, max: u64) -> Accepts<T> {
    int_as(min, max, |number| T::try_from(number).ok())
}

/// Like [`int`], but converts the integer with `value`.
pub(crate) const fn int_as<T>(min: u64, max: u64, value: fn(u64) -> Option<T>) -> Accepts<T> {
    Accepts {
        kind: Kind::Int(min, max),
        parse: Parse::Number(value),
    }
}

/// Accepts a duration in milliseconds.
pub(crate) const fn millis(min: u64, max: u64) -> Accepts<Duration> {
    int_as(min, max, |millis| Some(Duration::from_millis(millis)))
}

/// Accepts a byte count from `min` to `max`, inclusive, with an optional unit.
pub(crate) const fn size<T: TryFrom<u64>>(min: u64, max: u64) -> Accepts<T> {
    Accepts {
        kind: Kind::Size(min, max),
        parse: Parse::Number(|bytes| T::try_from(bytes).ok()),
    }
}

/// Accepts a boolean in its common spellings.
pub(crate) const fn flag() -> Accepts<bool> {
    Accepts {
        kind: Kind::Flag,
        parse: Parse::Text(|text| match text.to_ascii_lowercase().as_str() {
            "1" | "true" | "yes" | "on" => Some(true),
            "0" | "false" | "no" | "off" => Some(false),
            _ => None,
        }),
    }
}

/// Accepts one of `words`.
pub(crate) const fn choice<T>(
    words: &'static [&'static str],
    value: fn(&str) -> Option<T>,
) -> Accepts<T> {
    Accepts {
        kind: Kind::Choice(words),
        parse: Parse::Text(value),
    }
}

/// Accepts a string that `value` parses. `what` completes "must be" in error messages.
pub(crate) const fn text<T>(what: &'static str, value: fn(&str) -> Option<T>) -> Accepts<T> {
    Accepts {
        kind: Kind::Text(what),
        parse: Parse::Text(value),
    }
}

/// Like [`text`], but the value is redacted in all output.
pub(crate) const fn secret<T>(what: &'static str, value: fn(&str) -> Option<T>) -> Accepts<T> {
    Accepts {
        kind: Kind::Secret(what),
        parse: Parse::Text(value),
    }
}

/// Accepts any string unchanged.
pub(crate) fn verbatim<T: for<'t> From<&'t str>>(text: &str) -> Option<T> {
    Some(text.into())
}

/// Accepts any string unchanged; an empty one becomes `None`.
pub(crate) fn optional<T: for<'t> From<&'t str>>(text: &str) -> Option<Option<T>> {
    Some((!text.is_empty()).then(|| text.into()))
}

/// Parses an integer or a size, and checks its range.
fn number(kind: Kind, text: &str) -> Option<u64> {
    let (number, min, max) = match kind {
        Kind::Int(min, max) => (parse_digits(text)?, min, max),
        Kind::Size(min, max) => (parse_size(text)?, min, max),
        Kind::Flag | Kind::Choice(_) | Kind::Text(_) | Kind::Secret(_) => return None,
    };
    (min..=max).contains(&number).then_some(number)
}

/// Parses a size such as `131072` or `128kb`. Units are powers of 1024.
fn parse_size(text: &str) -> Option<u64> {
    let text = text.to_ascii_lowercase();
    let digits = text.trim_end_matches(|c: char| !c.is_ascii_digit());
    let unit: u64 = match text[digits.len()..].trim() {
        "" | "b" => 1,
        "kb" => 1 << 10,
        "mb" => 1 << 20,
        "gb" => 1 << 30,
        _ => return None,
    };
    parse_digits(digits)?.checked_mul(unit)
}

/// Parses an integer that has only digits, and no sign.
fn parse_digits(text: &str) -> Option<u64> {
    let is_plain = text.bytes().all(|byte| byte.is_ascii_digit());
    text.parse().ok().filter(|_| is_plain)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_have_units() {
        for (text, bytes) in [
            ("512", Some(512)),
            ("1b", Some(1)),
            ("128kb", Some(131_072)),
            ("2 MB", Some(2 << 20)),
            ("1gb", Some(1 << 30)),
            ("", None),
            ("kb", None),
            ("-1", None),
            ("+1kb", None),
            ("1tb", None),
            ("99999999999999gb", None),
        ] {
            assert_eq!(parse_size(text), bytes, "{text:?}");
        }
    }
}
