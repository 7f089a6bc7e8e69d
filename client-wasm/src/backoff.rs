//! Backoff between retries of a request.

use std::time::Duration;

const FIRST_MS: u64 = 500;
const LONGEST_MS: u64 = 10_000;

/// Exponential backoff with jitter.
#[derive(Debug, Clone, Copy, Default)]
pub struct Backoff {
    failures: u32,
}

impl Backoff {
    /// Resets the delay.
    pub fn succeeded(&mut self) {
        self.failures = 0;
    }

    /// Counts a failure and returns the delay: 50 to 100 % of a ceiling that doubles up to 10 s. `random`, in 0..1,
    /// adds jitter so that pages do not all retry at once.
    pub fn delay(&mut self, random: f64) -> Duration {
        let longest = FIRST_MS
            .saturating_mul(1 << self.failures.min(16))
            .min(LONGEST_MS);
        self.failures = self.failures.saturating_add(1);
        Duration::from_millis(longest / 2 + (longest as f64 / 2.0 * random) as u64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delay_doubles_to_ten_seconds_and_resets_on_success() {
        let mut backoff = Backoff::default();
        let delays: Vec<_> = (0..7).map(|_| backoff.delay(1.0).as_millis()).collect();
        assert_eq!(delays, [500, 1_000, 2_000, 4_000, 8_000, 10_000, 10_000]);
        backoff.succeeded();
        assert_eq!(backoff.delay(0.0).as_millis(), 250);
        backoff.failures = u32::MAX;
        assert_eq!(backoff.delay(0.0).as_millis(), 5_000);
    }
}
