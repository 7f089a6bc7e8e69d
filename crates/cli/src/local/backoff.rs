//! Exponential backoff between the restarts of a program.

use std::time::Duration;

const FIRST_DELAY: Duration = Duration::from_secs(1);
const MAX_DELAY: Duration = Duration::from_secs(60);
/// A program that has run this long resets the backoff.
const STABLE_AFTER: Duration = Duration::from_secs(120);

#[derive(Debug, Default)]
pub(super) struct Backoff(Option<Duration>);

impl Backoff {
    pub(super) fn next_delay(&mut self) -> Duration {
        let delay = self.0.map_or(FIRST_DELAY, |last| MAX_DELAY.min(2 * last));
        *self.0.insert(delay)
    }

    pub(super) fn record_uptime(&mut self, uptime: Duration) {
        self.0.take_if(|_| uptime >= STABLE_AFTER);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delays_double_up_to_a_minute_until_a_program_stays_up() {
        let mut backoff = Backoff::default();
        let delays = [0, 0, 0, 119, 0, 0, 0, 0, 120, 0].map(|uptime| {
            backoff.record_uptime(Duration::from_secs(uptime));
            backoff.next_delay().as_secs()
        });
        assert_eq!(delays, [1, 2, 4, 8, 16, 32, 60, 60, 1, 2]);
    }
}
