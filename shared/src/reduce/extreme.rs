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
