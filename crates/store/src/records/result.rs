//! The stored form of a shard's result.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};
use shared::wire::{ErrorText, FailureKind, Misses, ResultDetails, ResultStatus, ShardResult};

use crate::error::{Corrupt, corrupt};

/// A stored result. There is one per shard, so the two fields that every result has get one-letter names.
#[derive(Serialize, Deserialize)]
pub(super) struct ResultRecord<'a> {
    #[serde(rename = "t")]
    duration_us: u64,
    #[serde(rename = "v", default, skip_serializing_if = "is_default")]
    value: Option<Cow<'a, str>>,
    #[serde(default, skip_serializing_if = "is_default")]
    details: Option<Details>,
}

#[derive(Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct Details {
    #[serde(skip_serializing_if = "is_default")]
    return_type: Option<String>,
    #[serde(skip_serializing_if = "is_default")]
    error: Option<Error>,
    #[serde(skip_serializing_if = "is_default")]
    notes: Vec<String>,
    #[serde(skip_serializing_if = "is_default")]
    logs: Vec<String>,
    #[serde(skip_serializing_if = "is_default")]
    dropped_logs: u32,
    #[serde(skip_serializing_if = "is_default")]
    attempts: u32,
    /// These two have the names and fields of the HTTP API, which are promised too.
    #[serde(skip_serializing_if = "is_default")]
    kind: FailureKind,
    #[serde(skip_serializing_if = "is_default")]
    misses: Option<Box<Misses>>,
}

#[derive(PartialEq, Serialize, Deserialize)]
struct Error {
    message: String,
    #[serde(default, skip_serializing_if = "is_default")]
    stack: Option<String>,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

pub(super) const fn status_code(status: ResultStatus) -> u8 {
    match status {
        ResultStatus::Returned => 0,
        ResultStatus::Threw => 1,
        ResultStatus::TimedOut => 2,
        ResultStatus::ExecutorFailed => 3,
    }
}

impl<'a> From<&'a ShardResult> for ResultRecord<'a> {
    fn from(result: &'a ShardResult) -> Self {
        let details = result.details.as_deref().cloned().map(|details| Details {
            return_type: details.return_type,
            error: details.error.map(|error| Error {
                message: error.message,
                stack: error.stack,
            }),
            notes: details.notes,
            logs: details.logs,
            dropped_logs: details.dropped_logs,
            attempts: details.attempts,
            kind: details.kind,
            misses: details.misses,
        });
        Self {
            duration_us: result.duration_us,
            value: result.value.as_deref().map(Cow::Borrowed),
            details,
        }
    }
}

impl ResultRecord<'_> {
    pub(super) fn into_result(self, status_code: u8) -> Result<ShardResult, Corrupt> {
        let status = match status_code {
            0 => ResultStatus::Returned,
            1 => ResultStatus::Threw,
            2 => ResultStatus::TimedOut,
            3 => ResultStatus::ExecutorFailed,
            other => return Err(corrupt(format!("unknown result status {other}"))),
        };
        let details = self.details.map(|details| ResultDetails {
            return_type: details.return_type,
            error: details.error.map(|error| ErrorText {
                message: error.message,
                stack: error.stack,
            }),
            notes: details.notes,
            logs: details.logs,
            dropped_logs: details.dropped_logs,
            kind: details.kind,
            misses: details.misses,
            buffers: Vec::new(),
            attempts: details.attempts,
        });
        Ok(ShardResult {
            status,
            duration_us: self.duration_us,
            value: self.value.map(Cow::into_owned),
            details: details.map(Box::new),
        })
    }
}
