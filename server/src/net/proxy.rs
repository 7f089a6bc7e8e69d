//! Client address, scheme and host of a request, taking trusted proxies into account.
//!
//! Anyone can send forwarding headers. They are accepted only from a trusted proxy, and of `X-Forwarded-For` only the
//! entries that trusted proxies added. `Forwarded` is never used.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use axum::extract::{FromRequestParts, Request};
use axum::http::request::Parts;
use axum::http::{Extensions, HeaderMap, HeaderValue, Uri, header};
use ipnet::IpNet;

/// Placeholder for a client whose proxy does not report its address.
pub(super) const UNKNOWN: IpAddr = IpAddr::V4(Ipv4Addr::UNSPECIFIED);

/// The trusted proxies (`TRUST_PROXY`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ProxyTrust {
    Nobody,
    /// Trust the TCP peer: there is exactly one proxy, and all requests pass through it.
    OneHop,
    /// Trust a TCP peer on loopback: there is one proxy or tunnel, on this machine. Other clients may connect directly.
    Local,
    /// Trust any chain of proxies in these networks.
    Networks(Vec<IpNet>),
}

impl ProxyTrust {
    /// Reads `0`, `1`, `local`, or addresses and networks separated by commas or spaces.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        match text {
            "0" => Some(Self::Nobody),
            "1" => Some(Self::OneHop),
            "local" => Some(Self::Local),
            list => {
                let entries = list.split([',', ' ']).filter(|entry| !entry.is_empty());
                entries
                    .map(network)
                    .collect::<Option<_>>()
                    .map(Self::Networks)
            }
        }
    }

    /// Whether this address is that of a trusted proxy.
    pub(crate) fn trusts(&self, address: IpAddr) -> bool {
        match self {
            Self::Nobody => false,
            Self::OneHop => true,
            Self::Local => address.is_loopback(),
            Self::Networks(networks) => networks.iter().any(|network| network.contains(&address)),
        }
    }

    /// Finds the client's address by following `X-Forwarded-For` from right to left while the hops are trusted.
    fn client(&self, peer: IpAddr, headers: &HeaderMap) -> IpAddr {
        let most = match self {
            Self::Nobody => 0,
            Self::OneHop | Self::Local => 1,
            Self::Networks(_) => usize::MAX,
        };
        let mut client = peer;
        for hop in forwarded_for(headers).take(most) {
            if !self.trusts(client) {
                break;
            }
            // All unparsable entries count as one client. An earlier entry could be forged, so it is no substitute.
            client = hop.unwrap_or(UNKNOWN);
        }
        client
    }
}

fn network(text: &str) -> Option<IpNet> {
    let network = text.parse().ok();
    network.or_else(|| text.parse::<IpAddr>().ok().map(IpNet::from))
}

/// Lists the hops of all `X-Forwarded-For` lines, last first; `None` for one that is not an address.
fn forwarded_for(headers: &HeaderMap) -> impl Iterator<Item = Option<IpAddr>> {
    let lines = headers.get_all("x-forwarded-for").into_iter().rev();
    lines.flat_map(|line| line.as_bytes().rsplit(|byte| *byte == b',').map(hop))
}

/// Parses one hop, which may have brackets or a port.
fn hop(text: &[u8]) -> Option<IpAddr> {
    let text = std::str::from_utf8(text).ok()?.trim();
    let bare = text.trim_start_matches('[').trim_end_matches(']');
    let address = bare.parse().ok();
    let address = address.or_else(|| {
        text.parse()
            .ok()
            .map(|with_port: SocketAddr| with_port.ip())
    });
    address.map(|address: IpAddr| address.to_canonical())
}

/// The sender of a request, according to trusted sources only.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Caller {
    /// The client's address; never an IPv4-mapped IPv6 address.
    pub address: IpAddr,
    /// The TCP peer: the caller, or the last proxy.
    pub peer: IpAddr,
    /// The request comes from a trusted proxy.
    pub is_proxied: bool,
    /// The request comes through the proxy or tunnel of the public address (`public_address`).
    pub is_visitor: bool,
    /// The connection to this server uses TLS.
    pub is_tls: bool,
}

