//! Addresses at which the server is reachable, from this machine and from the local network.
//!
//! `interfaces` lists this machine's addresses, and `proxy` reads the address that a proxy reports.

mod interfaces;

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use axum::http::HeaderMap;

use crate::net::proxy::{Authority, Caller, is_forwarded};
pub(crate) use interfaces::is_own;

/// Returns the address at which a browser on this machine reaches a listener.
pub(crate) fn local(listener: SocketAddr) -> SocketAddr {
    if listener.ip().is_unspecified() {
        return SocketAddr::new(Ipv4Addr::LOCALHOST.into(), listener.port());
    }
    listener
}

/// Returns the addresses at which other devices on the network probably reach a listener, the likeliest first.
pub(crate) fn in_network(listener: SocketAddr) -> Vec<SocketAddr> {
    let addresses = if listener.ip().is_unspecified() {
        interfaces::reachable()
    } else {
        vec![listener.ip()]
    };
    let addresses = addresses.into_iter().filter(|it| !it.is_loopback());
    addresses
        .map(|ip| SocketAddr::new(ip, listener.port()))
        .collect()
}

/// Returns the listener's network addresses if a local caller uses a name that other devices cannot use. Empty if the
/// caller's name works for them, or nothing better is known.
pub(crate) fn beyond_this_computer(
    listener: SocketAddr,
    known_as: &Authority,
    caller: Caller,
) -> Vec<SocketAddr> {
    let address = host_of(known_as).parse();
    let is_for_others = !is_this_computer(known_as) && !address.is_ok_and(interfaces::is_virtual);
    if is_for_others || caller.is_proxied || !is_own(caller.address) {
        return Vec::new();
    }
    in_network(listener)
}

/// Whether a request comes directly from this machine. A forwarded one does not, whether or not the proxy is trusted.
/// Neither does one for another host name, which may come from a silent proxy or from DNS rebinding.
pub(crate) fn is_local_request(headers: &HeaderMap, caller: Caller) -> bool {
    caller.address.is_loopback()
        && !caller.is_proxied
        && !is_forwarded(headers)
        && is_this_computer(&Authority::of(headers, caller))
}

/// Whether a host name is a loopback name. Browsers treat such an origin as secure.
pub(crate) fn is_this_computer(authority: &Authority) -> bool {
    let host = host_of(authority);
    host.parse().map_or_else(
        |_| host == "localhost" || host.ends_with(".localhost"),
        |address: IpAddr| address.is_loopback(),
    )
}

/// Returns the host without its port or IPv6 brackets.
pub(crate) fn host_of(authority: &Authority) -> &str {
    let text = authority.as_str();
    let host = match text.rsplit_once(':') {
        Some((host, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => host,
        Some(_) | None => text,
    };
    host.trim_start_matches('[').trim_end_matches(']')
}

/// Returns a base URL with another scheme, and the same port.
pub(crate) fn with_scheme(scheme: &str, base: &str) -> String {
    let Ok(host) = base.parse::<sdk::Host>() else {
        return base.to_owned();
    };
    let port = format!(":{}", host.port());
    let name = host.authority().trim_suffix(&port);
    format!("{scheme}://{name}{port}{}", host.base_path())
}

#[cfg(test)]
mod tests {
    use axum::http::header::HOST;

    use super::*;
    use crate::net::proxy::ProxyTrust;

    fn address(text: &str) -> SocketAddr {
        text.parse().unwrap()
    }

    /// Builds the authority and caller of a request for `host` from `peer`.
    fn asked(host: &str, peer: &str, trust: &ProxyTrust) -> (Authority, Caller) {
        let headers = HeaderMap::from_iter([(HOST, host.parse().unwrap())]);
        let caller = Caller::of(peer.parse().unwrap(), &headers, trust);
        (Authority::of(&headers, caller), caller)
    }

    fn beyond(listener: &str, host: &str, peer: &str) -> Vec<SocketAddr> {
        let (known_as, caller) = asked(host, peer, &ProxyTrust::Nobody);
        beyond_this_computer(address(listener), &known_as, caller)
    }

    #[test]
    fn loopback_host_names_are_recognised() {
        for (host, is_here) in [
            ("localhost", true),
            ("LocalHost:8080", true),
            ("grid.localhost:80", true),
            ("127.0.0.1:8080", true),
            ("127.9.9.9", true),
            ("[::1]:8080", true),
            ("[::1]", true),
            ("", false),
            ("192.168.1.5:8080", false),
            ("[fd00::1]:8080", false),
            ("localhost.example", false),
            ("127.0.0.1.example:80", false),
        ] {
            let (authority, _) = asked(host, "127.0.0.1", &ProxyTrust::Nobody);
            assert_eq!(is_this_computer(&authority), is_here, "{host}");
        }
    }

    #[test]
    fn local_caller_gets_network_addresses() {
        let network = in_network(address("0.0.0.0:80"));
        for host in ["127.0.0.1:80", "localhost"] {
            assert_eq!(beyond("0.0.0.0:80", host, "127.0.0.1"), network);
            assert_eq!(beyond("[::]:80", host, "::1"), network);
        }
        let chosen = address("10.1.2.3:80");
        assert_eq!(beyond("10.1.2.3:80", "localhost", "127.0.0.1"), [chosen]);
    }

    #[test]
    fn reachable_host_name_needs_no_network_addresses() {
        assert_eq!(beyond("10.1.2.3:80", "10.1.2.3:80", "127.0.0.1"), []);
        assert_eq!(beyond("10.1.2.3:80", "grid.example", "127.0.0.1"), []);
    }

    #[test]
    fn loopback_listener_or_forwarded_caller_gets_no_addresses() {
        assert_eq!(beyond("127.0.0.1:80", "localhost", "127.0.0.1"), []);
        // A container's host forwards requests from its own loopback address.
        assert_eq!(beyond("10.1.2.3:80", "localhost:80", "10.1.2.1"), []);
        let (known_as, caller) = asked("localhost", "127.0.0.1", &ProxyTrust::OneHop);
        let listener = address("10.1.2.3:80");
        assert_eq!(beyond_this_computer(listener, &known_as, caller), []);
    }

    #[test]
    fn only_wildcard_listener_addresses_are_replaced() {
        let chosen: SocketAddr = "10.1.2.3:80".parse().unwrap();
        assert_eq!((local(chosen), in_network(chosen)), (chosen, vec![chosen]));
        for any in ["0.0.0.0:80", "[::]:80"] {
            let any: SocketAddr = any.parse().unwrap();
            assert_eq!(local(any), "127.0.0.1:80".parse().unwrap());
            let reachable = in_network(any);
            assert!(reachable.iter().all(|it| !it.ip().is_unspecified()));
            assert!(reachable.iter().all(|it| it.port() == 80));
        }
    }
}
