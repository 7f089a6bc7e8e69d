//! The server address, parsed from `--host`.

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use http_api::self_signed::FINGERPRINT_MARK;
use percent_encoding::percent_decode_str;
use shared::ids::Digest32;
use ureq::http::Uri;

const DEFAULT: &str = "http://127.0.0.1:8080";

/// The server's pages. Users paste their URLs as the server address.
const PAGES: [&str; 5] = [
    "client",
    "worker",
    "metrics",
    "raytrace-viewer",
    "parallel-guide",
];
/// Path prefixes of short links and phrase links.
const LINKS: [&str; 2] = ["/j/", "/p/"];
/// Quotes and brackets that may surround a pasted address.
const WRAPPING: [char; 10] = [
    '"', '\'', '`', '<', '>', '\u{201c}', '\u{201d}', '\u{201e}', '\u{2018}', '\u{2019}',
];
/// Punctuation that may follow an address copied from a sentence.
const SENTENCE: [char; 4] = ['.', ',', ';', ')'];

/// An http or https address with the base path and without a trailing slash.
#[derive(Clone)]
pub struct Host {
    text: String,
    uri: Uri,
    login: Option<Login>,
    /// The SHA-256 of the only certificate that is accepted. Only an https address has one.
    fingerprint: Option<Digest32>,
}

/// The `NAME:PASSWORD` in an address, for a reverse proxy with Basic authentication.
#[derive(Clone, PartialEq, Eq)]
struct Login(String);

/// An invalid server address.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum HostError {
    /// The scheme is not a web scheme, as in `ftp://…`.
    #[error("--host {text} is not a web address; write --host http://{rest} or https://{rest}")]
    NoWebAddress {
        text: String,
        /// `text` without its scheme.
        rest: String,
    },
    /// The address is malformed, lacks a host, or has a query.
    #[error("--host {0} is not a server address; write it like --host {DEFAULT}")]
    NoAddress(String),
    /// The fingerprint is malformed, or follows a plain HTTP address.
    #[error(
        "An address with a fingerprint begins with https://, and ends in {FINGERPRINT_MARK} and 64 hexadecimal digits. \
         Copy the whole address again"
    )]
    Fingerprint,
}

impl Default for Host {
    fn default() -> Self {
        DEFAULT.parse().expect("the default address is valid")
    }
}

/// Omits the proxy login, which is secret.
impl fmt::Debug for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Host").field(&self.text).finish()
    }
}

/// Parses an exact address, whose whole path is the base path. A missing scheme is guessed.
impl FromStr for Host {
    type Err = HostError;

    fn from_str(text: &str) -> Result<Self, HostError> {
        let (text, fingerprint) = split_fingerprint(text)?;
        let text = text.trim_end_matches('/');
        let (mut scheme, mut rest) = split_scheme(text);
        // A URL pasted after an existing scheme, as in `http://https://…`.
        if let (inner @ ("http" | "https"), endpoint) = split_scheme(rest) {
            (scheme, rest) = (inner, endpoint);
        }
        let scheme = match scheme.to_ascii_lowercase().as_str() {
            "" if fingerprint.is_some() => "https",
            "" => likely_scheme(rest),
            "http" | "ws" if fingerprint.is_some() => return Err(HostError::Fingerprint),
            "http" | "ws" => "http",
            "https" | "wss" => "https",
            _ => {
                let (text, rest) = (text.to_owned(), rest.to_owned());
                return Err(HostError::NoWebAddress { text, rest });
            }
        };
        let (login, endpoint) = split_login(rest);
        let address = format!("{scheme}://{endpoint}");
        let uri: Option<Uri> = address.parse().ok();
        let uri = uri.filter(|uri| has_name(uri) && has_real_port(uri));
        match uri.filter(|uri| uri.scheme().is_some() && uri.query().is_none()) {
            Some(uri) => Ok(Self {
                text: address,
                uri,
                login: login.map(|login| Login(login.to_owned())),
                fingerprint,
            }),
            None => Err(HostError::NoAddress(text.to_owned())),
        }
    }
}

impl Host {
    /// Parses user input leniently. Accepts quotes, the URL of one of the server's pages or invites, or only a port.
    pub fn typed(text: &str) -> Result<Self, HostError> {
        let bare = without_name(without_wrapping(text));
        let (bare, fingerprint) = split_fingerprint(bare)?;
        let bare = bare.split(['?', '#']).next().unwrap_or_default();
        let bare = bare.trim_end_matches(SENTENCE);
        let port: Option<u16> = bare.trim_prefix(':').parse().ok();
        let server = match port {
            Some(port) => &format!("127.0.0.1:{port}"),
            None => server_of_page(bare.trim_end_matches('/')),
        };
        with_fingerprint(server, fingerprint).parse()
    }

