//! The daily data limit that applies to a device.

use std::net::IpAddr;

/// The daily limit if the volunteer has set none, and the same with Save-Data, in kB.
const DEFAULT_LIMIT_KB: u32 = 200_000;
const SAVE_DATA_LIMIT_KB: u32 = 50_000;

pub(super) const KB: u64 = 1000;
const MB: u64 = 1000 * KB;

/// The daily data limit in kB; `None` for none. `own_kb` is the volunteer's.
pub(crate) const fn daily_limit_kb(
    own_kb: Option<u32>,
    saves_data: bool,
    is_unmetered: bool,
) -> Option<u32> {
    match (own_kb, saves_data, is_unmetered) {
        (Some(_), _, _) => own_kb,
        (None, true, _) => Some(SAVE_DATA_LIMIT_KB),
        (None, false, true) => None,
        (None, false, false) => Some(DEFAULT_LIMIT_KB),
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

/// The bytes left of a limit, rounded up to whole MB so that the status rarely changes; 0 only once it is reached.
pub(super) const fn reported_left(limit_kb: u32, used: u64) -> u64 {
    (limit_kb as u64 * KB)
        .saturating_sub(used)
        .next_multiple_of(MB)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_default_limit_is_lifted_on_an_unmetered_connection() {
        assert_eq!(daily_limit_kb(None, false, false), Some(200_000));
        assert_eq!(daily_limit_kb(None, false, true), None);
        assert_eq!(daily_limit_kb(None, true, true), Some(50_000));
        assert_eq!(daily_limit_kb(Some(7), true, true), Some(7));
        assert_eq!(daily_limit_kb(Some(0), false, true), Some(0));
    }

    #[test]
    fn reported_allowance_is_zero_only_at_the_limit() {
        let left = [0, 11_999_999, 12_000_000].map(|used| reported_left(12_000, used));
        assert_eq!(left, [12_000_000, 1_000_000, 0]);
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
}
