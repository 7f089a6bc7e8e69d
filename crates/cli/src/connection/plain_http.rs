//! The rule that a key leaves this machine only over HTTPS, unless the user allows otherwise.
//!
//! The Python and JavaScript clients and the dashboard have the same rule.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, ToSocketAddrs, UdpSocket};

use sdk::{Host, Proxy};

/// The environment variable that has the effect of `--allow-plain-http`.
pub(super) const ALLOW: &str = "CLUSTER_ALLOW_PLAIN_HTTP";

/// Whether a key for `host` may cross a network unencrypted. Looks up the name of a plain HTTP address.
pub(super) fn exposes_key(host: &Host) -> bool {
    if !host.is_plain() || host.is_here() {
        return false;
    }
    let found = (host.name(), host.port()).to_socket_addrs();
    let addresses = Vec::from_iter(found.into_iter().flatten());
    let is_here = |address: IpAddr| address.is_loopback() || is_own(address);
    let stays_here = !addresses.is_empty() && addresses.iter().all(|it| is_here(it.ip()));
    !stays_here || Proxy::of_environment(host).is_some()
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_this_machine_and_https_keep_a_key_safe() {
        for (address, is_exposed) in [
            ("http://localhost:8080", false),
            ("http://127.8.0.1", false),
            ("http://[::1]", false),
            ("https://192.168.1.5", false),
            ("http://192.168.255.254", true),
            ("http://100.127.255.254", true),
            ("http://[fd00::fffe]", true),
            ("http://203.0.113.5", true),
        ] {
            assert_eq!(
                exposes_key(&address.parse().unwrap()),
                is_exposed,
                "{address}"
            );
        }
    }
}
