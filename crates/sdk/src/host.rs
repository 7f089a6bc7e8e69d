//! The server address, parsed from `--host`.

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use percent_encoding::percent_decode_str;
use ureq::http::Uri;

/// Where a server is looked for unless `--host` says otherwise.
const DEFAULT: &str = "http://127.0.0.1:8080";

/// Pages of a server, whose addresses people copy from their browser.
const PAGES: [&str; 5] = [
    "client",
    "worker",
    "metrics",
    "raytrace-viewer",
    "parallel-guide",
];
/// What stands in front of the code of an invite.
const LINKS: [&str; 2] = ["/j/", "/p/"];
/// What texts are put into, and what programs add to them.
const WRAPPING: [char; 10] = [
    '"', '\'', '`', '<', '>', '\u{201c}', '\u{201d}', '\u{201e}', '\u{2018}', '\u{2019}',
];
/// What follows an address in a text.
const SENTENCE: [char; 4] = ['.', ',', ';', ')'];

/// An http or https address with the base path and without a trailing slash.
#[derive(Clone)]
pub struct Host {
    text: String,
    uri: Uri,
    login: Option<Login>,
}

/// What a proxy in front of a server asks for: `NAME:PASSWORD@` in the address.
#[derive(Clone, PartialEq, Eq)]
struct Login(String);

/// Why a text is no address, with the one that was probably meant.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum HostError {
    /// `ftp://…`
    #[error("--host {text} is not a web address; write --host http://{rest} or https://{rest}")]
    NoWebAddress {
        /// As it was given.
        text: String,
        /// Without its scheme.
        rest: String,
    },
    /// No host in it, or more than one can have.
    #[error("--host {0} is not a server address; write it like --host {DEFAULT}")]
    NoAddress(String),
}

impl Default for Host {
    fn default() -> Self {
        DEFAULT.parse().expect("it is an address")
    }
}

/// Only a login of a proxy is secret.
impl fmt::Debug for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Host").field(&self.text).finish()
    }
}

/// An address as programs write it, its path taken for the base path. Without a scheme it is the likely one.
impl FromStr for Host {
    type Err = HostError;

    fn from_str(text: &str) -> Result<Self, HostError> {
        let text = text.trim_end_matches('/');
        let (mut scheme, mut rest) = split_scheme(text);
        // Pasted behind one that was there.
        if let (inner @ ("http" | "https"), endpoint) = split_scheme(rest) {
            (scheme, rest) = (inner, endpoint);
        }
        let scheme = match scheme.to_ascii_lowercase().as_str() {
            "" => likely_scheme(rest),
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
            }),
            None => Err(HostError::NoAddress(text.to_owned())),
        }
    }
}

impl Host {
    /// The server that somebody means who typed or copied this: perhaps in quotes, perhaps the address of one of its
    /// pages or of an invite, perhaps only the port.
    ///
    /// # Errors
    /// [`HostError`]
    pub fn typed(text: &str) -> Result<Self, HostError> {
        let bare = without_name(without_wrapping(text));
        let bare = bare.split(['?', '#']).next().unwrap_or_default();
        let bare = bare.trim_end_matches(SENTENCE);
        let port: Option<u16> = bare.strip_prefix(':').unwrap_or(bare).parse().ok();
        match port {
            Some(port) => format!("http://127.0.0.1:{port}").parse(),
            None => server_of_page(bare.trim_end_matches('/')).parse(),
        }
    }

    /// As it was given, without a trailing slash and without a login.
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// As [`Self::as_str`], with the login: only for who keeps it.
    pub fn with_login(&self) -> String {
        let Some(Login(login)) = &self.login else {
            return self.text.clone();
        };
        self.text.replacen("://", &format!("://{login}@"), 1)
    }

    /// What a proxy in front is shown: name and password, with `:` between them.
    pub fn login(&self) -> Option<String> {
        let Login(login) = self.login.as_ref()?;
        Some(percent_decode_str(login).decode_utf8_lossy().into_owned())
    }

    /// Whether it is plain http.
    pub fn is_plain(&self) -> bool {
        self.uri.scheme_str() != Some("https")
    }

    /// Whether it is this very machine.
    pub fn is_here(&self) -> bool {
        let name = self.name().to_ascii_lowercase();
        let address: Option<IpAddr> = name.parse().ok();
        address.map(|address| address.to_canonical()).map_or_else(
            || name == "localhost" || name.ends_with(".localhost"),
            |address| address.is_loopback() || address.is_unspecified(),
        )
    }

    /// Host name and port, as typed.
    pub fn authority(&self) -> &str {
        let authority = self.uri.authority();
        authority.map_or("", |authority| authority.as_str())
    }

    /// The name or address alone, without the brackets of IPv6.
    pub fn name(&self) -> &str {
        let name = self.uri.host().unwrap_or_default();
        name.trim_start_matches('[').trim_end_matches(']')
    }

    /// The port that is connected to.
    pub fn port(&self) -> u16 {
        let usual = if self.is_plain() { 80 } else { 443 };
        self.uri.port_u16().unwrap_or(usual)
    }

    /// The base path: empty, or with a leading slash.
    pub fn base_path(&self) -> &str {
        self.uri.path().trim_end_matches('/')
    }

