//! What each reducer has to say of itself.

use super::aggregate::Aggregate;
use super::error::ReduceError;
use super::request::{Asked, Parameter, ReducerRefused};
use crate::wire::ShardResult;

/// One way to make one result of many.
///
/// The type itself is stored with its job and [`Self::State`] with every step of it, by field name: never
/// rename a field, and give a new one `#[serde(default)]`.
pub(super) trait Reduce: Sized {
    /// As requests name it; its file has the same name.
    const NAME: &'static str;
    /// Whether the results themselves are kept beside the state, one a shard.
    const KEEPS_ROWS: bool = false;
    /// What is kept of the results that were folded: a function of their *set*, whatever their order.
    type State;

    /// Reads the parameters of a request.
    fn read(asked: &Asked<'_>) -> Result<Self, ReducerRefused>;

    /// The parameters, normalised: whoever asks with them gets the same reducer.
    fn parameters(&self) -> Vec<(&'static str, Parameter)>;

    /// Bytes that the parameters take beside the state, roughly.
    fn own_bytes(&self) -> usize;

    /// Bytes that a state takes encoded, at most.
    fn max_state_bytes(&self) -> usize;

    /// The state that adds nothing to another one.
    fn neutral(&self) -> Self::State;

    /// Whether the state can be one of this reducer: a stored one may be damaged.
    fn fits(&self, _state: &Self::State) -> bool {
        true
    }

    /// Folds one result into `state`; on an error the state is unchanged.
    fn fold(&self, state: &mut Self::State, result: &ShardResult) -> Result<(), ReduceError>;

    /// Folds all of `other` into `state`; on an error the state is unchanged.
    fn merge(&self, state: &mut Self::State, other: &Self::State) -> Result<(), ReduceError>;

    /// What is shown of a state; `None` is the one before the first result.
    fn aggregate(&self, state: Option<&Self::State>) -> Aggregate;
}
