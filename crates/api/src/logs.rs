//! The output of a job's shards.

use serde::{Deserialize, Serialize};

/// The start of a log line that holds a result's note. Only jobs that keep no results have such lines.
pub const NOTE_PREFIX: &str = "[note] ";

/// Notes of one kind start with the same two words, and go on with an item's own names and values.
pub fn is_same_note_kind(one: &str, other: &str) -> bool {
    one.split(' ').take(2).eq(other.split(' ').take(2))
}

/// One line of the response to `GET /api/jobs/:id/logs`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct LogLine {
    /// The line's number in the job's log, from 1. A gap means that lines were dropped.
    pub seq: u64,
    /// The shard that printed it.
    pub shard: u64,
    /// `[level] text`, as a device reported it.
    pub line: String,
}