    /// Scheme, name and port as browsers write an origin: in lower case, without a usual port.
    pub fn origin(&self) -> String {
        let scheme = if self.is_plain() { "http" } else { "https" };
        let usual = if self.is_plain() { 80 } else { 443 };
        let name = self.uri.host().unwrap_or_default().to_ascii_lowercase();
        match self.port() {
            port if port == usual => format!("{scheme}://{name}"),
            port => format!("{scheme}://{name}:{port}"),
        }
    }

    /// The same over https. A port that was named belongs to plain http, unless it speaks TLS.
    pub fn secure(&self) -> String {
        self.with_scheme("https", 80)
    }

    /// The same over plain http.
    pub fn plain(&self) -> String {
        self.with_scheme("http", 443)
    }

    fn with_scheme(&self, scheme: &str, dropped_port: u16) -> String {
        let authority = self.authority();
        let dropped = format!(":{dropped_port}");
        let authority = authority.strip_suffix(&dropped).unwrap_or(authority);
        format!("{scheme}://{authority}{}", self.base_path())
    }

    /// The same machine below another base path.
    pub(crate) fn below(&self, base_path: &str) -> Option<Self> {
        self.moved_to(&format!("{}{base_path}", self.origin()))
    }

    /// Another address of this server. Who may log in here may there.
    pub(crate) fn moved_to(&self, text: &str) -> Option<Self> {
        let host: Self = text.parse().ok()?;
        let login = self.login.clone();
        Some(Self { login, ..host })
    }

    /// Whether what is for this server may be shown to another address: on the same machine, and not less secret.
    pub(crate) fn may_lead_to(&self, other: &Self) -> bool {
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

fn without_wrapping(text: &str) -> &str {
    text.trim_matches(|c: char| c.is_whitespace() || WRAPPING.contains(&c))
}

/// The address alone of a line such as `export CLUSTER_HOST=…`.
fn without_name(line: &str) -> &str {
    let is_of_names = |it: char| it.is_ascii_alphanumeric() || matches!(it, '_' | ' ');
    match line.split_once('=') {
        Some((name, address)) if name.chars().all(is_of_names) => without_wrapping(address),
        Some(_) | None => line,
    }
}

/// Systems take a mere number for an IPv4 address, that of a stranger.
fn has_name(uri: &Uri) -> bool {
    let host = uri.host().unwrap_or_default();
    host.bytes().any(|byte| !byte.is_ascii_digit())
}

/// Whether what stands behind the host is a port, where anything does: else the usual one would be asked, at which
/// another program may listen.
fn has_real_port(uri: &Uri) -> bool {
    let host = uri.host().unwrap_or_default();
    let behind = uri
        .authority()
        .and_then(|it| it.as_str().strip_prefix(host));
    behind.is_none_or(|behind| matches!(behind, "" | ":")) || uri.port().is_some()
}

/// A scheme and what follows it, however many slashes somebody has typed; an empty one if there is none.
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

/// The address without the page that it is the address of.
fn server_of_page(address: &str) -> &str {
    if let Some((server, code)) = LINKS.iter().find_map(|link| address.rsplit_once(link))
        && !code.contains('/')
    {
        return server;
    }
    let Some((server, page)) = address.rsplit_once('/') else {
        return address;
    };
    let page = page.strip_suffix(".html").unwrap_or(page);
    let is_page = PAGES.iter().any(|known| known.eq_ignore_ascii_case(page));
    // Of `http://client` it is the name.
    if is_page && !server.ends_with('/') {
        server
    } else {
        address
    }
}

/// A name with a dot and without a port is a public server, which speaks https; all else is near.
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

    fn complaint(typed: &str) -> String {
        Host::typed(typed).unwrap_err().to_string()
    }

    #[test]
    fn an_address_is_understood_however_it_was_typed_or_copied() {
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
        assert!(complaint("ftp://h").contains("write --host http://h or https://h"));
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
                complaint(wrong).contains("is not a server address"),
                "{wrong}"
            );
        }
        let exact: Host = "http://h/client".parse().unwrap();
        assert_eq!(exact.base_path(), "/client", "programs mean what they say");
    }

    #[test]
    fn a_login_is_for_the_proxy_and_is_not_shown() {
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
    fn what_is_for_a_server_goes_nowhere_else() {
        let host: Host = "http://Grid.example:8080/base".parse().unwrap();
        let may = |to: &str| host.may_lead_to(&to.parse().unwrap());
        assert!(may("http://grid.example:8080/other"));
        assert!(may("https://grid.example"));
        assert!(!may("http://grid.example"), "another program");
        assert!(!may("https://www.grid.example:8080"));
        let secure: Host = "https://grid.example".parse().unwrap();
        assert!(!secure.may_lead_to(&"http://grid.example".parse().unwrap()));
    }

    #[test]
    fn parts_are_as_browsers_and_sockets_need_them() {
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
    fn this_machine_is_known_by_its_names() {
        for here in ["localhost", "a.localhost", "127.8.0.1", "[::1]", "0.0.0.0"] {
            let host: Host = format!("http://{here}").parse().unwrap();
            assert!(host.is_here(), "{here}");
        }
        assert!(!Host::from_str("http://10.0.0.1").unwrap().is_here());
    }
}
