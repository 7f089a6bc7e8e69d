//! HTTP client pinned to one socket address, regardless of DNS.
//!
//! Certificates are not verified: the peer is this machine, and `cluster doctor` checks them from outside.

use std::io::{BufRead, BufReader};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use sdk::{Host, Http, HttpOptions, Reply};

/// Timeout for one response.
pub(super) const TIMEOUT: Duration = Duration::from_secs(10);

/// The server's public URL, and the local address that serves it.
#[derive(Debug)]
pub(crate) struct Site {
    origin: String,
    base_path: String,
    address: SocketAddr,
    is_direct: bool,
    /// `None` if the site's name, which may come from the web server's configuration, does not form a valid URL.
    http: Option<Http>,
}

impl Site {
    /// Addresses the server directly, without the proxy.
    pub(crate) fn direct(address: SocketAddr, base_path: &str) -> Self {
        Self::new(format!("http://{address}"), base_path, address, true)
    }

    /// Addresses the server through the reverse proxy at `address`, under `domain`.
    pub(crate) fn behind(domain: &str, is_tls: bool, address: SocketAddr, base_path: &str) -> Self {
        let (scheme, usual) = if is_tls { ("https", 443) } else { ("http", 80) };
        let origin = match address.port() {
            port if port == usual => format!("{scheme}://{domain}"),
            port => format!("{scheme}://{domain}:{port}"),
        };
        Self::new(origin, base_path, address, false)
    }

    fn new(origin: String, base_path: &str, address: SocketAddr, is_direct: bool) -> Self {
        let options = HttpOptions {
            limit: TIMEOUT,
            follows_redirects: false,
            address: Some(address),
            ..HttpOptions::default()
        };
        let host: Option<Host> = format!("{origin}{base_path}").parse().ok();
        Self {
            origin,
            base_path: base_path.into(),
            address,
            is_direct,
            http: host.map(|host| Http::new(host, &options)),
        }
    }

    /// Returns the application's root URL, without a trailing slash.
    pub(crate) fn url(&self) -> String {
        format!("{}{}", self.origin, self.base_path)
    }

    pub(super) fn origin(&self) -> &str {
        &self.origin
    }

    pub(super) fn base_path(&self) -> &str {
        &self.base_path
    }

    pub(super) const fn address(&self) -> SocketAddr {
        self.address
    }

    pub(super) const fn is_direct(&self) -> bool {
        self.is_direct
    }

    /// Sends a GET request for a path under the root.
    pub(crate) fn get(&self, path: &str, headers: &[(&str, &str)]) -> Result<Reply> {
        let response = self.http()?.get(path, headers);
        response.with_context(|| self.no_response_message(path))
    }

    /// Measures the time between the first two events of a stream.
    pub(super) fn time_between_events(&self, path: &str, bearer: &str) -> Result<Duration> {
        let headers = [("authorization", bearer)];
        let response = self.http()?.open(path, &headers, TIMEOUT, TIMEOUT);
        let response = response.with_context(|| self.no_response_message(path))?;
        ensure!(response.status() == 200, "status {}", response.status());
        let lines = BufReader::new(response.into_body().into_reader()).lines();
        let mut events =
            lines.filter(|line| line.as_ref().is_ok_and(|line| line.starts_with("event:")));
        let mut next = || events.next().context("the stream ends too early");
        let _first = next()?;
        let came = Instant::now();
        let _second = next()?;
        Ok(came.elapsed())
    }

    fn http(&self) -> Result<&Http> {
        let http = self.http.as_ref();
        http.with_context(|| format!("{} is not a valid address", self.url()))
    }

    fn no_response_message(&self, path: &str) -> String {
        format!("{}{path} does not answer at {}", self.url(), self.address)
    }
}
