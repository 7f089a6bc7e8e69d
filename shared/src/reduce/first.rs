//! `first`: the hit with the lowest index.

use serde::{Deserialize, Serialize};

use super::aggregate::Aggregate;
use super::error::ReduceError;
use super::reader::check_value;
use super::request::{Parameter, ReducerRequest, ReducerRequestError};
use super::rule::Reduce;
use super::selection::Selection;
use crate::wire::ShardResult;

/// Makes a job a *search*. A *hit* is a result that is neither `null` nor `false`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct First;

impl Reduce for First {
    const NAME: &'static str = "first";
    type State = Selection;

    fn read(_request: &ReducerRequest<'_>) -> Result<Self, ReducerRequestError> {
        Ok(Self)
    }

    fn parameters(&self) -> Vec<(&'static str, Parameter)> {
        Vec::new()
    }

    fn own_bytes(&self) -> usize {
        0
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
        match result.value.as_deref().map(str::trim_ascii) {
            None | Some("null" | "false") => Ok(()),
            Some(hit) => {
                check_value(hit)?;
                kept.offer((Self::NAME, 1), (0.0, shard), hit)
            }
        }
    }

    fn merge(&self, kept: &mut Selection, other: &Selection) -> Result<(), ReduceError> {
        kept.merge(other, 1);
        Ok(())
    }

    fn aggregate(&self, _kept: Option<&Selection>) -> Aggregate {
        Aggregate::default()
    }
}
