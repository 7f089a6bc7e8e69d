//! `mean`: the mean of numeric fields, rounded once.
//!
//! It is a field's exact sum divided by its count of numbers. Counts differ between fields only for `"*"`,
//! where a result may lack a field. Most quotients do not terminate, so no exact form is shown.

use serde::{Deserialize, Serialize};

use super::aggregate::{Aggregate, AggregateField};
use super::error::ReduceError;
use super::exact_sum::ExactSum;
use super::fields::Fields;
use super::number::Number;
use super::request::{Parameter, ReducerRequest, ReducerRequestError};
use super::rule::Reduce;
use super::totals::{Total, Totals};
use crate::wire::ShardResult;

/// Finds the mean of fields.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mean(Fields);

pub(super) type Means = Totals<Average>;

/// The running sum and count of one field.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Average {
    sum: ExactSum,
    count: u64,
}

impl Reduce for Mean {
    const NAME: &'static str = "mean";
    type State = Means;

    fn read(request: &ReducerRequest<'_>) -> Result<Self, ReducerRequestError> {
        Fields::read(request, Self::NAME).map(Self)
    }

    fn parameters(&self) -> Vec<(&'static str, Parameter)> {
        self.0.parameters()
    }

    fn own_bytes(&self) -> usize {
        self.0.own_bytes()
    }

    fn max_state_bytes(&self) -> usize {
        self.0.max_state_bytes::<Average>()
    }

    fn neutral(&self) -> Means {
        self.0.neutral()
    }

    fn fits(&self, means: &Means) -> bool {
        self.0.fit(means)
    }

    fn fold(
        &self,
        means: &mut Means,
        _shard: u64,
        result: &ShardResult,
    ) -> Result<(), ReduceError> {
        self.0.fold(means, result, Self::NAME)
    }

    fn merge(&self, means: &mut Means, other: &Means) -> Result<(), ReduceError> {
        means.merge(other, Self::NAME)
    }

    fn aggregate(&self, means: Option<&Means>) -> Aggregate {
        Aggregate {
            fields: self.0.aggregate(means, show),
            ..Aggregate::default()
        }
    }
}

impl Total for Average {
    const MAX_ENCODED_BYTES: usize = ExactSum::MAX_ENCODED_BYTES + MAX_COUNT_BYTES;

    fn add(&mut self, number: Number) {
        self.sum.add(number);
        self.count = self.count.saturating_add(1);
    }

    fn merge(&mut self, other: &Self) {
        self.sum.merge(&other.sum);
        self.count = self.count.saturating_add(other.count);
    }

    fn encoded_bytes(&self) -> usize {
        self.sum.encoded_bytes() + MAX_COUNT_BYTES
    }
}

/// Maximum size of a u64 in postcard.
const MAX_COUNT_BYTES: usize = 10;

fn show(name: &str, average: &Average) -> AggregateField {
    AggregateField {
        name: name.to_owned(),
        nearest: average.sum.nearest_quotient(average.count),
        exact: None,
    }
}
