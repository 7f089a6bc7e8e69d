//! `count`: how many results there are, whatever they are.

use serde::{Deserialize, Serialize};

use super::aggregate::{Aggregate, AggregateField};
use super::error::ReduceError;
use super::request::{Parameter, ReducerRequest, ReducerRequestError};
use super::rule::Reduce;
use crate::wire::ShardResult;

/// Counts results.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Count;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Counted(u64);

impl Reduce for Count {
    const NAME: &'static str = "count";
    type State = Counted;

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
        size_of::<Counted>()
    }

    fn neutral(&self) -> Counted {
        Counted(0)
    }

    fn fold(
        &self,
        counted: &mut Counted,
        _shard: u64,
        _result: &ShardResult,
    ) -> Result<(), ReduceError> {
        self.merge(counted, &Counted(1))
    }

    fn merge(&self, counted: &mut Counted, other: &Counted) -> Result<(), ReduceError> {
        counted.0 = counted.0.saturating_add(other.0);
        Ok(())
    }

    fn aggregate(&self, counted: Option<&Counted>) -> Aggregate {
        let Counted(count) = counted.copied().unwrap_or_default();
        Aggregate {
            fields: vec![AggregateField::of_count("count", count)],
            ..Aggregate::default()
        }
    }
}
