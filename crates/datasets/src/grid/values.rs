//! The values of one parameter of a grid: a list, or a range of exact decimals.

use std::io::Write;

use http_api::ColumnType;
use serde_json::Value;
use serde_json::value::RawValue;
use shared::limits::MAX_SAFE_INTEGER;

use super::list::{self, Problem};
use super::logarithmic;

pub(super) enum Values {
    /// JSON texts.
    List(Vec<String>),
    /// `start` and `step` are in units of 10^-`scale`.
    Range {
        start: i128,
        step: i128,
        count: u64,
        scale: u32,
    },
}

impl Values {
    /// Also returns a note if the values were probably meant otherwise.
    pub(super) fn parse<'t>(
        name: &str,
        text: &'t str,
    ) -> Result<(Self, Option<String>), Problem<'t>> {
        if text.starts_with('[') {
            let list: Vec<&RawValue> = serde_json::from_str(text)
                .map_err(|_| "starts with '[', but is no JSON list; write it like flat,round")?;
            return match list.is_empty() {
                true => Err("has no values; give at least one".into()),
                false => Ok((
                    Self::List(list.iter().map(|it| it.get().to_owned()).collect()),
                    None,
                )),
            };
        }
        // Text such as `../data` is no range.
        let is_range = |text: &str| {
            text.split_once("..")
                .is_some_and(|(start, _)| start.trim().parse::<f64>().is_ok())
        };
        if !text.split(',').any(is_range) {
            let list = list::parse(text)?;
            let note = list::note(name, text, &list);
            return Ok((Self::List(list), note));
        }
        if let Some(list) = logarithmic::parse(text) {
            return Ok((
                Self::List(list?.iter().map(Value::to_string).collect()),
                None,
            ));
        }
        let range = Self::range(text)?;
        let note = (range.count() == 1).then(|| {
            format!("The parameter {name:.40} has only one value; a range is START..STOP..STEP, and its default step is 1")
        });
        Ok((range, note))
    }

    fn range(text: &str) -> Result<Self, &'static str> {
        let numbers: Option<Vec<_>> = text.split("..").map(decimal).collect();
        let numbers = match numbers.as_deref().filter(|_| !text.contains("...")) {
            Some(&[start, stop]) => [start, stop, (1, 0)],
            Some(&[start, stop, step]) => [start, stop, step],
            _ => {
                return Err(
                    "is no valid range; write START..STOP or START..STOP..STEP, like 0..15..0.5, or 1e-4..0.1..x10 for a logarithmic one",
                );
            }
        };
        let scale = numbers
            .iter()
            .fold(0, |scale, (_, exponent)| scale.max(-exponent));
        let units = numbers.map(|(digits, exponent)| {
            let units =
                digits.checked_mul(10_i128.checked_pow((scale + exponent).unsigned_abs())?)?;
            (units.unsigned_abs() <= MAX_SAFE_INTEGER.into()).then_some(units)
        });
        let [Some(start), Some(stop), Some(step)] = units else {
            return Err(
                "needs more digits than programs can tell apart; count in smaller integers, and scale them in the program",
            );
        };
        if step == 0 {
            return Err("has a step of zero; choose another step");
        }
        if (stop - start) * step < 0 {
            return Err("is an empty range; swap its ends, or change the sign of its step");
        }
        let count = ((stop - start) / step + 1) as u64;
        Ok(Self::Range {
            start,
            step,
            count,
            scale: scale.unsigned_abs(),
        })
    }

    pub(super) fn count(&self) -> u64 {
        match self {
            Self::List(list) => list.len() as u64,
            Self::Range { count, .. } => *count,
        }
    }

    /// Returns an upper bound on the mean size of a value.
    pub(super) fn mean_bytes(&self) -> usize {
        match *self {
            Self::List(ref list) => list
                .iter()
                .map(String::len)
                .sum::<usize>()
                .div_ceil(list.len()),
            Self::Range {
                start,
                step,
                count,
                scale,
            } => {
                let [first, last] =
                    [start, start + step * i128::from(count - 1)].map(|it| it.to_string().len());
                first.max(last).max(scale as usize + 2) + usize::from(scale > 0)
            }
        }
    }

    pub(super) fn kind(&self) -> ColumnType {
        let Self::List(list) = self else {
            return ColumnType::Number;
        };
        let present = || list.iter().filter(|it| *it != "null");
        if present().next().is_none() {
            ColumnType::Text
        } else if present().all(|it| it == "true" || it == "false") {
            ColumnType::Boolean
        } else if present().all(|it| it.parse::<f64>().is_ok()) {
            ColumnType::Number
        } else {
            ColumnType::Text
        }
    }

    /// Appends the value at `position` as JSON.
    pub(super) fn write(&self, position: u64, json: &mut Vec<u8>) {
        match *self {
            Self::List(ref list) => json.extend_from_slice(list[position as usize].as_bytes()),
            Self::Range {
                start,
                step,
                mut scale,
                ..
            } => {
                let mut units = (start + step * i128::from(position)) as i64;
                while scale > 0 && units % 10 == 0 {
                    (units, scale) = (units / 10, scale - 1);
                }
                let width = scale as usize + 1 + usize::from(units < 0);
                write!(json, "{units:0width$}").expect("a Vec accepts every write");
                if scale > 0 {
                    json.insert(json.len() - scale as usize, b'.');
                }
            }
        }
    }
}

/// Parses a number such as `-1.5e3` into its digits and their power of ten.
fn decimal(text: &str) -> Option<(i128, i32)> {
    let text = text.trim();
    text.parse::<f64>().ok()?;
    let (digits, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    let exponent =
        i32::from(exponent.parse::<i8>().ok()?) - i32::from(u8::try_from(fraction.len()).ok()?);
    Some((format!("{whole}{fraction}").parse().ok()?, exponent))
}