/// Headers that mark a request as forwarded.
const OF_FORWARDED: [&str; 4] = ["forwarded", "via", "x-forwarded-for", "x-real-ip"];
/// Headers that report the client's host and scheme.
const OF_ADDRESSED: [&str; 2] = ["x-forwarded-host", "x-forwarded-proto"];

/// Whether a request has forwarding headers.
pub(crate) fn is_forwarded(headers: &HeaderMap) -> bool {
    OF_FORWARDED.iter().any(|name| headers.contains_key(*name))
}

/// Returns the forwarding headers of a request, trusted or not, with each header's lines in order.
pub(crate) fn forwarding_headers(headers: &HeaderMap) -> BTreeMap<String, String> {
    let names = OF_FORWARDED.into_iter().chain(OF_ADDRESSED);
    names
        .filter(|name| headers.contains_key(*name))
        .map(|name| {
            let lines = headers.get_all(name).into_iter();
            let lines: Vec<_> = lines
                .map(|line| String::from_utf8_lossy(line.as_bytes()))
                .collect();
            (name.to_owned(), lines.join(", "))
        })
        .collect()
}

impl Caller {
    /// Identifies the caller of a request from `peer`. `is_visitor` and `is_tls` start as false.
    pub(crate) fn of(peer: IpAddr, headers: &HeaderMap, trust: &ProxyTrust) -> Self {
        let peer = peer.to_canonical();
        Self {
            address: trust.client(peer, headers),
            peer,
            is_proxied: trust.trusts(peer),
            is_visitor: false,
            is_tls: false,
        }
    }

    /// Returns the caller that the listener stored in a request's extensions.
    pub(crate) fn noted(extensions: &Extensions) -> Self {
        let noted = extensions.get().copied();
        noted.expect("every request is given its caller before it is routed")
    }
}

impl<S: Sync> FromRequestParts<S> for Caller {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Infallible> {
        Ok(Self::noted(&parts.extensions))
    }
}

/// Restores a base path that a proxy stripped and reported, as some do by default. Without this, a browser would be
/// caught in a redirect loop.
pub(crate) fn with_prefix(mut request: Request, caller: Caller, base_path: &str) -> Request {
    let prefix = forwarded(request.headers(), "x-forwarded-prefix", caller);
    let is_ours = prefix.is_some_and(|prefix| {
        let prefix = prefix.trim_end_matches('/');
        !prefix.is_empty() && prefix.eq_ignore_ascii_case(base_path)
    });
    let base = base_path.to_ascii_lowercase();
    let path = request.uri().path();
    let rest = path.strip_prefix(&base);
    let is_there = rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
    if is_ours && !is_there {
        let path = format!("{base}{}", if path == "/" { "" } else { path });
        set_path(&mut request, path);
    }
    request
}

/// Returns the scheme that the client used.
pub(crate) fn scheme(headers: &HeaderMap, caller: Caller) -> &'static str {
    let forwarded = forwarded(headers, "x-forwarded-proto", caller);
    if caller.is_tls || forwarded.is_some_and(|proto| proto.eq_ignore_ascii_case("https")) {
        "https"
    } else {
        "http"
    }
}

/// Host and port as the client sees them, in lower case; empty if unknown.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Authority(String);

impl Authority {
    /// Reads a request's authority. It is empty if the header has characters that a host and port cannot have, so it is
    /// always safe in a URL or a header.
    pub(crate) fn of(headers: &HeaderMap, caller: Caller) -> Self {
        let host = headers
            .get(header::HOST)
            .and_then(|host| host.to_str().ok());
        let known = forwarded(headers, "x-forwarded-host", caller).or(host);
        let allowed =
            |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_' | ':' | '[' | ']');
        let known =
            known.filter(|text| text.len() <= MAX_AUTHORITY_CHARS && text.chars().all(allowed));
        Self(known.unwrap_or_default().to_ascii_lowercase())
    }

    pub(crate) fn as_str(&self) -> &str {
        &self.0
    }

