//! Proxy selection from the environment, including `NO_PROXY`.

use std::fmt;
use std::net::IpAddr;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use ipnet::IpNet;

use crate::host::Host;

/// A forward proxy configured in the environment.
#[derive(Clone)]
pub struct Proxy {
    /// The environment variable that names the proxy.
    pub variable: &'static str,
    pub(crate) inner: ureq::Proxy,
}

/// Omits the login.
impl fmt::Display for Proxy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.inner.host(), self.inner.port())
    }
}

impl fmt::Debug for Proxy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Proxy({self}, {})", self.variable)
    }
}

impl From<Proxy> for ureq::Proxy {
    fn from(proxy: Proxy) -> Self {
        proxy.inner
    }
}

/// The parameters of a CONNECT request to a proxy.
#[derive(Clone)]
pub struct Tunnel<'p> {
    /// The proxy's host and port.
    pub to: (&'p str, u16),
    /// The `Proxy-Authorization` header line with its CRLF, or empty.
    pub login: String,
}

impl fmt::Debug for Tunnel<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Tunnel").field(&self.to).finish()
    }
}

impl Proxy {
    /// Returns the proxy for `host`, if any. Loopback hosts never use one.
    pub fn of_environment(host: &Host) -> Option<Self> {
        Self::find(host, |name| std::env::var(name).ok())
    }

    fn find(host: &Host, variable: impl Fn(&str) -> Option<String>) -> Option<Self> {
        let set = |name: &str| variable(name).filter(|text| !text.trim().is_empty());
        let exempt = set("no_proxy").or_else(|| set("NO_PROXY"));
        if host.is_here() || exempt.is_some_and(|list| is_exempt(&list, host)) {
            return None;
        }
        let plain = ["http_proxy", "HTTP_PROXY"];
        let secure = ["https_proxy", "HTTPS_PROXY"];
        let [first, last] = if host.is_plain() {
            [plain, secure]
        } else {
            [secure, plain]
        };
        let names = first.into_iter().chain(["all_proxy", "ALL_PROXY"]);
        names.chain(last).find_map(|variable| {
            let inner = ureq::Proxy::new(set(variable)?.trim()).ok()?;
            Some(Self { variable, inner })
        })
    }

    /// Returns the parameters for CONNECT; `None` unless the proxy speaks plain HTTP.
    pub fn tunnel(&self) -> Option<Tunnel<'_>> {
        let is_http = self.inner.protocol() == ureq::ProxyProtocol::Http;
        is_http.then(|| Tunnel {
            to: (self.inner.host(), self.inner.port()),
            login: self.login(),
        })
    }

    /// Returns the `Proxy-Authorization` header line with its CRLF, or "" without a login.
    pub(crate) fn login(&self) -> String {
        let Some(name) = self.inner.username() else {
            return String::new();
        };
        let login = format!("{name}:{}", self.inner.password().unwrap_or_default());
        format!("Proxy-Authorization: Basic {}\r\n", BASE64.encode(login))
    }

    /// Returns whether requests to `host` are forwarded instead of tunnelled. Many proxies allow CONNECT only to port
    /// 443.
    pub(crate) fn forwards(&self, host: &Host) -> bool {
        host.is_plain() && self.inner.protocol() == ureq::ProxyProtocol::Http
    }
}

/// Returns whether a `NO_PROXY` list matches the host. An entry is `*`, a domain (including subdomains), an IP address,
/// a network or a prefix such as `10.*`, with an optional port.
fn is_exempt(list: &str, host: &Host) -> bool {
    let name = host.name().trim_end_matches('.').to_ascii_lowercase();
    let mut entries = list
        .split(|c: char| c == ',' || c == ';' || c.is_whitespace())
        .filter(|entry| !entry.is_empty());
    entries.any(|entry| {
        let (pattern, port) = split_port(entry);
        port.is_none_or(|port| port == host.port()) && matches(&pattern.to_ascii_lowercase(), &name)
    })
}

