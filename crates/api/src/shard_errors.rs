//! The first errors of a job's shards, grouped by message.

use serde::{Deserialize, Serialize};
use shared::ids::WorkerId;
use shared::wire::ShardResult;

use super::ItemError;

/// Maximum distinct errors per job.
const MAX_REASONS: usize = 50;
/// Messages are truncated to this length.
const MAX_CHARS: usize = 300;

/// Shards that failed with the same error. Messages that differ only in digits are grouped.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ShardError {
    /// The message of the first failure.
    pub message: String,
    /// The line of the program at which it occurred, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub line: Option<u32>,
    /// Number of shards.
    pub count: u64,
    /// The lowest shard index.
    pub first_shard: u64,
    /// The worker that ran that shard.
    pub worker_id: Option<WorkerId>,
}

impl ShardError {
    /// Describes the failed `result` of one shard.
    pub fn of(shard: u64, result: &ShardResult, worker: &WorkerId) -> Self {
        Self {
            message: match result.error_message() {
                Some(message) => message.chars().take(MAX_CHARS).collect(),
                None => format!("exit code {}", result.status.exit_code()),
            },
            line: ItemError::of(result).and_then(|error| error.line),
            count: 1,
            first_shard: shard,
            worker_id: Some(worker.clone()),
        }
    }

    /// Adds these failures to their group in `all`. They are dropped if they need a new group, and `all` is full.
    pub fn add_to(self, all: &mut Vec<Self>) {
        let is_same = |other: &Self| masked(&other.message).eq(masked(&self.message));
        if let Some(at) = all.iter().position(is_same) {
            let count = all[at].count + self.count;
            if self.first_shard < all[at].first_shard {
                all[at] = self;
            }
            all[at].count = count;
        } else if all.len() < MAX_REASONS {
            all.push(self);
        }
    }
}

/// Masks numbers with `#`, so that `no such city: 17` and `no such city: 4` count as one error.
fn masked(message: &str) -> impl Iterator<Item = u8> {
    let bytes = message.as_bytes();
    let runs = bytes.chunk_by(|one, next| one.is_ascii_digit() && next.is_ascii_digit());
    runs.map(|run| {
        if run[0].is_ascii_digit() {
            b'#'
        } else {
            run[0]
        }
    })
}

#[cfg(test)]
mod tests {
    use shared::wire::ResultStatus;

    use super::*;

    fn add(errors: &mut Vec<ShardError>, shard: u64, message: &str) {
        let result = ShardResult::failed(ResultStatus::Threw, 1, message.into());
        ShardError::of(shard, &result, &"a".parse().unwrap()).add_to(errors);
    }

    #[test]
    fn errors_differing_only_in_numbers_are_grouped_also_in_a_full_list() {
        let mut errors = Vec::new();
        add(&mut errors, 9, "no city 17");
        for length in 1..=MAX_REASONS {
            add(&mut errors, 10, &"x".repeat(length));
        }
        add(&mut errors, 4, "no city 3");
        let first = &errors[0];
        assert_eq!(
            (&*first.message, first.count, first.first_shard),
            ("no city 3", 2, 4)
        );
        assert_eq!(errors.len(), MAX_REASONS);
    }
}
