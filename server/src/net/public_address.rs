//! The server's public address (`PUBLIC_URL`), and the *visitors* who come through its proxy or tunnel.
//!
//! A tunnel connects from loopback, which is exempt from the limits per address. Its visitors choose most of their
//! headers, but cannot remove those that the tunnel adds. So any sign of forwarding makes a request a visitor's, and no
//! header makes a visitor this machine.

use std::sync::{Arc, PoisonError, RwLock};

use axum::http::{HeaderMap, HeaderValue};
use sdk::PublicUrl;

use crate::net::proxy::{Authority, Caller, ProxyTrust, UNKNOWN, forwarding_headers};
use crate::net::reach;

/// The current public address, if any. Clones share it, because a tunnel's address changes while the server runs.
#[derive(Debug, Clone, Default)]
pub(crate) struct PublicAddress(Arc<RwLock<Option<PublicUrl>>>);

impl PublicAddress {
    pub(crate) fn new(url: Option<PublicUrl>) -> Self {
        Self(Arc::new(RwLock::new(url)))
    }

    pub(crate) fn set(&self, url: PublicUrl) {
        *self.0.write().unwrap_or_else(PoisonError::into_inner) = Some(url);
    }

    /// Returns the scheme, host and port.
    pub(crate) fn origin(&self) -> Option<String> {
        let url = self.0.read().unwrap_or_else(PoisonError::into_inner);
        url.as_ref().map(|url| url.host().origin())
    }

    /// Marks a visitor as such, and gives it an address that is not loopback. If its proxy has replaced the host or
    /// omitted the scheme, this adds the headers that report them.
    pub(crate) fn identify(
        &self,
        mut caller: Caller,
        headers: &mut HeaderMap,
        trust: &ProxyTrust,
    ) -> Caller {
        let origin = self.origin();
        if origin.is_none() && *trust != ProxyTrust::Local {
            return caller;
        }
        let authority = Authority::of(headers, caller);
        let names_this_machine = reach::is_this_computer(&authority);
        caller.is_visitor = match caller.peer.is_loopback() {
            true => !names_this_machine || has_sign_of_forwarding(headers),
            false => caller.is_proxied,
        };
        if !caller.is_visitor {
            return caller;
        }
        if caller.address.is_loopback() {
            caller.address = UNKNOWN;
        }
        if let Some((scheme, host)) = origin.as_deref().and_then(|it| it.split_once("://"))
            && (names_this_machine || authority.is(scheme, host))
            && let (Ok(scheme), Ok(host)) = (scheme.parse(), host.parse::<HeaderValue>())
        {
            headers.insert("x-forwarded-host", host);
            headers.entry("x-forwarded-proto").or_insert(scheme);
        }
        caller
    }
}

fn has_sign_of_forwarding(headers: &HeaderMap) -> bool {
    !forwarding_headers(headers).is_empty() || headers.contains_key("cf-connecting-ip")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::net::proxy;

    /// Returns the caller of a request with these `name: value` lines, and the origin that it has asked for.
    fn identified(trust: &str, peer: &str, lines: &str) -> (Caller, String) {
        let mut headers = HeaderMap::new();
        for (name, value) in lines.lines().filter_map(|it| it.split_once(": ")) {
            let name: axum::http::HeaderName = name.parse().unwrap();
            headers.append(name, value.parse().unwrap());
        }
        let trust = ProxyTrust::parse(trust).unwrap();
        let caller = Caller::of(peer.parse().unwrap(), &headers, &trust);
        let public = PublicAddress::new("https://grid.example".parse().ok());
        let caller = public.identify(caller, &mut headers, &trust);
        let scheme = proxy::scheme(&headers, caller);
        let host = Authority::of(&headers, caller);
        (caller, format!("{scheme}://{}", host.as_str()))
    }

    #[test]
    fn no_header_makes_a_visitor_this_machine() {
        for trust in ["local", "0", "1", "127.0.0.0/8"] {
            for lines in [
                "host: grid.example",
                "host: grid.example\nx-forwarded-host: localhost",
                "host: localhost\nx-forwarded-for: 127.0.0.1",
                "host: localhost\nx-forwarded-for: ::1, ::ffff:127.0.0.2",
                "host: localhost\nx-forwarded-for: ",
                "host: localhost\nx-forwarded-proto: https",
                "host: localhost\ncf-connecting-ip: 192.0.2.1",
                "",
            ] {
                let (caller, _) = identified(trust, "127.0.0.1", lines);
                let is_remote = caller.is_visitor && !caller.address.is_loopback();
                assert!(is_remote, "{trust}: {lines}");
            }
            let (own, _) = identified(trust, "127.0.0.1", "host: 127.0.0.1:8080");
            assert!(!own.is_visitor && own.address.is_loopback(), "{trust}");
        }
    }

    #[test]
    fn local_trust_takes_one_hop_and_only_from_loopback() {
        let lines = "host: grid.example\nx-forwarded-for: 203.0.113.1, 192.0.2.1";
        let address = |peer, lines| identified("local", peer, lines).0.address.to_string();
        assert_eq!(address("::1", lines), "192.0.2.1");
        assert_eq!(address("192.168.1.7", lines), "192.168.1.7");
        let from_here = "host: grid.example\nx-forwarded-for: 203.0.113.1, 127.0.0.1";
        assert_eq!(address("127.0.0.1", from_here), "0.0.0.0");
    }

    #[test]
    fn host_and_scheme_that_a_proxy_has_lost_are_restored() {
        for (host, origin) in [
            ("127.0.0.1:8080", "https://grid.example"),
            ("grid.example", "https://grid.example"),
            ("other.example", "http://other.example"),
        ] {
            let lines = format!("host: {host}\nx-forwarded-for: 192.0.2.1");
            assert_eq!(identified("local", "127.0.0.1", &lines).1, origin);
        }
    }
}