/// Splits the port off an entry. An IPv6 address has a port only after its closing bracket.
fn split_port(entry: &str) -> (&str, Option<u16>) {
    match entry.rsplit_once(':') {
        Some((name, port)) if !name.contains(':') || name.ends_with(']') => match port.parse() {
            Ok(port) => (bare(name), Some(port)),
            Err(_) => (entry, None),
        },
        _ => (bare(entry), None),
    }
}

fn bare(address: &str) -> &str {
    address.trim_matches(['[', ']'])
}

fn matches(pattern: &str, name: &str) -> bool {
    if let Ok(address) = name.parse::<IpAddr>() {
        let is_same = pattern.parse::<IpAddr>() == Ok(address);
        let is_within = |network: IpNet| network.contains(&address);
        let begins = |start: &str| !start.is_empty() && name.starts_with(start);
        return is_same
            || pattern.parse().is_ok_and(is_within)
            || pattern == "*"
            || pattern.strip_suffix('*').is_some_and(begins);
    }
    let domain = pattern.trim_start_matches('*').trim_matches('.');
    let rest = name.strip_suffix(domain);
    pattern == "*"
        || !domain.is_empty() && rest.is_some_and(|rest| rest.is_empty() || rest.ends_with('.'))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(host: &str, variables: &[(&str, &str)]) -> Option<String> {
        let proxy = Proxy::find(&host.parse().unwrap(), |name| {
            let pair = variables.iter().find(|(known, _)| *known == name);
            pair.map(|(_, value)| (*value).to_owned())
        });
        proxy.map(|proxy| format!("{proxy} {}", proxy.variable))
    }

    #[test]
    fn proxy_is_chosen_by_scheme_and_skipped_for_loopback() {
        let both = [
            ("HTTP_PROXY", "http://ada:secret@plain.example:3128"),
            ("HTTPS_PROXY", "secure.example:8080"),
            ("ALL_PROXY", "socks5://all.example"),
        ];
        let of = |host: &str| found(host, &both);
        assert_eq!(
            of("http://grid.example").as_deref(),
            Some("plain.example:3128 HTTP_PROXY")
        );
        assert_eq!(
            of("https://grid.example").as_deref(),
            Some("secure.example:8080 HTTPS_PROXY")
        );
        for here in ["http://127.0.0.1:8080", "http://localhost", "https://[::1]"] {
            assert_eq!(of(here), None, "{here}");
        }
        let one = [("http_proxy", " "), ("HTTP_PROXY", "p.example:1")];
        assert_eq!(
            found("https://grid.example", &one).as_deref(),
            Some("p.example:1 HTTP_PROXY")
        );
    }

    #[test]
    fn no_proxy_matches_domains_addresses_networks_and_ports() {
        let is_exempt = |list: &str, host: &str| {
            let variables = [("HTTP_PROXY", "p.example:1"), ("NO_PROXY", list)];
            found(host, &variables).is_none()
        };
        for (list, host) in [
            ("localhost, grid.example", "http://grid.example"),
            ("a.example grid.example", "http://grid.example"),
            (".example", "http://Grid.example"),
            ("*.grid.example", "http://grid.example"),
            ("grid.example", "http://a.grid.example"),
            ("grid.example.", "http://grid.example"),
            ("grid.example:8080", "http://grid.example:8080"),
            ("10.0.0.0/8", "http://10.1.2.3"),
            ("10.1.2.3", "http://10.1.2.3:8080"),
            ("10.*", "http://10.1.2.3"),
            ("fd00::/8", "http://[fd12::1]"),
            ("[fd12::1]:80", "http://[fd12::1]"),
            ("*", "http://grid.example"),
        ] {
            assert!(is_exempt(list, host), "{list}: {host}");
        }
        for (list, host) in [
            ("", "http://grid.example"),
            ("grid.example", "http://mygrid.example"),
            ("grid.example:80", "http://grid.example:8080"),
            ("a.grid.example", "http://grid.example"),
            ("10.0.0.0/8", "http://11.1.2.3"),
            ("10.1.2.3", "http://10.1.2.30"),
        ] {
            assert!(!is_exempt(list, host), "{list}: {host}");
        }
    }
}
