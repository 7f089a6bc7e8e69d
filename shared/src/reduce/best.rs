//! `top` and `bottom`: the results with the greatest or least value of a field.

use serde::{Deserialize, Serialize};

use super::aggregate::Aggregate;
use super::error::ReduceError;
use super::extreme::nulled;
use super::number::Number;
use super::reader::{Properties, RETURN_VALUE};
use super::request::{Parameter, ReducerRequest, ReducerRequestError};
use super::rule::Reduce;
use super::selection::Selection;
use crate::wire::ShardResult;

const MAX_COUNT: usize = 1_000;

/// Keeps the `count` best results. Ties go to the lower shard.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Best<const IS_TOP: bool> {
    pub field: String,
    pub count: usize,
}

/// Keeps the results with the greatest values.
pub type Top = Best<true>;
/// Keeps the results with the least values.
pub type Bottom = Best<false>;

impl<const IS_TOP: bool> Best<IS_TOP> {
    /// Returns `None` if the score is `null` or the infinity that loses, and an error for the one that would have won.
    fn score(&self, result: &ShardResult) -> Result<Option<Number>, ReduceError> {
        let properties = Properties::of(result)?;
        let plain = (self.field == "value").then_some(RETURN_VALUE);
        let names = || [&*self.field].into_iter().chain(plain);
        if let Some(score) = names().find_map(|name| properties.number(name)) {
            return Ok(Some(score));
        }
        let infinity = names().find_map(|name| properties.infinity(name));
        let is_null = properties.is_null(&self.field)
            || result.value.as_deref().is_none_or(|it| it == "null");
        let (winner, name) = match IS_TOP {
            true => (f64::INFINITY, "Infinity"),
            false => (f64::NEG_INFINITY, "-Infinity"),
        };
        if infinity == Some(winner) || (is_null && nulled(result).any(|was| was == winner)) {
            return Err(ReduceError::InfiniteScore {
                field: self.field.clone(),
                infinity: name,
            });
        }
        match is_null || infinity.is_some() {
            true => Ok(None),
            false => properties.required(&self.field, Self::NAME).map(Some),
        }
    }
}

impl<const IS_TOP: bool> Reduce for Best<IS_TOP> {
    const NAME: &'static str = if IS_TOP { "top" } else { "bottom" };
    type State = Selection;

    fn read(request: &ReducerRequest<'_>) -> Result<Self, ReducerRequestError> {
        let count = request.get("count").map_or(Some(1), |_| {
            usize::try_from(request.number("count")?.as_safe_integer()?).ok()
        });
        let count = count
            .filter(|it| (1..=MAX_COUNT).contains(it))
            .ok_or_else(|| {
                let name = Self::NAME;
                ReducerRequestError(format!(
                    "{name} reducer requires reducer.count to be an integer from 1 to {MAX_COUNT}."
                ))
            })?;
        request.field(Self::NAME).map(|field| Self { field, count })
    }

    fn parameters(&self) -> Vec<(&'static str, Parameter)> {
        let count = Number::nearest_to(self.count as u64);
        vec![
            ("field", Parameter::Text(self.field.clone())),
            ("count", Parameter::Number(count)),
        ]
    }

    fn own_bytes(&self) -> usize {
        self.field.len()
    }

    fn max_state_bytes(&self) -> usize {
        Selection::MAX_STATE_BYTES
    }

    fn neutral(&self) -> Selection {
        Selection::default()
    }

    fn fold(
        &self,
        kept: &mut Selection,
        shard: u64,
        result: &ShardResult,
    ) -> Result<(), ReduceError> {
        let Some(score) = self.score(result)? else {
            return Ok(());
        };
        let rank = if IS_TOP { -score.get() } else { score.get() };
        let value = result.value.as_deref().unwrap_or("null");
        kept.offer((Self::NAME, self.count), (rank, shard), value)
    }

    fn merge(&self, kept: &mut Selection, other: &Selection) -> Result<(), ReduceError> {
        kept.merge(other, self.count);
        Ok(())
    }

    fn aggregate(&self, _kept: Option<&Selection>) -> Aggregate {
        Aggregate::default()
    }
}
