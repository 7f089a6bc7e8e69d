//! The schedule for saving the persistent clocks ([`OwnTimes`]), and their resumption at start.
//!
//! They are mostly saved with other writes, at no extra cost.

use shared::time::{Millis, UnixMillis};

use crate::clock::{Clock, OwnTimes};

/// How long it may be since they were noted, in milliseconds.
#[derive(Debug, Clone, Copy)]
pub(super) enum SaveInterval {
    /// With other changes. That tells the database from an earlier one.
    Beside = 1_000,
    /// On their own: less than `clock` reckons with.
    Alone = 30 * 60_000,
    /// At the end.
    Now = 0,
}

/// The clocks of a store, and when they were noted last.
#[derive(Debug, Clone, Copy)]
pub(super) struct ClockSaver {
    pub(super) clock: Clock,
    noted: Option<Millis>,
}

impl ClockSaver {
    pub(super) const fn new(clock: Clock) -> Self {
        Self { clock, noted: None }
    }

    /// Has them written by `write`, if it is time to.
    pub(super) fn note<E>(
        &mut self,
        interval: SaveInterval,
        write: impl FnOnce(OwnTimes) -> Result<(), E>,
    ) -> Result<(), E> {
        let now = self.clock.mono();
        let is_new = |noted| now.since(noted) < interval as u64;
        if self.noted.is_some_and(is_new) {
            return Ok(());
        }
        write(self.clock.own_times())?;
        self.noted = Some(now);
        Ok(())
    }
}

/// Clocks that go on from what was noted. Where nothing was, they begin with the wall clock, but
/// not later than the last job ended, which `last_end` looks up: that is the last time that is known to have been.
pub(super) fn resume<E>(
    noted: Option<OwnTimes>,
    last_end: impl FnOnce() -> Result<Option<UnixMillis>, E>,
) -> Result<Clock, E> {
    if let Some(noted) = noted {
        return Ok(Clock::resume(noted));
    }
    let wall = Clock::start().wall();
    Ok(Clock::resume(OwnTimes {
        running: last_end()?.map_or(wall, |end| wall.min(end)),
        signing: wall,
    }))
}
