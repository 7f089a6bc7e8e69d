//! Validation errors of job requests.

use crate::limits::MAX_ADD_OPERAND;
use crate::reduce::ReducerRequestError;
use crate::spec::policy::Priority;

/// A validation error, whose message is shown to clients.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum JobRequestError {
    /// The body is not an object.
    #[error("Body must be a JSON object.")]
    NotAnObject,
    /// The body of an `add` is not an object.
    #[error("Body must be a JSON object. {}", Self::AddOperands)]
    AddNotAnObject,
    /// An operand is missing, not an integer, or out of range.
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
    /// The time limit is not a safe integer.
    #[error("timeoutMs must be a safe integer.")]
    TimeoutNotInteger,
    /// The time limit is negative.
    #[error("timeoutMs must be >= 0.")]
    TimeoutNegative,
    /// Neither of the two models.
    #[error("executionModel must be 'single' or 'sharded'.")]
    ExecutionModel,
    /// The job is sharded but has no `shardConfig`.
    #[error("shardConfig is required for executionModel='sharded'.")]
    ShardConfigMissing,
    /// A number in `shardConfig` is missing or not a positive integer.
    #[error("shardConfig.{0} must be a positive integer.")]
    ShardConfig(&'static str),
    /// No reducer, or one with wrong parameters.
    #[error(transparent)]
    Reducer(#[from] ReducerRequestError),
    /// The seed is not a 64-bit unsigned integer.
    #[error(
        "seed must be a safe integer >= 0 or a decimal string up to {}.",
        u64::MAX
    )]
    Seed,
    /// Neither of the two modes.
    #[error("random must be 'seeded' or 'system'.")]
    Random,
    /// The priority is out of range.
    #[error("priority must be an integer from 1 to {}.", Priority::MAX)]
    Priority,
    /// An unknown `onShardError`.
    #[error("onShardError must be 'fold', 'fail' or 'skip'.")]
    OnShardError,
    /// `speculation` is not a boolean.
    #[error("speculation must be true or false.")]
    Speculation,
    /// `allowDowngrade` is not a boolean.
    #[error("allowDowngrade must be true or false.")]
    AllowDowngrade,
    /// A documented extension that this server does not support.
    #[error("{0} is not supported by this server.")]
    NotSupported(&'static str),
}
