//! The liveness check of the sandbox frame, which can answer pings while its executors are busy.

use shared::time::Millis;

const INTERVAL_MS: u64 = 5_000;
/// A frame that has not responded for this long is dead.
const DEAD_MS: u64 = 15_000;
/// Delay before a closed frame counts as dead. If the page removed it, the page's message arrives within this time.
const CLOSED_MS: u64 = 500;

#[derive(Debug, Clone, Copy)]
pub(crate) struct Heartbeat {
    last_ping: Millis,
    last_pong: Millis,
    next: Millis,
    is_closed: bool,
}

/// The result of [`Heartbeat::tick`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Beat {
    /// Nothing is due.
    Rest,
    Ping,
    /// The frame is closed, or has not responded for too long.
    Dead,
}

impl Heartbeat {
    /// Starts monitoring a frame that was alive at `now`.
    pub(crate) const fn new(now: Millis) -> Self {
        Self {
            last_ping: now,
            last_pong: now,
            next: now.plus(INTERVAL_MS),
            is_closed: false,
        }
    }

    /// Records that the frame's port has closed.
    pub(crate) const fn ended(&mut self, now: Millis) {
        self.is_closed = true;
        self.next = now.plus(CLOSED_MS);
    }

    /// Records a pong, and returns the ping's latency in milliseconds.
    pub(crate) const fn record_pong(&mut self, now: Millis) -> u64 {
        self.last_pong = now;
        now.since(self.last_ping)
    }

    /// Returns the action due at `now`. A very late tick means that the whole tab slept, so the frame's timeout
    /// restarts.
    pub(crate) const fn tick(&mut self, now: Millis) -> Beat {
        if now.0 < self.next.0 {
            return Beat::Rest;
        }
        if self.is_closed {
            return Beat::Dead;
        }
        let has_slept = now.since(self.next) > INTERVAL_MS;
        self.next = now.plus(INTERVAL_MS);
        if has_slept {
            self.last_pong = now;
        }
        if now.since(self.last_pong) >= DEAD_MS {
            Beat::Dead
        } else {
            self.last_ping = now;
            Beat::Ping
        }
    }

    /// When [`Heartbeat::tick`] is due.
    pub(crate) const fn next_deadline(&self) -> Millis {
        self.next
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn responsive_frame_is_pinged_every_five_seconds() {
        let mut beat = Heartbeat::new(Millis(0));
        assert_eq!(beat.tick(Millis(4_999)), Beat::Rest);
        for at in [5_000, 10_000, 15_000, 20_000, 25_000] {
            assert_eq!(beat.next_deadline(), Millis(at));
            assert_eq!(beat.tick(Millis(at)), Beat::Ping);
            assert_eq!(beat.record_pong(Millis(at + 10)), 10);
        }
    }

    #[test]
    fn a_silent_frame_is_dead_after_fifteen_seconds() {
        let mut beat = Heartbeat::new(Millis(0));
        assert_eq!(beat.tick(Millis(5_000)), Beat::Ping);
        assert_eq!(beat.tick(Millis(10_000)), Beat::Ping);
        assert_eq!(beat.tick(Millis(15_000)), Beat::Dead);
    }

    #[test]
    fn closed_frame_is_dead_after_half_a_second() {
        let mut beat = Heartbeat::new(Millis(0));
        beat.ended(Millis(100));
        assert_eq!(beat.next_deadline(), Millis(600));
        assert_eq!(beat.tick(Millis(599)), Beat::Rest);
        assert_eq!(beat.tick(Millis(600)), Beat::Dead);
    }

    #[test]
    fn tab_sleep_restarts_the_frame_timeout() {
        let mut beat = Heartbeat::new(Millis(0));
        assert_eq!(beat.tick(Millis(3_600_000)), Beat::Ping);
        assert_eq!(beat.tick(Millis(3_605_000)), Beat::Ping);
    }
}
