//! Heartbeat timing: when to ping a connection and when to drop it.

use std::time::Duration;

use store::random;

/// Ping state of one connection.
#[derive(Debug, Clone, Copy)]
pub(super) struct Heartbeat {
    /// Time between pings.
    interval: Duration,
    /// Timeout for the pong.
    pong_timeout: Duration,
    is_pinged: bool,
    has_received: bool,
}

/// The action to take when [`Heartbeat::due`] is called.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Beat {
    /// Send a ping, and call `due` again after this delay.
    Ping(Duration),
    /// Call `due` again after this delay.
    Rest(Duration),
    /// Nothing was received since the last ping.
    Dead,
}

impl Heartbeat {
    pub(super) const fn new(interval: Duration, pong_timeout: Duration) -> Self {
        Self {
            interval,
            pong_timeout,
            is_pinged: false,
            has_received: false,
        }
    }

    /// Returns the delay before the first beat, with jitter so that a classroom's tabs are not all pinged at once.
    pub(super) fn first(&self) -> Duration {
        let interval = u64::try_from(self.interval.as_millis()).unwrap_or(u64::MAX);
        Duration::from_millis(1 + random::below(interval))
    }

    /// Records that something was received.
    pub(super) const fn mark_seen(&mut self) {
        self.has_received = true;
    }

    /// Advances the heartbeat when its timer fires.
    pub(super) const fn due(&mut self) -> Beat {
        match (self.is_pinged, self.has_received) {
            (true, false) => Beat::Dead,
            (true, true) => {
                self.is_pinged = false;
                Beat::Rest(self.interval.saturating_sub(self.pong_timeout))
            }
            (false, _) => {
                self.is_pinged = true;
                self.has_received = false;
                Beat::Ping(self.pong_timeout)
            }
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
            assert_eq!(heartbeat.due(), Beat::Ping(TIMEOUT));
            heartbeat.mark_seen();
            assert_eq!(heartbeat.due(), Beat::Rest(INTERVAL - TIMEOUT));
        }
    }

    #[test]
    fn traffic_before_a_ping_is_not_a_pong() {
        let mut heartbeat = Heartbeat::new(INTERVAL, TIMEOUT);
        heartbeat.mark_seen();
        assert_eq!(heartbeat.due(), Beat::Ping(TIMEOUT));
        assert_eq!(heartbeat.due(), Beat::Dead);
    }

    #[test]
    fn the_first_ping_comes_within_one_interval() {
        let heartbeat = Heartbeat::new(INTERVAL, TIMEOUT);
        assert!((0..100).all(|_| heartbeat.first() <= INTERVAL));
    }
}
