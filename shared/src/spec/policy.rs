//! A job's scheduling policy: priority, and handling of failed shards.

use serde::{Deserialize, Serialize};

/// The owner's scheduling settings for a job.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Policy {
    /// The job's weight in the fair queue.
    pub priority: Priority,
    /// The handling of a shard that failed on every attempt.
    pub on_shard_error: OnShardError,
    /// Whether stragglers get a speculative second attempt.
    pub speculation: bool,
    /// The number of permanently failed shards at which the job fails.
    pub max_failures: Option<u64>,
}

impl Default for Policy {
    fn default() -> Self {
        Self {
            priority: Priority::default(),
            on_shard_error: OnShardError::default(),
            speculation: true,
            max_failures: None,
        }
    }
}

/// A weight from 1 to 100.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Priority(u8);

impl Priority {
    pub const MAX: u8 = 100;

    /// Returns `None` unless `weight` is from 1 to [`Self::MAX`].
    pub const fn new(weight: u8) -> Option<Self> {
        match weight {
            1..=Self::MAX => Some(Self(weight)),
            _ => None,
        }
    }

    pub const fn weight(self) -> u8 {
        self.0
    }
}

impl Default for Priority {
    fn default() -> Self {
        Self(1)
    }
}

/// The handling of a shard whose every run says `ok: false`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum OnShardError {
    /// The shard's last result is folded like any other.
    #[default]
    Fold,
    /// The job fails.
    Fail,
    /// The shard is left out, and listed as skipped in the result.
    Skip,
    /// The shard's last result is stored with the others. A reducer that keeps no rows skips it.
    Record,
}
