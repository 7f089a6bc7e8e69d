//! Shared state of `min` and `max`: one number from one field.

use super::aggregate::{Aggregate, AggregateField};
use super::error::ReduceError;
use super::number::Number;
use super::reader::Properties;
use crate::wire::ShardResult;

/// The smallest or largest number so far.
pub(super) type Extreme = Number;

/// Reads `field` from a result, and returns `neutral` if it is `null` or the infinity that loses every comparison: a
/// search for a minimum that finds nothing returns `Infinity`.
///
/// Fails for NaN and for `beyond`, the infinity that would win.
pub(super) fn read(
    result: &ShardResult,
    field: &str,
    reducer: &'static str,
    neutral: Extreme,
    beyond: f64,
) -> Result<Extreme, ReduceError> {
    let properties = Properties::of(result)?;
    let is_none =
        properties.is_null(field) && !nulled(result).any(|was| was == beyond || was.is_nan());
    match is_none || properties.infinity(field) == Some(-beyond) {
        true => Ok(neutral),
        false => properties.required(field, reducer),
    }
}

/// Returns the numbers that became `null` according to the device's notes: NaN, and in a snippet also infinities.
pub(super) fn nulled(result: &ShardResult) -> impl Iterator<Item = f64> {
    let notes = result.details.iter().flat_map(|details| &details.notes);
    let changes = notes.flat_map(|note| note.split([',', ':', ';']));
    changes.filter_map(|change| change.trim().strip_suffix(" to null")?.parse().ok())
}

/// Shows no value while the state is still `neutral`.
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