    /// Compares with a lower-case `authority`, ignoring the default port of `scheme`.
    pub(crate) fn is(&self, scheme: &str, authority: &str) -> bool {
        let port = match scheme {
            "https" => ":443",
            "http" => ":80",
            _ => return false,
        };
        let without_port = |text: &str| text.trim_suffix(port).to_owned();
        !self.0.is_empty() && without_port(&self.0) == without_port(authority)
    }
}

/// Returns the first value of a forwarding header, if the request comes from a trusted proxy.
fn forwarded<'h>(headers: &'h HeaderMap, name: &str, caller: Caller) -> Option<&'h str> {
    let value: &HeaderValue = headers.get(name).filter(|_| caller.is_proxied)?;
    value
        .to_str()
        .ok()?
        .split(',')
        .map(str::trim)
        .next()
        .filter(|first| !first.is_empty())
}

/// Replaces a request's path, keeping its query.
pub(crate) fn set_path(request: &mut Request, path: String) {
    let target = match request.uri().query() {
        Some(query) => format!("{path}?{query}"),
        None => path,
    };
    if let Ok(uri) = Uri::try_from(target) {
        *request.uri_mut() = uri;
    }
}

/// Maximum length of a host name with a port.
const MAX_AUTHORITY_CHARS: usize = 253 + ":65535".len();

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(pairs: &[(&'static str, &str)]) -> HeaderMap {
        let mut headers = HeaderMap::new();
        for (name, value) in pairs {
            headers.append(*name, value.parse().unwrap());
        }
        headers
    }

    fn address(text: &str) -> IpAddr {
        text.parse().unwrap()
    }

    fn client(trust: &str, peer: &str, forwarded_for: &[&str]) -> String {
        let trust = ProxyTrust::parse(trust).unwrap();
        let lines: Vec<_> = forwarded_for
            .iter()
            .map(|line| ("x-forwarded-for", *line))
            .collect();
        let mut headers = headers(&lines);
        headers.append("forwarded", "for=203.0.113.99".parse().unwrap());
        headers.append("x-real-ip", "203.0.113.98".parse().unwrap());
        Caller::of(address(peer), &headers, &trust)
            .address
            .to_string()
    }

    #[test]
    fn proxy_trust_parses_zero_one_or_networks() {
        assert_eq!(ProxyTrust::parse("0"), Some(ProxyTrust::Nobody));
        assert_eq!(ProxyTrust::parse("1"), Some(ProxyTrust::OneHop));
        let networks = ProxyTrust::parse("10.0.0.0/8, fd00::/8 192.0.2.7").unwrap();
        for (text, is_believed) in [
            ("10.200.0.1", true),
            ("fd12::1", true),
            ("192.0.2.7", true),
            ("192.0.2.8", false),
            ("2001:db8::1", false),
        ] {
            assert_eq!(networks.trusts(address(text)), is_believed, "{text}");
        }
        for wrong in ["true", "2", "10.0.0.0/33", "10.0.0.1, proxy.example"] {
            assert_eq!(ProxyTrust::parse(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn without_trust_the_peer_is_the_client() {
        for spoofed in ["203.0.113.1", "127.0.0.1", "::1", "nonsense"] {
            assert_eq!(client("0", "192.0.2.1", &[spoofed]), "192.0.2.1");
        }
        assert_eq!(client("0", "::ffff:192.0.2.1", &[]), "192.0.2.1");
    }

    #[test]
    fn one_hop_trusts_only_the_last_forwarded_address() {
        let of = |lines: &[&str]| client("1", "127.0.0.1", lines);
        assert_eq!(of(&["192.0.2.1"]), "192.0.2.1");
        assert_eq!(of(&["127.0.0.1, 192.0.2.1"]), "192.0.2.1");
        assert_eq!(of(&["127.0.0.1", "10.0.0.1,192.0.2.1"]), "192.0.2.1");
        assert_eq!(of(&["192.0.2.1:4711"]), "192.0.2.1");
        assert_eq!(of(&["[2001:db8::1]:4711"]), "2001:db8::1");
        assert_eq!(of(&["[2001:db8::1]"]), "2001:db8::1");
        assert_eq!(
            of(&["192.0.2.1, unknown"]),
            "0.0.0.0",
            "an invalid hop does not fall back to an earlier one"
        );
        assert_eq!(of(&[]), "127.0.0.1");
    }

    #[test]
    fn client_is_the_nearest_hop_outside_trusted_networks() {
        let trust = "10.0.0.0/8,127.0.0.1";
        let of = |peer: &str, lines: &[&str]| client(trust, peer, lines);
        assert_eq!(
            of("127.0.0.1", &["203.0.113.1, 192.0.2.1, 10.0.0.9"]),
            "192.0.2.1"
        );
        assert_eq!(
            of("192.0.2.5", &["203.0.113.1"]),
            "192.0.2.5",
            "the header of an untrusted peer is ignored"
        );
        assert_eq!(of("10.0.0.1", &["10.0.0.3, 10.0.0.2"]), "10.0.0.3");
        assert_eq!(of("10.0.0.1", &["203.0.113.1, ?, 10.0.0.2"]), "0.0.0.0");
    }

    #[test]
    fn forwarded_scheme_and_host_need_a_trusted_proxy() {
        let headers = headers(&[
            ("host", "inner:8080"),
            ("x-forwarded-host", "Outer.example, other"),
            ("x-forwarded-proto", "https"),
        ]);
        let caller = |trust: &str| {
            let trust = ProxyTrust::parse(trust).unwrap();
            Caller::of(address("192.0.2.1"), &headers, &trust)
        };
        for stranger in [caller("0"), caller("10.0.0.0/8")] {
            assert_eq!(Authority::of(&headers, stranger).as_str(), "inner:8080");
            assert_eq!(scheme(&headers, stranger), "http");
        }
        for proxied in [caller("1"), caller("192.0.2.0/24")] {
            assert_eq!(Authority::of(&headers, proxied).as_str(), "outer.example");
            assert_eq!(scheme(&headers, proxied), "https");
        }
    }

    #[test]
    fn base_path_stripped_by_trusted_proxy_is_restored() {
        let path = |trust: &str, prefix: &str, path: &str| {
            let request = Request::builder()
                .uri(path)
                .header("x-forwarded-prefix", prefix);
            let request = request.body(axum::body::Body::empty()).unwrap();
            let trust = ProxyTrust::parse(trust).unwrap();
            let caller = Caller::of(address("192.0.2.1"), request.headers(), &trust);
            with_prefix(request, caller, "/Grid").uri().to_string()
        };
        assert_eq!(path("1", "/Grid", "/client?a=b"), "/grid/client?a=b");
        assert_eq!(path("1", "/grid/", "/"), "/grid");
        assert_eq!(path("1", "/grid", "/grid/client"), "/grid/client");
        assert_eq!(path("1", "/other", "/client"), "/client");
        assert_eq!(path("0", "/grid", "/client"), "/client");
    }

    #[test]
    fn host_with_unsafe_characters_is_ignored() {
        let headers = headers(&[("host", "evil\"; x='")]);
        let caller = Caller::of(address("192.0.2.1"), &headers, &ProxyTrust::Nobody);
        assert_eq!(Authority::of(&headers, caller).as_str(), "");
        assert!(!Authority::of(&headers, caller).is("http", ""));
    }

    #[test]
    fn overlong_host_is_ignored() {
        let headers = headers(&[("host", &"a".repeat(60_000))]);
        let caller = Caller::of(address("192.0.2.1"), &headers, &ProxyTrust::Nobody);
        assert_eq!(Authority::of(&headers, caller).as_str(), "");
    }

    #[test]
    fn authority_comparison_ignores_default_port() {
        let is = |host: &str, scheme: &str, origin: &str| {
            let headers = headers(&[("host", host)]);
            let caller = Caller::of(address("192.0.2.1"), &headers, &ProxyTrust::Nobody);
            Authority::of(&headers, caller).is(scheme, origin)
        };
        assert!(is("grid.example:443", "https", "grid.example"));
        assert!(is("grid.example", "http", "grid.example:80"));
        assert!(is("grid.example:8080", "http", "grid.example:8080"));
        assert!(!is("grid.example:443", "http", "grid.example"));
        assert!(!is("grid.example:8080", "http", "grid.example"));
        assert!(!is("grid.example", "", "grid.example"));
    }
}