    /// Returns the address without a trailing slash, login or fingerprint.
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// Returns the address as it is passed on to `--host`: with its fingerprint, but without its login.
    pub fn address(&self) -> String {
        with_fingerprint(&self.text, self.fingerprint)
    }

    /// Returns the address including its fingerprint and its login, which must not be displayed.
    pub fn with_login(&self) -> String {
        let Some(Login(login)) = &self.login else {
            return self.address();
        };
        self.address().replacen("://", &format!("://{login}@"), 1)
    }

    /// Returns the SHA-256 of the server's certificate, if the address has it.
    pub const fn fingerprint(&self) -> Option<Digest32> {
        self.fingerprint
    }

    /// Returns the proxy login as percent-decoded `NAME:PASSWORD`.
    pub fn login(&self) -> Option<String> {
        let Login(login) = self.login.as_ref()?;
        Some(percent_decode_str(login).decode_utf8_lossy().into_owned())
    }

    /// Returns whether the scheme is http, not https.
    pub fn is_plain(&self) -> bool {
        self.uri.scheme_str() != Some("https")
    }

    /// Returns whether the host is `localhost`, a loopback address or the unspecified address.
    pub fn is_here(&self) -> bool {
        let name = self.name().to_ascii_lowercase();
        let address: Option<IpAddr> = name.parse().ok();
        address.map(|address| address.to_canonical()).map_or_else(
            || name == "localhost" || name.ends_with(".localhost"),
            |address| address.is_loopback() || address.is_unspecified(),
        )
    }

    /// Returns the host name and port, as typed.
    pub fn authority(&self) -> &str {
        let authority = self.uri.authority();
        authority.map_or("", |authority| authority.as_str())
    }

    /// Returns the host name or IP address, without IPv6 brackets.
    pub fn name(&self) -> &str {
        let name = self.uri.host().unwrap_or_default();
        name.trim_start_matches('[').trim_end_matches(']')
    }

    /// Returns the explicit port, or the scheme's default.
    pub fn port(&self) -> u16 {
        let default_port = if self.is_plain() { 80 } else { 443 };
        self.uri.port_u16().unwrap_or(default_port)
    }

    /// Returns the base path, which is empty or starts with a slash.
    pub fn base_path(&self) -> &str {
        self.uri.path().trim_end_matches('/')
    }

    /// Returns the origin as browsers serialise it: in lower case, without a default port.
    pub fn origin(&self) -> String {
        let scheme = if self.is_plain() { "http" } else { "https" };
        let default_port = if self.is_plain() { 80 } else { 443 };
        let name = self.uri.host().unwrap_or_default().to_ascii_lowercase();
        match self.port() {
            port if port == default_port => format!("{scheme}://{name}"),
            port => format!("{scheme}://{name}:{port}"),
        }
    }

    /// Returns the address with https. An explicit port is kept, unless it is 80.
    pub fn secure(&self) -> String {
        self.with_scheme("https", 80)
    }

    /// Returns the address with http. An explicit port is kept, unless it is 443.
    pub fn plain(&self) -> String {
        self.with_scheme("http", 443)
    }

    fn with_scheme(&self, scheme: &str, dropped_port: u16) -> String {
        let authority = self.authority();
        let dropped = format!(":{dropped_port}");
        let authority = authority.trim_suffix(&dropped);
        format!("{scheme}://{authority}{}", self.base_path())
    }

    /// Returns the same origin with another base path.
    pub(crate) fn below(&self, base_path: &str) -> Option<Self> {
        self.moved_to(&format!("{}{base_path}", self.origin()))
    }

    /// Parses another address of the same server, keeping the login and the fingerprint.
    pub(crate) fn moved_to(&self, text: &str) -> Option<Self> {
        let host: Self = with_fingerprint(text, self.fingerprint).parse().ok()?;
        let login = self.login.clone();
        Some(Self { login, ..host })
    }

    /// Returns whether credentials may follow a redirect to `other`: the same origin, or an upgrade to https on the
    /// same host.
    pub(crate) fn may_redirect_to(&self, other: &Self) -> bool {
        let is_same = self.origin() == other.origin();
        let is_safer = self.is_plain() && !other.is_plain();
        self.name().eq_ignore_ascii_case(other.name()) && (is_same || is_safer)
    }
}

impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

/// Splits off the fingerprint. A damaged one is an error, because the address would otherwise trust other certificates.
fn split_fingerprint(text: &str) -> Result<(&str, Option<Digest32>), HostError> {
    let Some((address, digits)) = text.split_once(FINGERPRINT_MARK) else {
        return Ok((text, None));
    };
    let digits = digits.trim_end_matches(SENTENCE).to_ascii_lowercase();
    let fingerprint = digits.parse().map_err(|_| HostError::Fingerprint)?;
    Ok((address, Some(fingerprint)))
}

