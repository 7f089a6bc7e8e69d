//! The worker protocol: framing, size limits, and one message enum per direction.
//!
//! Frames are binary WebSocket messages encoded with postcard. Message order is enforced by `session` in the
//! worker and by the gateway in the server. Add new variants at the end: postcard numbers them by position.

mod briefing;
pub mod buffers;
mod failure_kind;
mod misses;
mod out_of_memory;
mod to_server;
mod to_worker;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

pub use briefing::{Briefing, BriefingRequest, DeviceRecord, JobNote, MAX_BRIEFED_JOBS, Totals};
pub use failure_kind::FailureKind;
pub use misses::{MAX_PATTERN_DEPTH, Misses};
pub use out_of_memory::is_out_of_memory;
pub use to_server::{
    Credential, DeviceFacts, ErrorText, FULL_PROGRESS, Hello, Rejected, RejectionReason,
    ResultBatch, ResultDetails, ResultRow, ResultStatus, SelfTest, ShardResult, ShardUpdate,
    ToServer, WorkerStatus,
};
pub use to_worker::{
    AdminPause, Assign, ByeReason, Disposed, Disposition, Renewed, SignedLeaf, ToWorker, Welcome,
    WorkerLimits,
};

use crate::ids::{AttemptId, Nonce};

/// The WebSocket subprotocol.
pub const SUBPROTOCOL: &str = "cluster.v1";

/// A protocol version. It is a number, not an enum, so that a peer with another version gets a version error
/// instead of a decoding error.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ProtocolVersion(pub u16);

impl ProtocolVersion {
    /// The version that this build speaks. A change to a leaf, a message or the interface of the runtime bundles needs
    /// a new one. `Hello` and `Bye` keep their layout, so that a page of another version is told to reload.
    pub const CURRENT: Self = Self(5);
}

/// Attempts `first .. first + count` of one leaf.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct AttemptRange {
    /// The leaf's nonce.
    pub nonce: Nonce,
    /// Position of the first attempt in the leaf.
    pub first: u32,
    /// Number of attempts, at least 1.
    pub count: u32,
}

impl AttemptRange {
    pub const fn one(attempt: AttemptId) -> Self {
        Self {
            nonce: attempt.nonce,
            first: attempt.index,
            count: 1,
        }
    }

    /// Returns the positions in the leaf; empty if `first + count` overflows.
    pub fn indices(self) -> std::ops::Range<u32> {
        self.first..self.first.checked_add(self.count).unwrap_or(self.first)
    }

    pub fn attempts(self) -> impl Iterator<Item = AttemptId> {
        self.indices().map(move |index| AttemptId {
            nonce: self.nonce,
            index,
        })
    }
}

/// Merges consecutive attempts into ranges, keeping their order.
pub fn to_ranges(attempts: impl IntoIterator<Item = AttemptId>) -> Vec<AttemptRange> {
    let mut ranges: Vec<AttemptRange> = Vec::new();
    for attempt in attempts {
        match ranges.last_mut() {
            Some(last)
                if last.nonce == attempt.nonce && last.first + last.count == attempt.index =>
            {
                last.count += 1;
            }
            _ => ranges.push(AttemptRange::one(attempt)),
        }
    }
    ranges
}

/// An attempt range that a worker holds, and whether it has begun to run it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Held {
    pub range: AttemptRange,
    pub stage: Stage,
}

/// The progress of a held attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stage {
    /// Not started.
    Queued,
    /// Started, in an executor that is alive.
    Running,
    /// Has a result that the server has not disposed of.
    Finished,
}

/// An error in decoding a frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum WireError {
    #[error("frame of {got} bytes exceeds the limit of {max}")]
    TooLong { got: usize, max: usize },
    /// Not an encoding of the expected message, or followed by more bytes.
    #[error("frame is not a message of this protocol")]
    Malformed,
    /// A message out of order: hello is followed by exactly one welcome.
    #[error("message arrived out of order")]
    OutOfOrder,
}

pub fn encode<T: Serialize>(message: &T) -> Vec<u8> {
    postcard::to_vec(message).expect("messages have no unserialisable part")
}

/// Decodes one whole message of at most `max` bytes.
pub fn decode<T: DeserializeOwned>(frame: &[u8], max: usize) -> Result<T, WireError> {
    if frame.len() > max {
        return Err(WireError::TooLong {
            got: frame.len(),
            max,
        });
    }
    postcard::from_bytes_exact(frame).map_err(|_| WireError::Malformed)
}
