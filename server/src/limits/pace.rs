//! Message and byte rate limits per worker connection.

use std::time::Duration;

use tokio::time::Instant;

use super::windows::RateLimit;

/// Hard limit on messages per connection and second, whatever is configured: about ten times the rate of the fastest
/// native worker.
const MOST_MESSAGES: RateLimit = RateLimit {
    max: 10_000,
    window: Duration::from_secs(1),
};
/// Hard limit on bytes per connection and second: more than the database can store.
const MOST_BYTES: RateLimit = RateLimit {
    max: 64 * 1024 * 1024,
    window: Duration::from_secs(1),
};

/// Rate limiter of one worker connection.
#[derive(Debug)]
pub(crate) struct Pace {
    /// The limit that the operator configured.
    messages: Meter,
    most_messages: Meter,
    most_bytes: Meter,
}

impl Pace {
    pub(crate) const fn new(messages: RateLimit) -> Self {
        Self {
            messages: Meter::new(messages),
            most_messages: Meter::new(MOST_MESSAGES),
            most_bytes: Meter::new(MOST_BYTES),
        }
    }

    /// Counts a message of this size, and returns whether it is within the limits.
    pub(crate) fn allows(&mut self, bytes: usize, now: Instant) -> bool {
        self.messages.takes(1, now)
            && self.most_messages.takes(1, now)
            && self.most_bytes.takes(bytes as u64, now)
    }
}

/// A fixed-window counter whose first window starts with the first event.
#[derive(Debug)]
struct Meter {
    limit: RateLimit,
    began: Option<Instant>,
    count: u64,
}

impl Meter {
    const fn new(limit: RateLimit) -> Self {
        Self {
            limit,
            began: None,
            count: 0,
        }
    }

    fn takes(&mut self, amount: u64, now: Instant) -> bool {
        let is_over = |began: Instant| now.duration_since(began) >= self.limit.window;
        if self.began.is_none_or(is_over) {
            self.began = Some(now);
            self.count = 0;
        }
        self.count = self.count.saturating_add(amount);
        self.count <= self.limit.max
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const UNLIMITED: RateLimit = RateLimit {
        max: u64::MAX,
        window: Duration::from_secs(10),
    };

    #[test]
    fn message_limit_resets_each_window() {
        let window = Duration::from_secs(10);
        let mut pace = Pace::new(RateLimit { max: 2, window });
        let start = Instant::now();
        for began in [start, start + window, start + 5 * window] {
            assert!(pace.allows(1, began) && pace.allows(1, began + window / 2));
            assert!(!pace.allows(1, began + window / 2));
        }
    }

    #[test]
    fn hard_limits_apply_without_a_configured_limit() {
        let start = Instant::now();
        for (bytes, messages) in [(0, MOST_MESSAGES.max), (1 << 20, 64)] {
            let mut pace = Pace::new(UNLIMITED);
            for began in [start, start + MOST_BYTES.window] {
                assert!((0..messages).all(|_| pace.allows(bytes, began)));
                assert!(!pace.allows(bytes, began), "{bytes} bytes");
            }
        }
    }
}
