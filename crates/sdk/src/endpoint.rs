//! A server address with its connection pool and connection options.

use std::net::SocketAddr;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::Value;
use ureq::config::Config;
use ureq::http::Uri;
use ureq::unversioned::resolver::{DefaultResolver, ResolvedSocketAddrs, Resolver};
use ureq::unversioned::transport::{Connector, DefaultConnector, NextTimeout};

use crate::error::Unreachable;
use crate::forwarding::Forwarding;
use crate::host::Host;
use crate::proxy::Proxy;
use crate::{pinned, trust};

const CONNECT_LIMIT: Duration = Duration::from_secs(10);
/// Limit on a pooled connection's idle time. Some servers and proxies close idle connections after 5 s, and a request
/// sent just then is lost.
const MAX_IDLE: Duration = Duration::from_secs(4);

/// An upload that makes no progress for this long has failed.
const WRITE_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Debug, Clone)]
pub struct HttpOptions {
    /// Timeout for the response head, and for each read of the body.
    pub limit: Duration,
    /// Limit on the size of a response body.
    pub max_bytes: u64,
    /// Whether to follow redirects within the same host. Redirects to other hosts are never followed.
    pub follows_redirects: bool,
    /// A socket address to connect to instead of resolving the host name, for reaching a known machine under its public
    /// name. Disables certificate checks and proxies.
    pub address: Option<SocketAddr>,
}

/// The defaults allow a large body, since a collected result may be large.
impl Default for HttpOptions {
    fn default() -> Self {
        Self {
            limit: Duration::from_secs(60),
            max_bytes: 2 << 30,
            follows_redirects: true,
            address: None,
        }
    }
}

/// A server address with its connection pool, which clones share.
#[derive(Debug, Clone)]
pub(crate) struct Endpoint {
    pub(crate) host: Host,
    pub(crate) agent: ureq::Agent,
    pub(crate) via: Option<Proxy>,
    /// The `Authorization` header value for a reverse proxy with Basic authentication.
    pub(crate) login: Option<String>,
}

impl Endpoint {
    pub(crate) fn new(host: Host, options: &HttpOptions) -> Self {
        let via = match options.address {
            Some(_) => None,
            None => Proxy::of_environment(&host),
        };
        let login = host.login();
        Self {
            agent: agent(&host, options, via.as_ref()),
            via,
            login: login.map(|login| format!("Basic {}", BASE64.encode(login))),
            host,
        }
    }

    /// Returns an endpoint for `host`, reusing the connection pool if the origin is the same.
    pub(crate) fn moved_to(&self, host: Host, options: &HttpOptions) -> Self {
        if host.origin() == self.host.origin() {
            let endpoint = self.clone();
            return Self { host, ..endpoint };
        }
        Self::new(host, options)
    }

    /// Returns whether a Cluster server responds at this address. Sends no key.
    pub(crate) fn has_server(&self) -> bool {
        let config = self.agent.get(format!("{}/api/public-config", self.host));
        let config = match &self.login {
            Some(login) => config.header("authorization", login),
            None => config,
        };
        let config: Option<Value> = config
            .call()
            .ok()
            .filter(|response| response.status() == 200)
            .and_then(|mut response| response.body_mut().read_json().ok());
        config.is_some_and(|config| config["jobSigningPublicKeySpkiB64"].is_string())
    }

    pub(crate) fn unreachable(&self, cause: ureq::Error) -> Unreachable {
        Unreachable {
            host: self.host.to_string(),
            cause,
            via: self.via.clone(),
        }
    }
}

fn agent(host: &Host, options: &HttpOptions, via: Option<&Proxy>) -> ureq::Agent {
    // A plain host needs a configuration too, for an HTTPS proxy.
    let mut tls = trust::agent_tls();
    if options.address.is_some() {
        tls = tls.disable_verification(true);
    } else if !host.is_plain() {
        tls = tls.root_certs(trust::roots_for(host));
    }
    let config = Config::builder()
        .tls_config(tls.build())
        .http_status_as_error(false)
        .max_redirects(0)
        .max_redirects_will_error(false)
        .max_idle_age(MAX_IDLE)
        .timeout_connect(Some(CONNECT_LIMIT))
        .timeout_recv_response(Some(options.limit))
        .timeout_per_read(Some(options.limit))
        .timeout_per_write(Some(WRITE_TIMEOUT));
    let forwards = via.filter(|proxy| proxy.forwards(host));
    if let Some(proxy) = forwards {
        let to = Target::Proxy(proxy.inner.uri().clone());
        let connector = DefaultConnector::default().chain(Forwarding::by(proxy));
        let config = config.proxy(None).build();
        return ureq::Agent::with_parts(config, connector, to);
    }
    let config = config.proxy(via.map(|proxy| proxy.inner.clone())).build();
    let to = options.address.map_or(Target::ByName, Target::Known);
    match host.fingerprint() {
        Some(_) => ureq::Agent::with_parts(config, pinned::connector(host, via), to),
        None => ureq::Agent::with_parts(config, DefaultConnector::default(), to),
    }
}

/// A resolver that chooses the address to connect to.
#[derive(Debug)]
enum Target {
    /// The request's host, resolved by the system.
    ByName,
    /// A fixed address, whatever the request's host.
    Known(SocketAddr),
    /// A forward proxy, whatever the request's host.
    Proxy(Uri),
}

impl Resolver for Target {
    fn resolve(
        &self,
        uri: &Uri,
        config: &Config,
        timeout: NextTimeout,
    ) -> Result<ResolvedSocketAddrs, ureq::Error> {
        let system = DefaultResolver::default();
        match self {
            Self::ByName => system.resolve(uri, config, timeout),
            Self::Proxy(proxy) => system.resolve(proxy, config, timeout),
            Self::Known(address) => {
                let mut addresses = self.empty();
                addresses.push(*address);
                Ok(addresses)
            }
        }
    }
}

/// Returns the scheme, host and port of a URL.
pub(crate) fn origin_of(url: &str) -> &str {
    let authority = url.find("://").map_or(0, |at| at + 3);
    let path = url[authority..].find(['/', '?', '#']);
    path.map_or(url, |at| &url[..authority + at])
}

/// Resolves a `Location` header against the request's `url`.
pub(crate) fn resolved(url: &str, location: &str) -> String {
    let location = location.split('#').next().unwrap_or_default();
    let origin = origin_of(url);
    let before_path = location.split(['/', '?']).next().unwrap_or_default();
    if before_path.ends_with(':') {
        location.to_owned()
    } else if let Some(rest) = location.strip_prefix("//") {
        let scheme = origin.split("//").next().unwrap_or_default();
        format!("{scheme}//{rest}")
    } else if location.starts_with('/') {
        format!("{origin}{location}")
    } else {
        let path = url.split(['?', '#']).next().unwrap_or_default();
        let directory = path[origin.len()..]
            .rfind('/')
            .map_or(path, |at| &path[..origin.len() + at]);
        format!("{directory}/{location}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn relative_location_is_resolved() {
        let url = "http://h:1/grid/api/jobs?x=1";
        for (location, meant) in [
            ("https://h/x?y=/z#top", "https://h/x?y=/z"),
            ("//h:2/x", "http://h:2/x"),
            ("/client", "http://h:1/client"),
            ("/x?to=http://y", "http://h:1/x?to=http://y"),
            ("jobs/", "http://h:1/grid/api/jobs/"),
        ] {
            assert_eq!(resolved(url, location), meant);
        }
        assert_eq!(resolved("http://h", "x"), "http://h/x");
        assert_eq!(origin_of("https://h?x"), "https://h");
    }
}
