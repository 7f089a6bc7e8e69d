//! The counter of bytes transferred since local midnight.

/// Bytes that a day may carry before files are left to other devices, where the volunteer has set no cap.
const ENOUGH_BYTES: u64 = 200_000_000;
/// As [`ENOUGH_BYTES`], on a line that is paid by what it carries.
const ENOUGH_METERED_BYTES: u64 = 50_000_000;

/// See the module.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Traffic {
    /// Number of the day, counted from 1970.
    pub(super) day: u32,
    pub(super) bytes: u64,
}

impl Traffic {
    /// Adds what was carried.
    pub(super) const fn add_bytes(&mut self, bytes: usize) {
        self.bytes = self.bytes.saturating_add(bytes as u64);
    }

    /// Whether files may still be fetched where the volunteer has set no cap.
    pub(super) const fn takes_files(&self, is_metered: bool) -> bool {
        self.bytes
            < if is_metered {
                ENOUGH_METERED_BYTES
            } else {
                ENOUGH_BYTES
            }
    }

    /// It is `day`: what was carried on another does not count.
    pub(super) const fn turn_to(&mut self, day: u32) {
        if self.day != day {
            *self = Self { day, bytes: 0 };
        }
    }

    /// What all tabs of this device have carried together; of another day it tells nothing.
    pub(super) const fn correct(&mut self, known: Self) {
        if self.day == known.day {
            self.bytes = known.bytes;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_day_begins_with_nothing() {
        let mut traffic = Traffic { day: 7, bytes: 0 };
        traffic.add_bytes(5);
        traffic.turn_to(7);
        assert_eq!(traffic.bytes, 5);
        traffic.turn_to(8);
        assert_eq!(traffic, Traffic { day: 8, bytes: 0 });
    }

    #[test]
    fn files_are_left_to_others_after_a_while_and_sooner_on_a_metered_line() {
        let at = |bytes| Traffic { day: 7, bytes };
        assert!(at(50_000_000).takes_files(false) && !at(50_000_000).takes_files(true));
        assert!(!at(200_000_000).takes_files(false) && at(49_999_999).takes_files(true));
    }

    #[test]
    fn what_other_tabs_carried_counts_on_the_same_day() {
        let mut traffic = Traffic { day: 7, bytes: 5 };
        traffic.correct(Traffic { day: 6, bytes: 900 });
        assert_eq!(traffic.bytes, 5);
        traffic.correct(Traffic { day: 7, bytes: 900 });
        assert_eq!(traffic.bytes, 900);
    }
}
