//! Shared state of `min` and `max`: one number from one field.

use super::aggregate::{Aggregate, AggregateField};
use super::error::ReduceError;
use super::number::Number;
use super::reader::Properties;
use crate::wire::ShardResult;

/// The smallest or largest number so far.
pub(super) type Extreme = Number;

/// Reads `field` from a result, and returns `neutral` if it is `null`: a search for a minimum that finds nothing
/// returns `Infinity`, which JSON turns into `null`.
///
/// Fails if the device's notes say that NaN or `beyond` became `null`. `beyond` is the infinity that would win the
/// comparison.
pub(super) fn read(
    result: &ShardResult,
    field: &str,
    reducer: &'static str,
    neutral: Extreme,
    beyond: &str,
) -> Result<Extreme, ReduceError> {
    let properties = Properties::of(result)?;
    let is_none = properties.is_null(field)
        && !nulled(result).any(|was| was == beyond || was.starts_with("NaN"));
    match is_none {
        true => Ok(neutral),
        false => properties.required(field, reducer),
    }
}

/// Returns the values that became `null`, such as `Infinity`, according to the device's notes.
pub(super) fn nulled(result: &ShardResult) -> impl Iterator<Item = &str> {
    let notes = result.details.iter().flat_map(|details| &details.notes);
    let changes = notes.flat_map(|note| note.split([',', ':', ';']));
    changes.filter_map(|change| change.trim().strip_suffix(" to null"))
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
