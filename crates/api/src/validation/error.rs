//! Validation errors of job requests.

use shared::caption::InvalidCaption;
use shared::job::Priority;
use shared::limits::MAX_ADD_OPERAND;
use shared::reduce::ReducerRequestError;

use super::access::AccessError;

/// A validation error, whose message is shown to clients.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum JobRequestError {
    #[error("Body must be a JSON object.")]
    NotAnObject,
    #[error("Body must be a JSON object. {}", Self::AddOperands)]
    AddNotAnObject,
    #[error("Fields 'a' and 'b' must be integers in [-{MAX_ADD_OPERAND}, {MAX_ADD_OPERAND}].")]
    AddOperands,
    #[error("code must be a non-empty string.")]
    CodeMissing,
    #[error("code exceeds max size ({max} bytes).")]
    CodeTooLong { max: usize },
    #[error("args exceeds max size ({max} bytes).")]
    ArgsTooLong { max: usize },
    #[error("timeoutMs must be a safe integer.")]
    TimeoutNotInteger,
    #[error("timeoutMs must be >= 0.")]
    TimeoutNegative,
    #[error("executionModel must be 'single' or 'sharded'.")]
    ExecutionModel,
    #[error("shardConfig is required for executionModel='sharded'.")]
    ShardConfigMissing,
    #[error("shardConfig.{0} must be a positive integer.")]
    ShardConfig(&'static str),
    #[error(transparent)]
    Reducer(#[from] ReducerRequestError),
    #[error(
        "seed must be a safe integer >= 0 or a decimal string up to {}.",
        u64::MAX
    )]
    Seed,
    #[error("random must be 'seeded' or 'system'.")]
    Random,
    #[error("priority must be an integer from 1 to {}.", Priority::MAX)]
    Priority,
    #[error("onShardError must be 'fold', 'fail' or 'skip'.")]
    OnShardError,
    #[error("speculation must be true or false.")]
    Speculation,
    #[error("maxFailures must be an integer of at least 1.")]
    MaxFailures,
    #[error("allowDowngrade must be true or false.")]
    AllowDowngrade,
    #[error("purpose {0}.")]
    Purpose(#[from] InvalidCaption),
    #[error("{0} is not supported by this server.")]
    NotSupported(&'static str),
    #[error(transparent)]
    Access(#[from] AccessError),
}

impl JobRequestError {
    /// Returns the remedy for an error whose own text the original API has fixed.
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "the other texts say what to do"
    )]
    pub const fn hint(&self) -> Option<&'static str> {
        match self {
            Self::CodeTooLong { .. } => {
                Some("Shorten it, or raise the server's CUSTOM_JOB_MAX_CODE_BYTES.")
            }
            Self::ArgsTooLong { .. } => {
                Some("Pass large data as a file, or raise the server's CUSTOM_JOB_MAX_ARGS_BYTES.")
            }
            _ => None,
        }
    }
}
