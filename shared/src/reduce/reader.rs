//! Streaming JSON reader that extracts a reducer's fields from a result.
//!
//! It builds no tree and does not recurse, so deeply nested untrusted input cannot overflow the stack.

use std::borrow::Cow;
use std::fmt;
use std::slice;

use serde::de::{DeserializeSeed, Deserializer, IgnoredAny, MapAccess, Visitor};
use serde_json::value::RawValue;

use super::error::{ReduceError, ValueError};
use super::number::Number;
use crate::limits::MAX_RESULT_DEPTH;
use crate::wire::ShardResult;

/// Checks that `text` is one JSON value, nested at most [`MAX_RESULT_DEPTH`] deep, so that it can
/// be passed on verbatim. O(n), without recursion.
pub fn check_value(text: &str) -> Result<(), ValueError> {
    check_depth(text)?;
    match serde_json::from_str::<IgnoredAny>(text) {
        Ok(IgnoredAny) => Ok(()),
        Err(_) => Err(ValueError::NotJson),
    }
}

/// A property's name and number; no number for a label, which is text that does not spell one.
pub(super) type Found<'a> = (Cow<'a, str>, Option<Number>);

/// The properties of a run envelope and of its return value.
pub(super) struct Properties<'a> {
    result: &'a ShardResult,
    value: Value<'a>,
}

impl<'a> Properties<'a> {
    pub(super) fn of(result: &'a ShardResult) -> Result<Self, ValueError> {
        let value = read(result.value.as_deref().unwrap_or("null"))?;
        Ok(Self { result, value })
    }

    /// Returns the envelope's own field if that is numeric, else the return value's.
    pub(super) fn number(&self, field: &str) -> Option<Number> {
        self.of_envelope(field).or_else(|| self.of_value(field))
    }

    /// Works like [`Self::number`], but fails with an error that names `reducer`.
    pub(super) fn required(
        &self,
        field: &str,
        reducer: &'static str,
    ) -> Result<Number, ReduceError> {
        self.number(field)
            .ok_or_else(|| not_numeric(reducer, field, self.json(field)))
    }

    /// Returns whether the return value has this field set to `null`.
    pub(super) fn is_null(&self, field: &str) -> bool {
        self.entry(field).is_some_and(|entry| entry.json == "null")
    }

    /// Returns the field's value if that is an infinity.
    pub(super) fn infinity(&self, field: &str) -> Option<f64> {
        infinity_in(self.json(field)?)
    }

    fn json(&self, field: &str) -> Option<&str> {
        match self.value {
            Value::Other(json) if field == RETURN_VALUE => Some(json),
            Value::Numeric(_) | Value::Object(_) | Value::Other(_) => Some(self.entry(field)?.json),
        }
    }

    fn of_envelope(&self, field: &str) -> Option<Number> {
        let own = own_number(self.result, field);
        match (&self.value, field) {
            (Value::Numeric(number), RETURN_VALUE) => Some(*number),
            (Value::Numeric(_) | Value::Object(_) | Value::Other(_), _) => own,
        }
    }

    fn of_value(&self, field: &str) -> Option<Number> {
        Number::from_json(self.entry(field)?.json)
    }

    fn entry(&self, field: &str) -> Option<&Entry<'a>> {
        let Value::Object(entries) = &self.value else {
            return None;
        };
        let position = entries
            .binary_search_by(|entry| (*entry.name).cmp(field.as_bytes()))
            .ok()?;
        Some(&entries[position])
    }
}

/// Returns every field of the return value if that is an object, and otherwise of the envelope. Fails for a value that
/// is neither a number nor an object's label.
pub(super) fn all_fields<'a>(
    result: &'a ShardResult,
    reducer: &'static str,
) -> Result<Vec<Found<'a>>, ReduceError> {
    let value = match Properties::of(result)?.value {
        Value::Object(entries) => {
            let entries = entries.into_iter();
            return entries.map(|entry| entry.into_found(reducer)).collect();
        }
        Value::Numeric(number) => Some((RETURN_VALUE, number)),
        Value::Other(json) if result.has_returned() => {
            return Err(not_numeric(reducer, RETURN_VALUE, Some(json)));
        }
        // The job counts the failure, and reports its aggregate as incomplete.
        Value::Other(_) => None,
    };
    let own = OWN_NUMBERS.map(|(name, number)| (name, number(result)));
    Ok(own
        .into_iter()
        .chain(value)
        .map(|(name, number)| (Cow::Borrowed(name), Some(number)))
        .collect())
}

/// Whether a JSON value is text that does not spell a number, as the result of `toFixed` does.
fn is_label(json: &str) -> bool {
    json.starts_with('"') && json.trim_matches(['"', ' ']).parse::<f64>().is_err()
}

/// Programs write an infinity as a number that is too large for an f64.
fn infinity_in(json: &str) -> Option<f64> {
    json.parse().ok().filter(|it: &f64| it.is_infinite())
}

