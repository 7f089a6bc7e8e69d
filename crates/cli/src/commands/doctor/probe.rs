//! The doctor's HTTP client. It follows no redirects and does not retry, because each anomaly is a finding.

use std::io::{BufRead, BufReader};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use sdk::{Host, Http, HttpOptions, Proxy, Reply, Unreachable};

use super::finding::Finding;
use crate::commands::doctor::unreachable;
use crate::commands::doctor::unreachable::REQUEST_TIMEOUT;

/// Limit on a response body. Only the worker list can come close to it.
const MAX_RESPONSE_BYTES: u64 = 16 << 20;

#[derive(Debug)]
pub(super) struct Probe(Http);

impl Probe {
    pub(super) fn new(host: &Host) -> Self {
        Self::with_address(host, None)
    }

    /// Returns a probe that speaks TLS to the socket of a plain `host`. It accepts any certificate, which trusts that
    /// socket no more than plain HTTP does.
    pub(super) fn over_tls(host: &Host, socket: SocketAddr) -> Option<Self> {
        Some(Self::with_address(
            &host.secure().parse().ok()?,
            Some(socket),
        ))
    }

    fn with_address(host: &Host, address: Option<SocketAddr>) -> Self {
        let options = HttpOptions {
            limit: REQUEST_TIMEOUT,
            max_bytes: MAX_RESPONSE_BYTES,
            follows_redirects: false,
            address,
        };
        Self(Http::new(host.clone(), &options))
    }

    /// Returns the forward proxy that the environment selects for the server.
    pub(super) fn via(&self) -> Option<&Proxy> {
        self.0.via()
    }

    /// Returns the time between the first two events of a stream; `None` if it has fewer.
    pub(super) fn time_between_events(
        &self,
        path: &str,
        headers: &[(&str, &str)],
    ) -> Result<Option<Duration>, Finding> {
        let stream = self.0.open(path, headers, REQUEST_TIMEOUT, REQUEST_TIMEOUT);
        let stream = stream.map_err(|error| unreachable::check_status(self.0.host(), &error))?;
        let lines = BufReader::new(stream.into_body().into_reader()).lines();
        let mut events = lines
            .map_while(Result::ok)
            .filter(|line| line.starts_with("event:"));
        let first = events.next().map(|_| Instant::now());
        let second = events.next().map(|_| Instant::now());
        Ok(first.zip(second).map(|(first, second)| second - first))
    }

    /// Sends a GET request for `path`, relative to `--host`.
    pub(super) fn get(&self, path: &str, headers: &[(&str, &str)]) -> Result<Reply, Finding> {
        self.check_outcome(self.0.get(path, headers))
    }

    /// Sends a GET request for an absolute URL.
    pub(super) fn get_url(&self, url: &str, headers: &[(&str, &str)]) -> Result<Reply, Finding> {
        self.check_outcome(self.0.get_url(url, headers))
    }

    fn check_outcome(&self, response: Result<Reply, Unreachable>) -> Result<Reply, Finding> {
        let host = self.0.host();
        let response = response.map_err(|error| unreachable::check_status(host, &error))?;
        let rejected = self
            .via()
            .and_then(|proxy| unreachable::proxy_rejection(host, proxy, &response));
        rejected.map_or(Ok(response), Err)
    }
}
