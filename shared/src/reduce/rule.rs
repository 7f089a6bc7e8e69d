//! The trait that each reducer implements.

use super::aggregate::Aggregate;
use super::error::ReduceError;
use super::request::{Parameter, ReducerRequest, ReducerRequestError};
use crate::wire::ShardResult;

/// A reducer, which combines many results into one.
///
/// The type itself is stored with its job and [`Self::State`] with every step of it, by field name: never
/// rename a field, and give a new one `#[serde(default)]`.
pub(super) trait Reduce: Sized {
    /// The name used in requests.
    const NAME: &'static str;
    /// Whether each shard's result is stored beside the state.
    const KEEPS_ROWS: bool = false;
    /// The accumulated state. It depends only on the *set* of folded results, not on their order.
    type State;

    /// Reads the parameters of a request.
    fn read(request: &ReducerRequest<'_>) -> Result<Self, ReducerRequestError>;

    /// Returns the normalised parameters, which recreate the same reducer.
    fn parameters(&self) -> Vec<(&'static str, Parameter)>;

    /// Returns the approximate size of the parameters.
    fn own_bytes(&self) -> usize;

    /// Returns an upper bound on the encoded size of a state.
    fn max_state_bytes(&self) -> usize;

    /// Returns the identity element of merging.
    fn neutral(&self) -> Self::State;

    /// Returns whether the state has the right shape for this reducer. A stored state may be corrupt.
    fn fits(&self, _state: &Self::State) -> bool {
        true
    }

    /// Folds the result of `shard` into `state`; on an error the state is unchanged.
    fn fold(
        &self,
        state: &mut Self::State,
        shard: u64,
        result: &ShardResult,
    ) -> Result<(), ReduceError>;

    /// Folds all of `other` into `state`; on an error the state is unchanged.
    fn merge(&self, state: &mut Self::State, other: &Self::State) -> Result<(), ReduceError>;

    /// Returns the aggregate of a state; `None` is the state before the first result.
    fn aggregate(&self, state: Option<&Self::State>) -> Aggregate;
}
