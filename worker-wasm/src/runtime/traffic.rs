//! The counter of bytes transferred since local midnight.

use std::cell::Cell;
use std::net::IpAddr;

/// The daily limit if the volunteer has set none, and the same with Save-Data, in MB.
const DEFAULT_LIMIT_MB: u32 = 200;
const SAVE_DATA_LIMIT_MB: u32 = 50;

const MB: u64 = 1_000_000;

/// The remaining allowance is reported in steps of this size, so that the status rarely changes.
const REPORTED_STEP_BYTES: u64 = 5 * MB;

/// The daily data limit in MB; `None` for none. `own_mb` is the volunteer's, or 0.
pub(crate) const fn daily_limit_mb(
    own_mb: u32,
    saves_data: bool,
    is_unmetered: bool,
) -> Option<u32> {
    match (own_mb, saves_data, is_unmetered) {
        (1.., _, _) => Some(own_mb),
        (0, true, _) => Some(SAVE_DATA_LIMIT_MB),
        (0, false, true) => None,
        (0, false, false) => Some(DEFAULT_LIMIT_MB),
    }
}

/// Whether the host of a URL is this machine or a private IP address, so that traffic to it is not metered.
pub(crate) fn is_local_host(host: &str) -> bool {
    match host.trim_matches(['[', ']']).parse() {
        Ok(IpAddr::V4(ip)) => ip.is_loopback() || ip.is_private() || ip.is_link_local(),
        Ok(IpAddr::V6(ip)) => {
            ip.is_loopback() || ip.is_unique_local() || ip.is_unicast_link_local()
        }
        Err(_) => host == "localhost" || host.ends_with(".localhost"),
    }
}

/// The bytes that transfers may still use. Concurrent downloads share it.
#[derive(Debug, Default)]
pub(super) struct Allowance {
    /// `None` without a limit.
    pub(super) left: Cell<Option<u64>>,
    reserved: Cell<u64>,
}

impl Allowance {
    pub(super) fn covers(&self, bytes: u64) -> bool {
        let needed = self.reserved.get().saturating_add(bytes.max(1));
        self.left.get().is_none_or(|left| needed <= left)
    }

    /// Reserves bytes for a download. Returns `false` if too few are left.
    pub(super) fn reserve(&self, bytes: u64) -> bool {
        let is_covered = self.covers(bytes);
        if is_covered {
            self.reserved.update(|it| it.saturating_add(bytes));
        }
        is_covered
    }

    pub(super) fn release(&self, bytes: u64) {
        self.reserved.update(|it| it.saturating_sub(bytes));
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Traffic {
    /// Days since 1970, in local time.
    pub(super) day: u32,
    pub(super) bytes: u64,
}

impl Traffic {
    pub(super) const fn add_bytes(&mut self, bytes: usize) {
        self.bytes = self.bytes.saturating_add(bytes as u64);
    }

    pub(super) const fn exactly_left_of(&self, limit_mb: u32) -> u64 {
        (limit_mb as u64 * MB).saturating_sub(self.bytes)
    }

    /// The bytes left of a limit, rounded up; 0 only once it is reached.
    pub(super) const fn left_of(&self, limit_mb: u32) -> u64 {
        let limit = limit_mb as u64 * MB;
        let left = self
            .exactly_left_of(limit_mb)
            .next_multiple_of(REPORTED_STEP_BYTES);
        if left < limit { left } else { limit }
    }

    /// Resets the counter if the day has changed.
    pub(super) const fn turn_to(&mut self, day: u32) {
        if self.day != day {
            *self = Self { day, bytes: 0 };
        }
    }

    /// Adopts the total of all tabs of this device, unless it is for another day.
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
    fn traffic_resets_on_a_new_day() {
        let mut traffic = Traffic { day: 7, bytes: 0 };
        traffic.add_bytes(5);
        traffic.turn_to(7);
        assert_eq!(traffic.bytes, 5);
        traffic.turn_to(8);
        assert_eq!(traffic, Traffic { day: 8, bytes: 0 });
    }

    #[test]
    fn only_the_default_limit_is_lifted_on_an_unmetered_connection() {
        assert_eq!(daily_limit_mb(0, false, false), Some(200));
        assert_eq!(daily_limit_mb(0, false, true), None);
        assert_eq!(daily_limit_mb(0, true, true), Some(50));
        assert_eq!(daily_limit_mb(7, true, true), Some(7));
    }

    #[test]
    fn reported_allowance_is_zero_only_at_the_limit() {
        let left = |bytes| Traffic { day: 7, bytes }.left_of(12);
        assert_eq!(
            [0, 11_999_999, 12_000_000].map(left),
            [12_000_000, 5_000_000, 0]
        );
    }

    #[test]
    fn concurrent_downloads_share_the_allowance() {
        let allowance = Allowance::default();
        allowance.left.set(Some(25));
        assert_eq!(
            [10, 10, 10].map(|it| allowance.reserve(it)),
            [true, true, false]
        );
        allowance.release(10);
        assert!(allowance.reserve(15));
        assert!(!allowance.covers(0));
    }

    #[test]
    fn only_loopback_and_private_addresses_are_local() {
        for host in [
            "localhost",
            "127.0.0.1",
            "10.1.2.3",
            "172.31.0.1",
            "192.168.1.5",
            "[::1]",
            "[fd00::1]",
        ] {
            assert!(is_local_host(host), "{host}");
        }
        for host in [
            "example.org",
            "10.example.org",
            "172.32.0.1",
            "203.0.113.7",
            "[2001:db8::1]",
        ] {
            assert!(!is_local_host(host), "{host}");
        }
    }

    #[test]
    fn traffic_of_other_tabs_counts_only_for_the_same_day() {
        let mut traffic = Traffic { day: 7, bytes: 5 };
        traffic.correct(Traffic { day: 6, bytes: 900 });
        assert_eq!(traffic.bytes, 5);
        traffic.correct(Traffic { day: 7, bytes: 900 });
        assert_eq!(traffic.bytes, 900);
    }
}