/// Returns the error for a field that has this JSON value, or none.
fn not_numeric(reducer: &'static str, field: &str, json: Option<&str>) -> ReduceError {
    let field = field.to_owned();
    match json.and_then(infinity_in) {
        Some(_) => ReduceError::Infinite { reducer, field },
        None => ReduceError::NotNumeric { reducer, field },
    }
}

type ReadOwn = fn(&ShardResult) -> Number;

pub(super) const RETURN_VALUE: &str = "returnValue";

/// The numeric fields of every run envelope; `returnValue` may be one more.
const OWN_NUMBERS: [(&str, ReadOwn); 3] = [
    ("ok", |result| Number::from(result.has_returned())),
    ("exitCode", |result| Number::from(result.status.exit_code())),
    ("durationMs", |result| {
        Number::nearest_to(result.duration_ms())
    }),
];

fn own_number(result: &ShardResult, field: &str) -> Option<Number> {
    let (_, number) = OWN_NUMBERS.iter().find(|(name, _)| *name == field)?;
    Some(number(result))
}

/// A return value, reduced to the parts that reducers read.
enum Value<'a> {
    /// The properties, sorted by name and without duplicates.
    Object(Vec<Entry<'a>>),
    Numeric(Number),
    /// Any other value, as JSON.
    Other(&'a str),
}

struct Entry<'a> {
    /// The name in WTF-8, because JSON strings can contain lone surrogates.
    name: Cow<'a, [u8]>,
    json: &'a str,
}

impl<'a> Entry<'a> {
    fn into_found(self, reducer: &'static str) -> Result<Found<'a>, ReduceError> {
        let name = match self.name {
            Cow::Borrowed(name) => String::from_utf8_lossy(name),
            Cow::Owned(name) => Cow::Owned(String::from_utf8_lossy_owned(name)),
        };
        let number = Number::from_json(self.json);
        if number.is_none() && !is_label(self.json) {
            return Err(not_numeric(reducer, &name, Some(self.json)));
        }
        Ok((name, number))
    }
}

fn read(text: &str) -> Result<Value<'_>, ValueError> {
    check_depth(text)?;
    let mut json = serde_json::Deserializer::from_str(text);
    let is_object = text.trim_ascii_start().starts_with('{');
    let value = if is_object {
        json.deserialize_map(Entries).map(Value::Object)
    } else {
        <&RawValue as serde::Deserialize>::deserialize(&mut json)
            .map(RawValue::get)
            .map(|json| Number::from_json(json).map_or(Value::Other(json), Value::Numeric))
    };
    value
        .and_then(|value| json.end().map(|()| value))
        .map_err(|_| ValueError::NotJson)
}

/// A visitor that reads an object's properties, sorted by name. The last of duplicate names wins, as in `JSON.parse`.
struct Entries;

impl<'de> Visitor<'de> for Entries {
    type Value = Vec<Entry<'de>>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut entries = Vec::new();
        while let Some(name) = map.next_key_seed(Name)? {
            let json = map.next_value::<&RawValue>()?.get();
            entries.push(Entry { name, json });
        }
        entries.reverse();
        entries.sort_by(|a, b| a.name.cmp(&b.name));
        entries.dedup_by(|later, earlier| later.name == earlier.name);
        Ok(entries)
    }
}

struct Name;

impl<'de> DeserializeSeed<'de> for Name {
    type Value = Cow<'de, [u8]>;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Self::Value, D::Error> {
        deserializer.deserialize_bytes(self)
    }
}

impl<'de> Visitor<'de> for Name {
    type Value = Cow<'de, [u8]>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a name")
    }

    fn visit_borrowed_bytes<E>(self, name: &'de [u8]) -> Result<Self::Value, E> {
        Ok(Cow::Borrowed(name))
    }

    fn visit_bytes<E>(self, name: &[u8]) -> Result<Self::Value, E> {
        Ok(Cow::Owned(name.to_vec()))
    }
}

fn check_depth(text: &str) -> Result<(), ValueError> {
    // Each level takes a bracket on both sides.
    if text.len() <= 2 * MAX_RESULT_DEPTH {
        return Ok(());
    }
    let mut depth = 0_usize;
    let mut bytes = text.as_bytes().iter();
    while let Some(byte) = bytes.next() {
        match byte {
            b'"' => skip_string(&mut bytes),
            b'[' | b'{' => depth += 1,
            b']' | b'}' => depth = depth.saturating_sub(1),
            _ => {}
        }
        if depth > MAX_RESULT_DEPTH {
            return Err(ValueError::TooDeep);
        }
    }
    Ok(())
}

fn skip_string(bytes: &mut slice::Iter<'_, u8>) {
    loop {
        let found = memchr::memchr2(b'"', b'\\', bytes.as_slice());
        if bytes.nth(found.unwrap_or(usize::MAX)) != Some(&b'\\') {
            return;
        }
        bytes.next();
    }
}
