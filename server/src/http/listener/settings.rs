//! Listener and reverse proxy settings.

use std::time::Duration;

use sdk::PublicUrl;

use crate::net::hsts::Hsts;
use crate::net::proxy::ProxyTrust;
use crate::settings::{Reader, flag, int, int_as, normal_path, settings, text};

settings! {
    /// Listening address and reverse proxy settings.
    #[derive(Debug, Clone)]
    pub struct ListenerSettings: "Address";

    /// Address to listen on. The compiler target that conda puts in this variable is ignored.
    HOST = "0.0.0.0", text("an address or a host name", host) => host: String;
    /// Port to listen on; 0 picks a free one. With HTTPS, the default is 443.
    PORT = "8080", int(0, 65_535) => port: u16;
    /// Prefix of every URL path, such as /cluster.
    BASE_PATH = "", text("a path of letters, digits and . _ ~ - between single slashes, other than /health, /healthz, /readyz, /client.html and /worker.html", base_path) => base_path: String;
    /// Address at which devices reach the server, behind any tunnel or proxy. Invites and QR codes use it.
    PUBLIC_URL = "", text("an address that devices can open, such as https://cluster.example.org, not 0.0.0.0, and without a login, a page or a query", public_url) => public_url: Option<PublicUrl>;
    /// Reverse proxies whose X-Forwarded-For, -Proto and -Host headers are trusted: 1 for a single proxy that all
    /// requests pass through, local for one on this machine, or a list of the proxies' networks. With PUBLIC_URL, the
    /// default is local.
    TRUST_PROXY = "0", text("0, 1, local, or a list of addresses and networks such as 10.0.0.0/8", ProxyTrust::parse) => trust_proxy: ProxyTrust;
    /// Strict-Transport-Security header: auto sends it over https, off never does, and anything else is used as its
    /// value.
    HSTS = "auto", text("auto, off, or the value of the header", Hsts::parse) => hsts: Hsts;
    /// Time for open requests to finish at shutdown, in seconds.
    SHUTDOWN_GRACE_SEC = "10", int_as(0, 300, |sec| Some(Duration::from_secs(sec))) => shutdown_grace: Duration;
    /// Shut down when standard input closes, so that the server ends with the program that started it.
    STOP_WITH_STDIN = "false", flag() => stops_with_input: bool;
}

impl ListenerSettings {
    /// Applies what `PUBLIC_URL` implies for the other settings.
    pub(crate) fn check(&mut self, reader: &mut Reader<'_>) {
        let Some(url) = &self.public_url else { return };
        let path = url.host().base_path();
        if !path.is_empty() && !path.eq_ignore_ascii_case(&self.base_path) {
            let expected = format!("{path}, the path of PUBLIC_URL");
            reader.reject(&BASE_PATH.setting, expected);
        }
        if !reader.is_given(&TRUST_PROXY.setting) {
            self.trust_proxy = ProxyTrust::Local;
        }
    }
}

/// The inner `None` means unset.
fn public_url(text: &str) -> Option<Option<PublicUrl>> {
    match text {
        "" => Some(None),
        url => url.parse().ok().map(Some),
    }
}

/// Parses `HOST`. An IPv6 address may be in brackets, as in a URL.
fn host(text: &str) -> Option<String> {
    Some(text.trim_matches(['[', ']']).into())
}

/// Whether a text is the target of a compiler, such as `x86_64-conda-linux-gnu`: conda sets `HOST` to it.
pub(crate) fn is_compilers_target(text: &str) -> bool {
    const ARCHITECTURES: [&str; 8] = [
        "x86_64",
        "i686",
        "aarch64",
        "arm64",
        "armv7l",
        "ppc64le",
        "powerpc64le",
        "s390x",
    ];
    let mut parts = text.split('-');
    let is_system = |part: &str| part == "linux" || part.starts_with("darwin");
    parts
        .next()
        .is_some_and(|first| ARCHITECTURES.contains(&first))
        && parts.any(is_system)
}

/// Paths that are served at the root regardless of the base path.
const AT_THE_ROOT: [&str; 5] = [
    "/health",
    "/healthz",
    "/readyz",
    "/client.html",
    "/worker.html",
];

fn base_path(text: &str) -> Option<String> {
    let is_free = |path: &str| {
        !AT_THE_ROOT
            .iter()
            .any(|taken| taken.eq_ignore_ascii_case(path))
    };
    normal_path(text).filter(|path| is_free(path))
}
