//! Storage of timelines: the records of what each worker ran, and when, for a job or client session. The store treats
//! them as opaque bytes, and no job result depends on them.

use serde::{Deserialize, Serialize};
use shared::ids::{ClientSessionId, JobId};

use crate::error::StoreFuture;

/// Each server process stores its own part of a timeline (the record of worker activity for a job or session). This is
/// the maximum number of parts per timeline. The newest are kept.
pub const MAX_TIMELINE_PARTS: usize = 64;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum TimelineSubject {
    Job(JobId),
    Session(ClientSessionId),
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct TimelineKey {
    pub subject: TimelineSubject,
    /// Random, so that nodes never write the same row.
    pub part: [u8; 16],
    pub owner: String,
    pub is_private: bool,
}

pub trait TimelineStore {
    /// Replaces parts of timelines. Those of deleted jobs are skipped.
    fn save_timelines(&self, parts: Vec<(TimelineKey, Vec<u8>)>) -> StoreFuture<()>;

    fn timeline(&self, subject: TimelineSubject) -> StoreFuture<Vec<Vec<u8>>>;
}
