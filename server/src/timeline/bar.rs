//! The stored unit of a lane: one attempt, or the sum of neighbouring ones.

use http_api::SpanKind;
use serde::{Deserialize, Serialize};

/// The use of slots, in microseconds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Times {
    /// One for each of [`SpanKind::ALL`].
    pub(super) by_kind: [u64; 7],
    /// The part of [`SpanKind::Overtaken`] that preemption has cost. [`Part::encode`](super::Part::encode) stores it.
    #[serde(skip)]
    pub(super) preempted: u64,
}

impl Times {
    pub(super) const fn of(&self, kind: SpanKind) -> u64 {
        self.by_kind[kind as usize]
    }

    pub(super) const fn useful(&self) -> u64 {
        self.of(SpanKind::Computing) + self.of(SpanKind::Copy)
    }

    pub(super) fn total(&self) -> u64 {
        self.by_kind.iter().sum()
    }

    pub(super) fn add(&mut self, other: &Self) {
        for (own, other) in self.by_kind.iter_mut().zip(other.by_kind) {
            *own += other;
        }
        self.preempted += other.preempted;
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Bar {
    /// Microseconds after the start of the timeline.
    pub(super) start: u64,
    pub(super) length: u64,
    pub(super) times: Times,
    pub(super) attempts: u64,
    /// The first shard, and the index of its job's name.
    pub(super) shard: u64,
    pub(super) name: u8,
}

impl Bar {
    pub(super) const fn end(&self) -> u64 {
        self.start + self.length
    }

    /// Adds the next bar of the lane if both fit into `resolution` microseconds, so that a long attempt stays apart.
    pub(super) fn absorb(&mut self, next: &Self, resolution: u64) -> bool {
        let length = next.end().max(self.end()) - self.start;
        if length < resolution {
            self.length = length;
            self.times.add(&next.times);
            self.attempts += next.attempts;
        }
        length < resolution
    }
}
