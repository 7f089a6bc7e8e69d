//! The duty cycle: slots rest between shards to stay within the share of time that the volunteer allows.

use shared::time::Millis;

/// A slot rests this long at most, in milliseconds: what seems to have run longer has mostly slept.
const MAX_REST_MS: u64 = 3_600_000;

#[derive(Debug)]
pub(super) struct DutyCycle {
    /// Share of its time that a slot may work, in percent.
    duty: u8,
    /// Until when slots rest from what they did.
    until: Vec<Millis>,
    /// What whole milliseconds of rest have left over, times the duty.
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
    /// What rests by another share goes on at once.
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

    /// Slots that rest.
    pub(super) const fn count(&self) -> usize {
        self.until.len()
    }

    /// A slot that was busy rests, as the duty wants it. Many short shards earn a rest together.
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
