//! `sum`: numeric fields, added up without ever rounding.

use serde::{Deserialize, Serialize};

use super::aggregate::{Aggregate, AggregateField, Derived};
use super::error::ReduceError;
use super::exact_sum::ExactSum;
use super::fields::Fields;
use super::request::{Parameter, ReducerRequest, ReducerRequestError};
use super::rule::Reduce;
use super::totals::Totals;
use crate::wire::ShardResult;

/// Adds up fields.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sum(Fields);

pub(super) type Sums = Totals<ExactSum>;

impl Sum {
    /// Creates a sum of the named fields; `"*"` selects all.
    pub fn of<'a>(names: impl IntoIterator<Item = &'a str>) -> Self {
        Self(Fields::of(names))
    }
}

impl Reduce for Sum {
    const NAME: &'static str = "sum";
    type State = Sums;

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
        self.0.max_state_bytes::<ExactSum>()
    }

    fn neutral(&self) -> Sums {
        self.0.neutral()
    }

    fn fits(&self, sums: &Sums) -> bool {
        self.0.fit(sums)
    }

    fn fold(&self, sums: &mut Sums, _shard: u64, result: &ShardResult) -> Result<(), ReduceError> {
        self.0.fold(sums, result, Self::NAME)
    }

    fn merge(&self, sums: &mut Sums, other: &Sums) -> Result<(), ReduceError> {
        sums.merge(other, Self::NAME)
    }

    fn aggregate(&self, sums: Option<&Sums>) -> Aggregate {
        let fields = self.0.aggregate(sums, show);
        Aggregate {
            derived: Derived::of(&fields),
            fields,
            ..Aggregate::default()
        }
    }
}

fn show(name: &str, sum: &ExactSum) -> AggregateField {
    let nearest = sum.nearest();
    AggregateField {
        name: name.to_owned(),
        nearest: nearest.value.is_finite().then_some(nearest.value),
        exact: (!nearest.is_exact).then(|| sum.to_decimal()),
    }
}
