//! Pings to an idle executor, which detect job code that is still running.

use shared::time::Millis;

/// Time from the last result to the first ping, and between pings, in milliseconds.
const FIRST_PING_MS: u64 = 1_000;
pub(super) const PING_MS: u64 = 5_000;

/// A deadline that is noticed more than this late means that the device slept.
const ASLEEP_MS: u64 = 1_000;

/// The result of [`IdleWatch::tick`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum IdleAction {
    Wait,
    Ping,
    Terminate,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct IdleWatch {
    due: Millis,
    pings: u32,
    is_awaiting: bool,
}

impl IdleWatch {
    pub(super) const fn new(idle_since: Millis) -> Self {
        Self {
            due: idle_since.plus(FIRST_PING_MS),
            pings: 0,
            is_awaiting: false,
        }
    }

    pub(super) const fn due(&self) -> Millis {
        self.due
    }

    pub(super) fn tick(&mut self, now: Millis) -> IdleAction {
        if now < self.due {
            return IdleAction::Wait;
        }
        if self.is_awaiting && now.since(self.due) <= ASLEEP_MS {
            return IdleAction::Terminate;
        }
        self.due = now.plus(PING_MS);
        self.pings += 1;
        self.is_awaiting = true;
        IdleAction::Ping
    }

    /// Records a pong, and returns whether the executor is idle. Wakeups before the first ping are excused as winding
    /// down.
    pub(super) const fn is_idle_after(&mut self, wakeups: u64) -> bool {
        self.is_awaiting = false;
        wakeups == 0 || self.pings <= 1
    }
}
