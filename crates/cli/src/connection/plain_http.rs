//! The rule that a key leaves this machine only over HTTPS, unless the user allows otherwise.
//!
//! The Python and JavaScript clients and the dashboard have the same rule.

use std::net::{IpAddr, ToSocketAddrs};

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
    let own = if_addrs::get_if_addrs().unwrap_or_default();
    let is_here =
        |address: IpAddr| address.is_loopback() || own.iter().any(|it| it.ip() == address);
    let stays_here = !addresses.is_empty() && addresses.iter().all(|it| is_here(it.ip()));
    !stays_here || Proxy::of_environment(host).is_some()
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
