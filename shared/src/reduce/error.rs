//! Errors for results that a reducer rejects.

use crate::limits::{MAX_REDUCER_KEYS, MAX_REDUCER_STATE_BYTES, MAX_RESULT_DEPTH};

/// An invalid return value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ValueError {
    #[error("the return value is nested deeper than {MAX_RESULT_DEPTH} levels")]
    TooDeep,
    #[error("the return value is not a JSON text")]
    NotJson,
}

/// An error in folding a result. Its message follows `reducer_error:`. Reducers are identified by name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReduceError {
    #[error("{reducer} reducer field '{field}' must be numeric.")]
    NotNumeric {
        reducer: &'static str,
        field: String,
    },
    #[error("{reducer} reducer field '{field}' is infinite, but must be a finite number.")]
    Infinite {
        reducer: &'static str,
        field: String,
    },
    /// `"*"` would leave out the results in which the field is text.
    #[error("{reducer} reducer field '{field}' is a number in some results, and text in others.")]
    Mixed {
        reducer: &'static str,
        field: String,
    },
    /// The score is the infinity that would have won. Only its own shard fails.
    #[error(
        "{field} is {infinity}, which cannot be ranked; return a finite number, or null to leave the result out"
    )]
    InfiniteScore {
        field: String,
        infinity: &'static str,
    },
    #[error("{0}.")]
    Value(#[from] ValueError),
    /// `"*"` met more names than a state may hold.
    #[error("{0} reducer has more than {MAX_REDUCER_KEYS} fields.")]
    TooManyKeys(&'static str),
    #[error("{0} reducer state exceeds {MAX_REDUCER_STATE_BYTES} bytes.")]
    StateTooLarge(&'static str),
    #[error("collect reducer exceeds {max_bytes} bytes of results (JOB_MAX_COLLECT_BYTES).")]
    TooMuchCollected { max_bytes: u64 },
    #[error(
        "{reducer} reducer keeps results of up to {max_bytes} bytes each, but shard {shard} returned {bytes}; return less, keep fewer results, or use collect."
    )]
    TooLargeToKeep {
        reducer: &'static str,
        shard: u64,
        bytes: usize,
        max_bytes: usize,
    },
    /// A stored state that does not match the job's reducer.
    #[error("{0} reducer was given the state of another reducer.")]
    ForeignState(&'static str),
}
