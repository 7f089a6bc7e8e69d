//! The rule that a key crosses the public internet only over HTTPS, unless the user allows otherwise.
//!
//! The Python and JavaScript clients and the dashboard have the same rule.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, ToSocketAddrs, UdpSocket};

use sdk::Host;
use setup::network::is_public;

/// The environment variable that has the effect of `--allow-plain-http`.
pub(super) const ALLOW: &str = "CLUSTER_ALLOW_PLAIN_HTTP";
/// Domains that public DNS does not have.
const PRIVATE_DOMAINS: [&str; 6] = [
    ".localhost",
    ".local",
    ".internal",
    ".lan",
    ".home.arpa",
    ".test",
];

/// Whether a key for `host` may cross the public internet unencrypted. Looks up the name of a plain HTTP address.
pub(super) fn exposes_key(host: &Host) -> bool {
    if !host.is_plain() || host.is_here() {
        return false;
    }
    let found = (host.name(), host.port()).to_socket_addrs();
    let addresses = Vec::from_iter(found.into_iter().flatten().map(|it| it.ip()));
    may_be_public(host.name(), &addresses)
        && (addresses.is_empty() || !addresses.into_iter().all(is_own))
}

/// Whether an address is this machine's: the system then picks it as the source too. No packet is sent.
fn is_own(address: IpAddr) -> bool {
    let any: IpAddr = match address {
        IpAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        IpAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    let source = UdpSocket::bind((any, 0)).and_then(|socket| {
        socket.connect((address, 1))?;
        socket.local_addr()
    });
    source.is_ok_and(|source| source.ip() == address)
}

/// Judges a host by its `addresses`. If it has none here, a proxy or a later lookup may find one, so its name decides.
fn may_be_public(name: &str, addresses: &[IpAddr]) -> bool {
    if !addresses.is_empty() {
        return addresses.iter().copied().any(is_public);
    }
    let name = name.trim_end_matches('.').to_ascii_lowercase();
    name.contains('.') && !PRIVATE_DOMAINS.iter().any(|domain| name.ends_with(domain))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn judged(name: &str, addresses: &str) -> bool {
        let addresses = addresses.split_whitespace().map(|it| it.parse().unwrap());
        may_be_public(name, &Vec::from_iter(addresses))
    }

    #[test]
    fn addresses_decide_whatever_the_name() {
        let private = "127.0.0.1 0.0.0.0 10.1.2.3 172.31.0.1 192.168.1.5 169.254.0.1 100.64.0.1 ::1 fd00::1 fe80::1 ::ffff:10.0.0.1";
        assert!(!judged("lab.example.org", private));
        for public in [
            "203.0.113.5",
            "172.32.0.1",
            "100.128.0.1",
            "2001:db8::1",
            "::ffff:203.0.113.5",
        ] {
            assert!(
                judged("pi.local", &format!("10.0.0.1 {public}")),
                "{public}"
            );
        }
    }

    #[test]
    fn loopback_is_an_own_address() {
        assert!(is_own(Ipv4Addr::LOCALHOST.into()));
    }

    #[test]
    fn name_decides_without_addresses() {
        for private in [
            "server",
            "Pi.LOCAL",
            "pi.local.",
            "grid.internal",
            "nas.home.arpa",
        ] {
            assert!(!judged(private, ""), "{private}");
        }
        for public in ["grid.example.org", "local.example.org", "grid.notlocal"] {
            assert!(judged(public, ""), "{public}");
        }
    }
}