fn with_fingerprint(address: &str, fingerprint: Option<Digest32>) -> String {
    match fingerprint {
        Some(fingerprint) => format!("{address}{FINGERPRINT_MARK}{fingerprint}"),
        None => address.to_owned(),
    }
}

fn without_wrapping(text: &str) -> &str {
    text.trim_matches(|c: char| c.is_whitespace() || WRAPPING.contains(&c))
}

/// Extracts the address from a line such as `export CLUSTER_HOST=…`.
fn without_name(line: &str) -> &str {
    let is_of_names = |it: char| it.is_ascii_alphanumeric() || matches!(it, '_' | ' ');
    match line.split_once('=') {
        Some((name, address)) if name.chars().all(is_of_names) => without_wrapping(address),
        Some(_) | None => line,
    }
}

/// Returns whether the host is more than digits, which a resolver would read as an unintended IPv4 address.
fn has_name(uri: &Uri) -> bool {
    let host = uri.host().unwrap_or_default();
    host.bytes().any(|byte| !byte.is_ascii_digit())
}

/// Returns whether the port is absent or valid. An invalid one would fall back to the default port, where another
/// program may listen.
fn has_real_port(uri: &Uri) -> bool {
    let host = uri.host().unwrap_or_default();
    let after_host = uri
        .authority()
        .and_then(|it| it.as_str().strip_prefix(host));
    after_host.is_none_or(|after_host| matches!(after_host, "" | ":")) || uri.port().is_some()
}

/// Splits off the scheme, which is "" if absent, and any number of slashes after it.
fn split_scheme(text: &str) -> (&str, &str) {
    let (scheme, rest) = text.split_once(':').unwrap_or(("", text));
    let is_scheme = !scheme.is_empty() && scheme.bytes().all(|byte| byte.is_ascii_alphanumeric());
    match rest.trim_start_matches('/') {
        endpoint if is_scheme && (endpoint.len() < rest.len() || rest.is_empty()) => {
            (scheme, endpoint)
        }
        _ => ("", text.trim_start_matches('/')),
    }
}

fn split_login(rest: &str) -> (Option<&str>, &str) {
    let authority = rest.split('/').next().unwrap_or_default();
    match authority.rsplit_once('@') {
        Some((login, _)) => (Some(login), &rest[login.len() + 1..]),
        None => (None, rest),
    }
}

/// Strips the path of a known page or invite link from a URL.
fn server_of_page(address: &str) -> &str {
    if let Some((server, code)) = LINKS.iter().find_map(|link| address.rsplit_once(link))
        && !code.contains('/')
    {
        return server;
    }
    let Some((server, page)) = address.rsplit_once('/') else {
        return address;
    };
    let page = page.trim_suffix(".html");
    let is_page = PAGES.iter().any(|known| known.eq_ignore_ascii_case(page));
    // In `http://client`, `client` is the host and not a page.
    if is_page && !server.ends_with('/') {
        server
    } else {
        address
    }
}

