//! Event timestamps.

use shared::time::{Millis, UnixMillis};
use store::clock::Clock;

/// The moment of an event, on three clocks.
#[derive(Debug, Clone, Copy)]
pub(super) struct Moment {
    pub(super) mono: Millis,
    pub(super) wall: UnixMillis,
    pub(super) running: UnixMillis,
}

impl Moment {
    pub(super) fn now(clock: &Clock) -> Self {
        Self {
            mono: clock.mono(),
            wall: clock.wall(),
            running: clock.running(),
        }
    }
}
