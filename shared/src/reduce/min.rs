//! `min`: the smallest value of a field.

use serde::{Deserialize, Serialize};

use super::aggregate::Aggregate;
use super::error::ReduceError;
use super::extreme::{self, Extreme};
use super::number::Number;
use super::request::{Parameter, ReducerRequest, ReducerRequestError};
use super::rule::Reduce;
use crate::wire::ShardResult;

/// Keeps the smallest value of a field.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Min {
    pub field: String,
}

impl Reduce for Min {
    const NAME: &'static str = "min";
    type State = Extreme;

    fn read(request: &ReducerRequest<'_>) -> Result<Self, ReducerRequestError> {
        request.field(Self::NAME).map(|field| Self { field })
    }

    fn parameters(&self) -> Vec<(&'static str, Parameter)> {
        vec![("field", Parameter::Text(self.field.clone()))]
    }

    fn own_bytes(&self) -> usize {
        self.field.len()
    }

    fn max_state_bytes(&self) -> usize {
        size_of::<Extreme>()
    }

    fn neutral(&self) -> Extreme {
        Number::MAX
    }

    fn fold(
        &self,
        kept: &mut Extreme,
        _shard: u64,
        result: &ShardResult,
    ) -> Result<(), ReduceError> {
        let number = extreme::read(
            result,
            &self.field,
            Self::NAME,
            self.neutral(),
            f64::NEG_INFINITY,
        )?;
        self.merge(kept, &number)
    }

    fn merge(&self, kept: &mut Extreme, other: &Extreme) -> Result<(), ReduceError> {
        *kept = Number::min(*kept, *other);
        Ok(())
    }

    fn aggregate(&self, kept: Option<&Extreme>) -> Aggregate {
        extreme::aggregate(kept, self.neutral())
    }
}