/// Guesses https for a public name (with a dot, without a port), and http for anything else.
fn likely_scheme(text: &str) -> &'static str {
    let authority = text.split('/').next().unwrap_or_default();
    let is_public = authority.contains('.')
        && !authority.contains(':')
        && authority.bytes().any(|byte| byte.is_ascii_alphabetic())
        && !authority.ends_with(".local")
        && !authority.ends_with(".localhost");
    if is_public { "https" } else { "http" }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn error_text(typed: &str) -> String {
        Host::typed(typed).unwrap_err().to_string()
    }

    #[test]
    fn typed_and_pasted_addresses_are_normalised() {
        for (typed, meant) in [
            ("localhost:8080", "http://localhost:8080"),
            ("10.0.0.7", "http://10.0.0.7"),
            ("[::1]:8080/", "http://[::1]:8080"),
            ("pi.local", "http://pi.local"),
            ("grid.example/base", "https://grid.example/base"),
            ("http:/127.0.0.1:8080", "http://127.0.0.1:8080"),
            ("HTTPS:///grid.example//", "https://grid.example"),
            ("wss://grid.example", "https://grid.example"),
            (" \"http://127.0.0.1:8080\"\n", "http://127.0.0.1:8080"),
            ("\u{201c}http://h\u{201d}", "http://h"),
            ("<http://h/>", "http://h"),
            ("http://h/client", "http://h"),
            ("http://h/grid/Client.html#jobs", "http://h/grid"),
            ("https://h/grid/worker?invite=v1.a.b", "https://h/grid"),
            ("https://h/grid/j/k7m2xqa", "https://h/grid"),
            ("http://client", "http://client"),
            ("http://http://h:8080", "http://h:8080"),
            ("https://http://h/grid", "http://h/grid"),
            ("http://h:8080/grid.", "http://h:8080/grid"),
            ("http://127.0.0.1:8080,", "http://127.0.0.1:8080"),
            ("CLUSTER_HOST=http://h", "http://h"),
            ("export CLUSTER_HOST=\"http://h/a=b\"", "http://h/a=b"),
            ("8080", "http://127.0.0.1:8080"),
            (":8080", "http://127.0.0.1:8080"),
            (
                "http://worker:8080/x/clients",
                "http://worker:8080/x/clients",
            ),
        ] {
            let host = Host::typed(typed).unwrap();
            assert_eq!(host.as_str(), meant, "{typed}");
        }
        assert!(error_text("ftp://h").contains("write --host http://h or https://h"));
        for wrong in [
            "http://",
            "",
            "http://a b",
            "http://8080",
            "80800",
            "http://h:808O",
            "http://h:80800",
        ] {
            assert!(
                error_text(wrong).contains("is not a server address"),
                "{wrong}"
            );
        }
        let exact: Host = "http://h/client".parse().unwrap();
        assert_eq!(exact.base_path(), "/client", "`parse` keeps a page's path");
    }

    #[test]
    fn proxy_login_is_parsed_but_never_displayed() {
        let host = Host::typed("https://ada:p%40ss@grid.example/base").unwrap();
        assert_eq!(host.login().as_deref(), Some("ada:p@ss"));
        assert_eq!(host.to_string(), "https://grid.example/base");
        assert_eq!(host.authority(), "grid.example");
        assert!(!format!("{host:?}").contains("ada"));
        let kept: Host = host.with_login().parse().unwrap();
        assert_eq!(kept.login(), host.login());
        assert_eq!(Host::default().login(), None);
    }

    #[test]
    fn fingerprint_stays_with_the_address() {
        let fingerprint = Digest32::of(b"a certificate");
        let meant = format!("https://192.0.2.1:8080#sha256={fingerprint}");
        for typed in [
            meant.clone(),
            format!("CLUSTER_HOST='{meant}'"),
            format!("192.0.2.1:8080/#sha256={fingerprint}."),
            format!("https://192.0.2.1:8080/client#sha256={fingerprint}"),
        ] {
            let host = Host::typed(&typed).unwrap();
            assert_eq!(host.as_str(), "https://192.0.2.1:8080");
            assert_eq!(host.with_login(), meant);
            assert_eq!(host.below("/grid").unwrap().fingerprint, Some(fingerprint));
            assert!(host.moved_to("http://192.0.2.1:8080").is_none());
        }
        for wrong in [&meant[..meant.len() - 1], &meant.replace("https", "http")] {
            assert_eq!(Host::typed(wrong).unwrap_err(), HostError::Fingerprint);
        }
    }

    #[test]
    fn credentials_follow_only_same_origin_or_https_upgrade() {
        let host: Host = "http://Grid.example:8080/base".parse().unwrap();
        let may = |to: &str| host.may_redirect_to(&to.parse().unwrap());
        assert!(may("http://grid.example:8080/other"));
        assert!(may("https://grid.example"));
        assert!(!may("http://grid.example"), "another program");
        assert!(!may("https://www.grid.example:8080"));
        let secure: Host = "https://grid.example".parse().unwrap();
        assert!(!secure.may_redirect_to(&"http://grid.example".parse().unwrap()));
    }

    #[test]
    fn host_exposes_origin_name_port_and_base_path() {
        let host = Host::from_str("https://Grid.example:443/base/").unwrap();
        assert_eq!(host.to_string(), "https://Grid.example:443/base");
        assert_eq!(host.origin(), "https://grid.example");
        assert_eq!((host.base_path(), host.port()), ("/base", 443));
        assert_eq!(host.plain(), "http://Grid.example/base");
        let host = Host::from_str("http://[::1]:8080").unwrap();
        assert_eq!((host.name(), host.port()), ("::1", 8080));
        assert_eq!(host.origin(), "http://[::1]:8080");
        assert_eq!(host.secure(), "https://[::1]:8080");
        let host = Host::default();
        assert_eq!((host.base_path(), host.is_plain()), ("", true));
    }

    #[test]
    fn loopback_hosts_are_recognised() {
        for here in ["localhost", "a.localhost", "127.8.0.1", "[::1]", "0.0.0.0"] {
            let host: Host = format!("http://{here}").parse().unwrap();
            assert!(host.is_here(), "{here}");
        }
        assert!(!Host::from_str("http://10.0.0.1").unwrap().is_here());
    }
}
