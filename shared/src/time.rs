//! Timestamp types for wall-clock and monotonic time.
//!
//! Callers pass the time in: this crate never reads a clock.

use serde::{Deserialize, Serialize};

/// Wall time: milliseconds since 1970-01-01 UTC.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize,
)]
pub struct UnixMillis(pub u64);

impl UnixMillis {
    /// Adds milliseconds, saturating.
    pub const fn plus(self, ms: u64) -> Self {
        Self(self.0.saturating_add(ms))
    }

    /// Returns the milliseconds since `earlier`, or 0 if it is later.
    pub const fn since(self, earlier: Self) -> u64 {
        self.0.saturating_sub(earlier.0)
    }
}

/// Monotonic time: milliseconds since an origin that only its source knows. It never goes back.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize,
)]
pub struct Millis(pub u64);

impl Millis {
    /// Adds milliseconds, saturating.
    pub const fn plus(self, ms: u64) -> Self {
        Self(self.0.saturating_add(ms))
    }

    /// Returns the milliseconds since `earlier`, or 0 if it is later.
    pub const fn since(self, earlier: Self) -> u64 {
        self.0.saturating_sub(earlier.0)
    }
}

/// Both clocks of one device, read together.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Reading {
    /// The device's wall clock, which may be years off.
    pub wall: UnixMillis,
    /// The device's monotonic clock, which may stop during sleep.
    pub mono: Millis,
}

impl Reading {
    /// Returns the milliseconds since `earlier`, by whichever clock advanced more.
    pub fn since(self, earlier: Self) -> u64 {
        let (mono, wall) = (self.mono, self.wall);
        mono.since(earlier.mono).max(wall.since(earlier.wall))
    }
}
