//! The columns and cells of a table whose rows are JSON values.

use std::borrow::Cow;
use std::collections::HashMap;
use std::fmt;

use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;

use crate::items::{INFINITY, NEGATIVE_INFINITY};

/// Size limits of one column name, which must fit a spreadsheet cell, and of all names together.
const MAX_NAME_BYTES: usize = 32_767;
const MAX_NAMES_BYTES: usize = 4 << 20;

/// One cell of a row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Cell<'t> {
    /// The row lacks this column.
    Empty,
    /// A value, as JSON text.
    Json(&'t str),
    /// The message of a failed item.
    Error(String),
}

impl Cell<'_> {
    /// Returns a string without its quotes, nothing for `null`, an infinity as pandas writes it, and any other value as
    /// JSON. So is a string with a lone surrogate, which UTF-8 cannot represent.
    pub(super) fn text(&self) -> Cow<'_, str> {
        match self {
            Self::Empty | Self::Json("null") => "".into(),
            Self::Json(INFINITY) => "inf".into(),
            Self::Json(NEGATIVE_INFINITY) => "-inf".into(),
            Self::Error(message) => message.into(),
            Self::Json(json) if json.starts_with('"') => {
                serde_json::from_str(json).map_or((*json).into(), |Name(text)| text)
            }
            Self::Json(json) => (*json).into(),
        }
    }
}

/// Returns the double of a JSON number, unless that would lose digits, as it does of a long decimal.
pub(super) fn exact_double(json: &str) -> Option<f64> {
    /// Programs print doubles with up to this many significant digits.
    const DOUBLE_DIGITS: usize = 17;
    let number = json.parse().ok().filter(|it: &f64| it.is_finite())?;
    if json.len() <= DOUBLE_DIGITS {
        return Some(number);
    }
    let digits = |text: &str| {
        let mantissa = text.split(['e', 'E']).next().unwrap_or_default();
        mantissa
            .replace(['-', '.'], "")
            .trim_matches('0')
            .to_owned()
    };
    let written = digits(json);
    let places = written.len().saturating_sub(1).min(100);
    let is_exact =
        written.len() <= DOUBLE_DIGITS || written == digits(&format!("{number:.places$e}"));
    is_exact.then_some(number)
}

/// Column names in order of first appearance.
#[derive(Debug, Default)]
pub struct Columns {
    /// The names, in order.
    pub names: Vec<String>,
    /// The index of each name.
    pub positions: HashMap<String, usize>,
    /// Total length of all names.
    bytes: usize,
    longest: usize,
}

impl Columns {
    /// Returns whether the names exceed a size limit.
    pub const fn are_too_long(&self) -> bool {
        self.bytes > MAX_NAMES_BYTES || self.longest > MAX_NAME_BYTES
    }

    /// Adds the fields of a JSON object, or the column `whole` for any other value.
    pub fn note(&mut self, json: &str, whole: &str) {
        match serde_json::from_str::<Fields<'_>>(json) {
            Ok(Fields(fields)) => fields.iter().for_each(|(name, _)| self.add(name)),
            Err(_) => self.add(whole),
        }
    }

    /// Adds a column named `name`, or `name_2` and so on if that is taken. Returns its index.
    pub fn add_unused(&mut self, name: &str) -> usize {
        let (mut unused, mut number) = (name.to_owned(), 1);
        while self.positions.contains_key(&unused) {
            number += 1;
            unused = format!("{name}_{number}");
        }
        self.add(&unused);
        self.names.len() - 1
    }

    /// Adds a column, unless it exists.
    pub fn add(&mut self, name: &str) {
        if !self.positions.contains_key(name) {
            self.positions.insert(name.to_owned(), self.names.len());
            self.names.push(name.to_owned());
            self.bytes += name.len();
            self.longest = self.longest.max(name.len());
        }
    }
}

/// The fields of a JSON object, unparsed and in their original order.
#[derive(Debug)]
pub struct Fields<'t>(pub Vec<(Cow<'t, str>, &'t RawValue)>);

impl<'de: 't, 't> Deserialize<'de> for Fields<'t> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Reader;
        impl<'de> Visitor<'de> for Reader {
            type Value = Vec<(Cow<'de, str>, &'de RawValue)>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an object")
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
                let mut fields = Vec::new();
                while let Some((Name(name), value)) = map.next_entry()? {
                    fields.push((name, value));
                }
                Ok(fields)
            }
        }
        deserializer.deserialize_map(Reader).map(Fields)
    }
}

/// A string that is borrowed unless it contains escapes.
#[derive(Deserialize)]
struct Name<'t>(#[serde(borrow)] Cow<'t, str>);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_are_ordered_by_first_appearance() {
        let mut columns = Columns::default();
        columns.note(r#"{"b":1,"a":{}}"#, "item");
        columns.note(r#"{"c":1,"a":2}"#, "item");
        columns.note("[1]", "item");
        assert_eq!(columns.names, ["b", "a", "c", "item"]);
    }
}
