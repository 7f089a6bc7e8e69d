//! The trait that each reducer implements.

use super::aggregate::Aggregate;
use super::error::ReduceError;
use super::request::{Asked, Parameter, ReducerRequestError};
use crate::wire::ShardResult;

/// A reducer, which combines many results into one.
///
/// The type itself is stored with its job and [`Self::State`] with every step of it, by field name: never
/// rename a field, and give a new one `#[serde(default)]`.
pub(super) trait Reduce: Sized {
    /// As requests name it; its file has the same name.
    const NAME: &'static str;
    /// Whether the results themselves are kept beside the state, one a shard.
    const KEEPS_ROWS: bool = false;
    /// The accumulated state. It depends only on the *set* of folded results, not on their order.
    type State;

    /// Reads the parameters of a request.
    fn read(asked: &Asked<'_>) -> Result<Self, ReducerRequestError>;

    /// The normalised parameters, which recreate the same reducer.
    fn parameters(&self) -> Vec<(&'static str, Parameter)>;

    /// Bytes that the parameters take beside the state, roughly.
    fn own_bytes(&self) -> usize;

    /// Bytes that a state takes encoded, at most.
    fn max_state_bytes(&self) -> usize;

    /// The identity element of merging.
    fn neutral(&self) -> Self::State;

    /// Whether the state can be one of this reducer: a stored one may be damaged.
    fn fits(&self, _state: &Self::State) -> bool {
        true
    }

    /// Folds one result into `state`; on an error the state is unchanged.
    fn fold(&self, state: &mut Self::State, result: &ShardResult) -> Result<(), ReduceError>;

    /// Folds all of `other` into `state`; on an error the state is unchanged.
    fn merge(&self, state: &mut Self::State, other: &Self::State) -> Result<(), ReduceError>;

    /// The aggregate of a state; `None` is the state before the first result.
    fn aggregate(&self, state: Option<&Self::State>) -> Aggregate;
}
