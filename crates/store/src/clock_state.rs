//! The schedule for saving the persistent clocks ([`OwnTimes`]), and their resumption at start.
//!
//! They are mostly saved with other writes, at no extra cost.

use shared::time::{Millis, UnixMillis};

use crate::clock::{Clock, OwnTimes};

/// The minimum time since the last save before the clocks are saved again, in milliseconds.
#[derive(Debug, Clone, Copy)]
pub(super) enum SaveInterval {
    /// Along with other writes. The saved time lets `watermarks` detect an older copy of the database.
    Beside = 1_000,
    /// In a write of their own. This must be less than `clock::MAX_UNSAVED_MS`.
    Alone = 30 * 60_000,
    /// Unconditionally, as at shutdown.
    Now = 0,
}

/// A store's clocks, and the time at which they were last saved.
#[derive(Debug, Clone, Copy)]
pub(super) struct ClockSaver {
    pub(super) clock: Clock,
    saved: Option<Millis>,
}

impl ClockSaver {
    pub(super) const fn new(clock: Clock) -> Self {
        Self { clock, saved: None }
    }

    /// Saves the clocks through `write` if `interval` has passed since the last save.
    pub(super) fn save<E>(
        &mut self,
        interval: SaveInterval,
        write: impl FnOnce(OwnTimes) -> Result<(), E>,
    ) -> Result<(), E> {
        let now = self.clock.mono();
        let is_new = |saved| now.since(saved) < interval as u64;
        if self.saved.is_some_and(is_new) {
            return Ok(());
        }
        write(self.clock.own_times())?;
        self.saved = Some(now);
        Ok(())
    }
}

/// Resumes the clocks from their saved readings. Without any, they start from wall time, except that running time
/// starts no later than `last_end`, the end of the latest job: the last moment known to have passed.
pub(super) fn resume<E>(
    saved: Option<OwnTimes>,
    last_end: impl FnOnce() -> Result<Option<UnixMillis>, E>,
) -> Result<Clock, E> {
    if let Some(saved) = saved {
        return Ok(Clock::resume(saved));
    }
    let wall = Clock::start().wall();
    Ok(Clock::resume(OwnTimes {
        running: last_end()?.map_or(wall, |end| wall.min(end)),
        signing: wall,
    }))
}
