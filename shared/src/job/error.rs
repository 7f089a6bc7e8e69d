//! Validation errors of job requests.

use crate::limits::MAX_ADD_OPERAND;
use crate::reduce::ReducerRefused;
use crate::spec::policy::Priority;

/// Why a request is refused, in the words that clients see.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum JobRequestError {
    /// The body is no object.
    #[error("Body must be a JSON object.")]
    NotAnObject,
    /// The body of an `add` is no object.
    #[error("Body must be a JSON object. {}", Self::AddOperands)]
    AddNotAnObject,
    /// An operand is missing, no integer, or out of range.
    #[error("Fields 'a' and 'b' must be integers in [-{MAX_ADD_OPERAND}, {MAX_ADD_OPERAND}].")]
    AddOperands,
    /// No code.
    #[error("code must be a non-empty string.")]
    CodeMissing,
    /// Too much code.
    #[error("code exceeds max size ({max} bytes).")]
    CodeTooLong {
        /// Bytes of UTF-8 allowed.
        max: usize,
    },
    /// Too large args.
    #[error("args exceeds max size ({max} bytes).")]
    ArgsTooLong {
        /// Bytes of compact JSON allowed.
        max: usize,
    },
    /// The time limit is no integer, or none that JSON numbers carry exactly.
    #[error("timeoutMs must be a safe integer.")]
    TimeoutNotInteger,
    /// The time limit is negative.
    #[error("timeoutMs must be >= 0.")]
    TimeoutNegative,
    /// Neither of the two models.
    #[error("executionModel must be 'single' or 'sharded'.")]
    ExecutionModel,
    /// Sharded, but not told how.
    #[error("shardConfig is required for executionModel='sharded'.")]
    ShardConfigMissing,
    /// A number of `shardConfig` is missing, no integer, or not positive.
    #[error("shardConfig.{0} must be a positive integer.")]
    ShardConfig(&'static str),
    /// No reducer, or one with wrong parameters.
    #[error(transparent)]
    Reducer(#[from] ReducerRefused),
    /// No 64-bit number.
    #[error(
        "seed must be a safe integer >= 0 or a decimal string up to {}.",
        u64::MAX
    )]
    Seed,
    /// Neither of the two modes.
    #[error("random must be 'seeded' or 'system'.")]
    Random,
    /// No weight.
    #[error("priority must be an integer from 1 to {}.", Priority::MAX)]
    Priority,
    /// None of the three.
    #[error("onShardError must be 'fold', 'fail' or 'skip'.")]
    OnShardError,
    /// No boolean.
    #[error("speculation must be true or false.")]
    Speculation,
    /// No boolean.
    #[error("allowDowngrade must be true or false.")]
    AllowDowngrade,
    /// A described addition that this server does not have.
    #[error("{0} is not supported by this server.")]
    NotSupported(&'static str),
}
