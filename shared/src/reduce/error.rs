//! Errors for results that a reducer rejects.

use crate::limits::{MAX_REDUCER_KEYS, MAX_REDUCER_STATE_BYTES, MAX_RESULT_DEPTH};

/// An invalid return value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ValueError {
    /// Arrays and objects inside each other, more than [`MAX_RESULT_DEPTH`].
    #[error("the return value is nested deeper than {MAX_RESULT_DEPTH} levels")]
    TooDeep,
    /// Not one JSON value.
    #[error("the return value is not a JSON text")]
    NotJson,
}

/// An error in folding a result. Its message follows `reducer_error:`. Reducers are identified by name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReduceError {
    /// The field is neither a finite number nor a boolean.
    #[error("{reducer} reducer field '{field}' must be numeric.")]
    NotNumeric {
        /// Which reducer.
        reducer: &'static str,
        /// Which field.
        field: String,
    },
    /// The return value is not a JSON text that may be read.
    #[error("{0}.")]
    Value(#[from] ValueError),
    /// `"*"` met more names than a state may hold.
    #[error("{0} reducer has more than {MAX_REDUCER_KEYS} fields.")]
    TooManyKeys(&'static str),
    /// Names and numbers together are larger than a state may be.
    #[error("{0} reducer state exceeds {MAX_REDUCER_STATE_BYTES} bytes.")]
    StateTooLarge(&'static str),
    /// The rows together are larger than the job may have.
    #[error("collect reducer exceeds {max_bytes} bytes of results (JOB_MAX_COLLECT_BYTES).")]
    TooMuchCollected {
        /// Bytes allowed.
        max_bytes: u64,
    },
    /// The state was made by another reducer: what is stored does not fit the job.
    #[error("{0} reducer was given the state of another reducer.")]
    ForeignState(&'static str),
}
