//! Moving average of a rate per second.

use shared::time::Millis;

/// Time constant of the moving average, in milliseconds.
const RATE_MEMORY_MS: f64 = 60_000.0;
/// Minimum averaging window, in milliseconds, so that an early burst gives a finite rate.
const MIN_RATE_MS: f64 = 1_000.0;

/// A rate over about the last minute: an exponential average of what was added, corrected for the
/// time before there was anything to add.
#[derive(Debug)]
pub(super) struct Rate {
    amount: f64,
    updated: Millis,
    since: Millis,
}

impl Rate {
    pub(super) const fn starting(now: Millis) -> Self {
        Self {
            amount: 0.0,
            updated: now,
            since: now,
        }
    }

    pub(super) fn add(&mut self, amount: u64, now: Millis) {
        self.amount = self.left(now) + amount as f64;
        self.updated = now;
    }

    pub(super) fn per_sec(&self, now: Millis) -> f64 {
        let age_ms = now.since(self.since) as f64;
        let weight_ms = RATE_MEMORY_MS * (1.0 - (-age_ms / RATE_MEMORY_MS).exp());
        1000.0 * self.left(now) / weight_ms.max(MIN_RATE_MS)
    }

    fn left(&self, now: Millis) -> f64 {
        let age_ms = now.since(self.updated) as f64;
        self.amount * (-age_ms / RATE_MEMORY_MS).exp()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rate_is_accurate_early_and_decays() {
        let mut rate = Rate::starting(Millis(0));
        for second in 1..=10 {
            rate.add(100, Millis(second * 1000));
        }
        let early = rate.per_sec(Millis(10_000));
        assert!((95.0..115.0).contains(&early), "{early}");
        assert!(rate.per_sec(Millis(600_000)) < 0.01);
        let mut burst = Rate::starting(Millis(0));
        burst.add(100, Millis(0));
        assert_eq!(burst.per_sec(Millis(0)), 100.0, "not infinite");
    }
}
