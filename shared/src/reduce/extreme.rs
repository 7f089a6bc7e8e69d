//! Shared state of `min` and `max`: one number from one field.

use super::aggregate::{Aggregate, AggregateField};
use super::error::ReduceError;
use super::number::Number;
use super::reader::Properties;
use crate::wire::ShardResult;

/// The one kept.
pub(super) type Extreme = Number;

/// The number of a result, or `neutral` where it has none: who looks for the smallest begins with `Infinity`, which
/// is `null` in JSON. Devices note what was there. What would count, or is no number, is not passed over: `beyond` is
/// the infinity on the other side.
pub(super) fn read(
    result: &ShardResult,
    field: &str,
    reducer: &'static str,
    neutral: Extreme,
    beyond: &str,
) -> Result<Extreme, ReduceError> {
    let properties = Properties::of(result)?;
    let notes = result.details.iter().flat_map(|details| &details.notes);
    let mut changed = notes.flat_map(|note| note.split([',', ':', ';']));
    let is_none = properties.is_null(field)
        && !changed.any(|change| {
            let was = change.trim().strip_suffix(" to null");
            was.is_some_and(|was| was == beyond || was.starts_with("NaN"))
        });
    match is_none {
        true => Ok(neutral),
        false => properties.required(field, reducer),
    }
}

/// `neutral` is what is kept before there is a number.
pub(super) fn aggregate(kept: Option<&Extreme>, neutral: Extreme) -> Aggregate {
    let kept = kept.filter(|number| **number != neutral);
    let value = AggregateField {
        name: "value".to_owned(),
        nearest: kept.map(|number| number.get()),
        exact: None,
    };
    Aggregate {
        fields: vec![value],
        ..Aggregate::default()
    }
}
