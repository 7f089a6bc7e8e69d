//! Heartbeat timing: when to ping a connection and when to drop it.

use std::time::Duration;

use shared::limits::BEAT_INTERVAL_MS;
use store::random;

use crate::limits::progress::time_for;

/// A ping behind this many bytes may be late on a slow link.
const LARGE_BACKLOG_BYTES: usize = 16 * 1024;
/// The further time that such a ping gets. The worker sends a heartbeat of its own within it.
const BACKLOG_GRACE: Duration = Duration::from_millis(BEAT_INTERVAL_MS);

/// The longest time between keep-alives. Proxies commonly close a connection that is idle for a minute.
const MAX_KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(40);

/// Ping state of one connection.
#[derive(Debug, Clone, Copy)]
pub(super) struct Heartbeat {
    /// Time between pings.
    interval: Duration,
    /// Timeout for the pong.
    pong_timeout: Duration,
    state: State,
    has_received: bool,
    /// The bytes that had been read when the last ping was sent.
    read_at_ping: u64,
    /// The bytes sent since the last pong.
    backlog: usize,
    /// The number of keep-alives between two pings, and of those sent since the last ping.
    keep_alives: u8,
    keep_alives_sent: u8,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Resting,
    Pinged,
    InGrace,
}

/// The action to take when [`Heartbeat::due`] is called.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Beat {
    /// Send a ping, and call `due` again after this delay.
    Ping(Duration),
    /// Send a message that needs no response, and call `due` again after this delay.
    KeepAlive(Duration),
    /// Call `due` again after this delay.
    Rest(Duration),
    /// Like `Rest`, but the pong waits behind bytes that are arriving.
    Receiving(Duration),
    /// Next to nothing was received since the last ping.
    Dead,
}

impl Heartbeat {
    pub(super) const fn new(interval: Duration, pong_timeout: Duration) -> Self {
        Self {
            interval,
            pong_timeout,
            state: State::Resting,
            has_received: false,
            read_at_ping: 0,
            backlog: 0,
            keep_alives: 0,
            keep_alives_sent: 0,
        }
    }

    /// Returns the delay before the first beat, with jitter so that a classroom's tabs are not all pinged at once.
    pub(super) fn first(&self) -> Duration {
        let interval = u64::try_from(self.interval.as_millis()).unwrap_or(u64::MAX);
        Duration::from_millis(1 + random::below(interval))
    }

    /// Puts this many keep-alives between two pings, which saves a dormant worker's data.
    pub(super) const fn replace_pings(&mut self, keep_alives: u8) {
        self.keep_alives = keep_alives;
    }

    pub(super) const fn is_dormant(&self) -> bool {
        self.keep_alives > 0
    }

    /// Records that a whole message was received.
    pub(super) const fn mark_seen(&mut self) {
        self.has_received = true;
    }

    pub(super) const fn note_sent(&mut self, bytes: usize) {
        self.backlog = self.backlog.saturating_add(bytes);
    }

    pub(super) const fn note_pong(&mut self) {
        self.backlog = 0;
    }

    /// Advances the heartbeat when its timer fires. `read` counts the connection's bytes, including parts of a frame.
    pub(super) fn due(&mut self, read: u64) -> Beat {
        let before = std::mem::replace(&mut self.state, State::Resting);
        let rest = self.interval.saturating_sub(self.pong_timeout);
        if before == State::Resting && self.keep_alives_sent < self.keep_alives {
            self.keep_alives_sent += 1;
            Beat::KeepAlive(MAX_KEEP_ALIVE_INTERVAL.min(2 * self.interval))
        } else if before == State::Resting {
            self.keep_alives_sent = 0;
            (self.state, self.has_received, self.read_at_ping) = (State::Pinged, false, read);
            Beat::Ping(self.pong_timeout)
        } else if time_for(read - self.read_at_ping) >= self.pong_timeout {
            Beat::Receiving(rest)
        } else if self.has_received {
            Beat::Rest(rest)
        } else if before == State::Pinged && self.backlog >= LARGE_BACKLOG_BYTES {
            self.state = State::InGrace;
            Beat::Rest(BACKLOG_GRACE)
        } else {
            Beat::Dead
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const INTERVAL: Duration = Duration::from_secs(25);
    const TIMEOUT: Duration = Duration::from_secs(12);

    #[test]
    fn responsive_worker_is_pinged_once_per_interval() {
        let mut heartbeat = Heartbeat::new(INTERVAL, TIMEOUT);
        for _ in 0..3 {
            assert_eq!(heartbeat.due(0), Beat::Ping(TIMEOUT));
            heartbeat.mark_seen();
            assert_eq!(heartbeat.due(0), Beat::Rest(INTERVAL - TIMEOUT));
        }
    }

    #[test]
    fn dormant_worker_is_pinged_rarely_but_still_found_dead() {
        let mut heartbeat = Heartbeat::new(INTERVAL, TIMEOUT);
        heartbeat.replace_pings(2);
        let keep_alive = Beat::KeepAlive(MAX_KEEP_ALIVE_INTERVAL);
        let expected = [keep_alive, keep_alive, Beat::Ping(TIMEOUT), Beat::Dead];
        assert_eq!([0; 4].map(|read| heartbeat.due(read)), expected);
        assert_eq!(heartbeat.due(0), keep_alive);
        heartbeat.replace_pings(0);
        assert_eq!(heartbeat.due(0), Beat::Ping(TIMEOUT));
    }

    #[test]
    fn traffic_before_a_ping_is_not_a_pong() {
        let mut heartbeat = Heartbeat::new(INTERVAL, TIMEOUT);
        heartbeat.mark_seen();
        assert_eq!(heartbeat.due(100_000), Beat::Ping(TIMEOUT));
        assert_eq!(heartbeat.due(100_000), Beat::Dead);
    }

    #[test]
    fn part_of_a_frame_is_life_unless_it_drips() {
        for (bytes, expected) in [
            (3_000, Beat::Receiving(INTERVAL - TIMEOUT)),
            (2_999, Beat::Dead),
        ] {
            let mut heartbeat = Heartbeat::new(INTERVAL, TIMEOUT);
            assert_eq!(heartbeat.due(0), Beat::Ping(TIMEOUT));
            assert_eq!(heartbeat.due(bytes), expected);
        }
    }

    #[test]
    fn ping_behind_a_large_frame_gets_more_time_once() {
        let mut heartbeat = Heartbeat::new(INTERVAL, TIMEOUT);
        heartbeat.note_sent(LARGE_BACKLOG_BYTES);
        let expected = [Beat::Ping(TIMEOUT), Beat::Rest(BACKLOG_GRACE), Beat::Dead];
        assert_eq!([0; 3].map(|read| heartbeat.due(read)), expected);
    }

    #[test]
    fn the_first_ping_comes_within_one_interval() {
        let heartbeat = Heartbeat::new(INTERVAL, TIMEOUT);
        assert!((0..100).all(|_| heartbeat.first() <= INTERVAL));
    }
}
