//! The slowest transfer that counts as making progress. Any faster one may take as long as it needs, and a peer that
//! drips bytes runs out of time.

use std::time::Duration;

use tokio::time::Instant;

/// 250 bytes a second, so that many transfers can share one mobile link.
const TIME_PER_BYTE: Duration = Duration::from_millis(4);

/// Returns how long the slowest accepted transfer takes for `bytes`.
pub(crate) fn time_for(bytes: u64) -> Duration {
    TIME_PER_BYTE * u32::try_from(bytes).unwrap_or(u32::MAX)
}

/// A deadline that each transferred byte moves, up to a limit ahead of the present.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Deadline {
    pub(crate) at: Instant,
    max_pause: Duration,
}

impl Deadline {
    pub(crate) fn new(max_pause: Duration) -> Self {
        let at = Instant::now() + max_pause;
        Self { at, max_pause }
    }

    pub(crate) fn advance(&mut self, bytes: u64) {
        self.at = (self.at + time_for(bytes)).min(Instant::now() + self.max_pause);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns for how many seconds, up to an hour, a transfer at this rate stays within its deadline.
    async fn survived_seconds(first_bytes: u64, bytes_per_second: u64) -> usize {
        let mut deadline = Deadline::new(Duration::from_secs(60));
        deadline.advance(first_bytes);
        for second in 0..3600 {
            if deadline.at <= Instant::now() {
                return second;
            }
            tokio::time::advance(Duration::from_secs(1)).await;
            deadline.advance(bytes_per_second);
        }
        3600
    }

    #[tokio::test(start_paused = true)]
    async fn slow_transfer_goes_on_and_a_drip_or_a_stall_ends() {
        assert_eq!(survived_seconds(0, 250).await, 3600);
        assert_eq!(survived_seconds(0, 125).await, 120);
        assert_eq!(survived_seconds(1 << 30, 0).await, 60);
    }
}
