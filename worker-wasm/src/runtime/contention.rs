//! Detection of CPU contention, and the slots given up for it. The signal is the ping latency of the otherwise idle
//! sandbox frame.

/// A ping that takes at least this long is late.
const LATE_MS: u64 = 250;
/// A ping that takes at least this long is ignored: the device was asleep.
const ASLEEP_MS: u64 = 15_000;
/// The number of consecutive late pings that halves the slots.
const LATE_ROW: u8 = 3;
/// The number of consecutive timely pings that restores one slot.
const FINE_ROW: u8 = 6;

#[derive(Debug, Default)]
pub(super) struct Contention {
    spared: u16,
    late: u8,
    fine: u8,
}

impl Contention {
    /// Records a ping's latency. `allowed` is the number of slots without throttling.
    pub(super) fn observe(&mut self, took_ms: u64, allowed: u16) {
        if took_ms >= ASLEEP_MS {
            return;
        }
        if took_ms >= LATE_MS {
            self.fine = 0;
            self.late += 1;
        } else {
            self.late = 0;
            self.fine += 1;
        }
        if self.late >= LATE_ROW {
            self.late = 0;
            self.spared += self.left_of(allowed) / 2;
        } else if self.fine >= FINE_ROW {
            self.fine = 0;
            self.spared = self.spared.saturating_sub(1);
        }
    }

    /// Returns how many of the `allowed` slots to use, at least one.
    pub(super) fn left_of(&self, allowed: u16) -> u16 {
        allowed.saturating_sub(self.spared).max(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(latencies: &[u64]) -> Contention {
        let mut contention = Contention::default();
        for took_ms in latencies {
            contention.observe(*took_ms, 3);
        }
        contention
    }

    #[test]
    fn consecutive_late_pings_halve_slots_down_to_one() {
        assert_eq!(after(&[300, 300]).left_of(3), 3);
        assert_eq!(after(&[300, 300, 5, 300, 300]).left_of(3), 3);
        assert_eq!(after(&[300; 3]).left_of(3), 2);
        assert_eq!(after(&[300; 6]).left_of(3), 1);
        assert_eq!(after(&[300; 60]).left_of(3), 1);
        let mut contention = Contention::default();
        for left in [6, 3, 2, 1, 1] {
            (0..LATE_ROW).for_each(|_| contention.observe(300, 12));
            assert_eq!(contention.left_of(12), left);
        }
    }

    #[test]
    fn timely_pings_restore_slots_one_by_one() {
        let mut contention = after(&[300; 60]);
        for left in [2, 3, 3] {
            for _ in 0..6 {
                contention.observe(5, 3);
            }
            assert_eq!(contention.left_of(3), left);
        }
    }

    #[test]
    fn device_sleep_does_not_count_as_contention() {
        assert_eq!(after(&[3_600_000; 9]).left_of(3), 3);
    }

    #[test]
    fn throttling_always_leaves_one_slot() {
        assert_eq!(after(&[300; 6]).left_of(1), 1);
    }
}
