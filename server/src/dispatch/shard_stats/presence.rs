//! Slot time that a device had available for a job.

use shared::time::Millis;

/// A gap between two shards above this many milliseconds does not count as slot time: the job was paused, or the device
/// was away.
const AWAY_MS: u64 = 30_000;

/// The slot time of one device.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Presence {
    /// The end of the slot time counted so far.
    until: Option<Millis>,
}

/// A batch of results from one device.
#[derive(Debug, Clone, Copy)]
pub(super) struct ReportedResults {
    /// The device's slot count.
    pub(super) slots: u64,
    /// Total run time of the batch, in milliseconds.
    pub(super) run_ms: u64,
    pub(super) longest_ms: u64,
}

impl Presence {
    /// Returns the slot time since the previous results, in milliseconds.
    pub(super) fn add(&mut self, now: Millis, brought: ReportedResults) -> u64 {
        let slots = brought.slots.max(1);
        let took = brought.longest_ms.max(brought.run_ms.div_ceil(slots));
        let begun = Millis(now.0.saturating_sub(took));
        let from = match self.until {
            Some(until) if begun.0 < until.0 + AWAY_MS => until,
            Some(_) | None => begun,
        };
        self.until = Some(now);
        now.since(from) * slots
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slot_time_excludes_long_gaps() {
        let mut presence = Presence::default();
        let mut add = |at, run_ms, longest_ms| {
            let slots = 2;
            presence.add(
                Millis(at),
                ReportedResults {
                    slots,
                    run_ms,
                    longest_ms,
                },
            )
        };
        assert_eq!(add(10_000, 1_000, 1_000), 2_000, "one slot was idle");
        assert_eq!(add(12_000, 3_000, 1_500), 4_000);
        assert_eq!(add(12_000, 10, 10), 0, "in the same moment");
        assert_eq!(add(100_000, 400, 200), 400, "a long gap is not counted");
        assert_eq!(add(150_000, 90_000, 45_000), 100_000, "a long shard");
    }
}
