//! The duty cycle: slots rest between shards to stay within the share of time that the volunteer allows.

use shared::time::Millis;

/// The longest rest. A shard that seems to have earned more has mostly run while the device slept.
const MAX_REST_MS: u64 = 3_600_000;

#[derive(Debug)]
pub(super) struct DutyCycle {
    /// Share of its time that a slot may work, in percent.
    duty: u8,
    /// The end time of each resting slot's rest.
    until: Vec<Millis>,
    /// The remainder of rest below one millisecond, multiplied by `duty`.
    owed: u64,
}

impl Default for DutyCycle {
    fn default() -> Self {
        Self {
            duty: 100,
            until: Vec::new(),
            owed: 0,
        }
    }
}

impl DutyCycle {
    /// Sets the share in percent. A change ends all current rests.
    pub(super) fn set_duty(&mut self, duty: u8) {
        if self.duty != duty {
            self.duty = duty;
            self.until.clear();
        }
    }

    /// Whether slots rest after they have worked.
    pub(super) const fn are_due(&self) -> bool {
        self.duty < 100
    }

    /// Returns the number of resting slots.
    pub(super) const fn count(&self) -> usize {
        self.until.len()
    }

    /// Starts the rest of a slot that has been busy since `busy_since`. Fractions of a millisecond accumulate.
    pub(super) fn earn(&mut self, now: Millis, busy_since: Millis) {
        let duty = u64::from(self.duty);
        let owed = now.since(busy_since).saturating_mul(100 - duty);
        let owed = owed.saturating_add(self.owed);
        let rest_ms = owed / duty;
        self.owed = owed % duty;
        if rest_ms > 0 {
            self.until.push(now.plus(rest_ms.min(MAX_REST_MS)));
        }
    }

    pub(super) fn end(&mut self, now: Millis) {
        self.until.retain(|until| *until > now);
    }

    pub(super) fn ends(&self) -> impl Iterator<Item = Millis> + '_ {
        self.until.iter().copied()
    }
}
