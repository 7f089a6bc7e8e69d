//! The failure of a shard that has ended its job.
//!
//! A job's `error` names the rule that ended the job first, and the program's own error last. People need the opposite
//! order, and programs need fields.

use serde::{Deserialize, Serialize};
use shared::wire::{FailureKind, ShardResult};

/// The failure that has ended a job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ShardFailure {
    /// The index of the shard.
    pub shard: u64,
    /// The kind of its failure.
    pub kind: FailureKind,
    /// The program's own error, which may have any characters. Absent if the job's `error` says all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// The job's `maxFailures`, if this failure has reached it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure_limit: Option<u64>,
    /// Present if the shard returned a value that the reducer cannot use.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unreduced: Option<Unreduced>,
}

/// A return value that the reducer cannot use.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Unreduced {
    /// The reducer's error, as a sentence.
    pub reason: String,
    /// The start of the value.
    pub value: String,
}

impl ShardFailure {
    /// Describes the failed `result` of a shard.
    pub fn of(shard: u64, result: &ShardResult) -> Self {
        Self {
            message: Some(result.error_message().unwrap_or("no message").to_owned()),
            ..Self::of_kind(shard, result.failure_kind())
        }
    }

    /// Describes a failure that the job's `error` already words for people.
    pub const fn of_kind(shard: u64, kind: FailureKind) -> Self {
        Self {
            shard,
            kind,
            message: None,
            failure_limit: None,
            unreduced: None,
        }
    }

    /// Says what the failure did to the job, as a clause. `unit` is `shard` or `item`.
    pub fn consequence(&self, unit: &str) -> String {
        let shard = self.shard;
        match self.failure_limit {
            None => format!("this error in {unit} {shard} ended the job"),
            Some(limit) => {
                format!("this error in {unit} {shard} reached the failure limit of {limit}")
            }
        }
    }

    /// Returns the program's error, and then its consequence on a line of its own.
    pub fn describe(&self, unit: &str) -> Option<String> {
        let mut consequence = self.consequence(unit);
        consequence[..1].make_ascii_uppercase();
        Some(format!("{}\n{consequence}.", self.message.as_ref()?))
    }
}

#[cfg(test)]
mod tests {
    use shared::wire::ResultStatus;

    use super::*;

    #[test]
    fn description_begins_with_the_programs_error() {
        let result = ShardResult::failed(ResultStatus::Threw, 1, "boom".into());
        let mut failure = ShardFailure::of(9, &result);
        let text = failure.describe("item").unwrap();
        assert_eq!(text, "boom\nThis error in item 9 ended the job.");
        failure.failure_limit = Some(3);
        let text = failure.describe("item").unwrap();
        assert!(text.ends_with("item 9 reached the failure limit of 3."));
    }
}
