//! A server address with its connection pool and connection options.

use std::net::SocketAddr;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::Value;
use ureq::config::Config;
use ureq::http::Uri;
use ureq::tls::TlsConfig;
use ureq::unversioned::resolver::{DefaultResolver, ResolvedSocketAddrs, Resolver};
use ureq::unversioned::transport::{Connector, DefaultConnector, NextTimeout};

use crate::error::Unreachable;
use crate::forwarding::Forwarding;
use crate::host::Host;
use crate::proxy::Proxy;
use crate::trust;

/// Longest wait for a connection.
const CONNECT_LIMIT: Duration = Duration::from_secs(10);
/// Servers and proxies close connections that nobody uses, the most hasty after 5 s. A request on its way to one that
/// is just being closed is lost.
const MAX_IDLE: Duration = Duration::from_secs(4);

/// An upload that makes no progress for this long has failed.
const WRITE_TIMEOUT: Duration = Duration::from_secs(60);

/// How a server is asked.
#[derive(Debug, Clone)]
pub struct HttpOptions {
    /// Longest wait for an answer to begin, and for each next piece of it.
    pub limit: Duration,
    /// Bytes of an answer that are taken at most.
    pub max_bytes: u64,
    /// Whether redirects are followed within the same machine, or are the answer. Others always are.
    pub follows_redirects: bool,
    /// Where to connect, whatever the server's name resolves to. Certificates are not checked then, nor is a
    /// proxy used: it is a machine that one knows, asked as if by its public name.
    pub address: Option<SocketAddr>,
}

/// For everyday calls: a collected result may be large.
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

/// An address with its connections, which clones share.
#[derive(Debug, Clone)]
pub(crate) struct Endpoint {
    pub(crate) host: Host,
    pub(crate) agent: ureq::Agent,
    pub(crate) via: Option<Proxy>,
    /// What a proxy in front of the server is shown.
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

    /// As this one, but for the path; or a new one.
    pub(crate) fn moved_to(&self, host: Host, options: &HttpOptions) -> Self {
        if host.origin() == self.host.origin() {
            let endpoint = self.clone();
            return Self { host, ..endpoint };
        }
        Self::new(host, options)
    }

    /// Whether a cluster server answers here. It is shown no key.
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
    let mut config = Config::builder()
        .http_status_as_error(false)
        .max_redirects(0)
        .max_redirects_will_error(false)
        .max_idle_age(MAX_IDLE)
        .timeout_connect(Some(CONNECT_LIMIT))
        .timeout_recv_response(Some(options.limit))
        .timeout_per_read(Some(options.limit))
        .timeout_per_write(Some(WRITE_TIMEOUT));
    if options.address.is_some() {
        let unchecked = TlsConfig::builder().disable_verification(true).build();
        config = config.tls_config(unchecked);
    } else if !host.is_plain() {
        let trusted = TlsConfig::builder().root_certs(trust::roots()).build();
        config = config.tls_config(trusted);
    }
    let forwards = via.filter(|proxy| proxy.forwards(host));
    if let Some(proxy) = forwards {
        let to = Meeting::Proxy(proxy.inner.uri().clone());
        let connector = DefaultConnector::default().chain(Forwarding::by(proxy));
        let config = config.proxy(None).build();
        return ureq::Agent::with_parts(config, connector, to);
    }
    let config = config.proxy(via.map(|proxy| proxy.inner.clone())).build();
    let to = options.address.map_or(Meeting::FileDigest, Meeting::Known);
    ureq::Agent::with_parts(config, DefaultConnector::default(), to)
}

/// Whom connections are made to.
#[derive(Debug)]
enum Meeting {
    /// Whoever has the name.
    FileDigest,
    /// Whoever has this address, whatever the name.
    Known(SocketAddr),
    /// A proxy, whatever the name.
    Proxy(Uri),
}

impl Resolver for Meeting {
    fn resolve(
        &self,
        uri: &Uri,
        config: &Config,
        timeout: NextTimeout,
    ) -> Result<ResolvedSocketAddrs, ureq::Error> {
        let system = DefaultResolver::default();
        match self {
            Self::FileDigest => system.resolve(uri, config, timeout),
            Self::Proxy(proxy) => system.resolve(proxy, config, timeout),
            Self::Known(address) => {
                let mut addresses = self.empty();
                addresses.push(*address);
                Ok(addresses)
            }
        }
    }
}

/// Scheme, name and port of an address.
pub(crate) fn origin_of(url: &str) -> &str {
    let authority = url.find("://").map_or(0, |at| at + 3);
    let path = url[authority..].find(['/', '?', '#']);
    path.map_or(url, |at| &url[..authority + at])
}

/// What a `Location` means in the answer to a request for `url`.
pub(crate) fn resolved(url: &str, location: &str) -> String {
    let location = location.split('#').next().unwrap_or_default();
    let origin = origin_of(url);
    if location.contains("://") {
        location.to_owned()
    } else if let Some(rest) = location.strip_prefix("//") {
        let scheme = origin.split("//").next().unwrap_or_default();
        format!("{scheme}//{rest}")
    } else if location.starts_with('/') {
        format!("{origin}{location}")
    } else {
        let path = url.split(['?', '#']).next().unwrap_or_default();
        let folder = path[origin.len()..]
            .rfind('/')
            .map_or(path, |at| &path[..origin.len() + at]);
        format!("{folder}/{location}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_location_may_leave_out_what_stays() {
        let url = "http://h:1/grid/api/jobs?x=1";
        for (location, meant) in [
            ("https://h/x?y=/z#top", "https://h/x?y=/z"),
            ("//h:2/x", "http://h:2/x"),
            ("/client", "http://h:1/client"),
            ("jobs/", "http://h:1/grid/api/jobs/"),
        ] {
            assert_eq!(resolved(url, location), meant);
        }
        assert_eq!(resolved("http://h", "x"), "http://h/x");
        assert_eq!(origin_of("https://h?x"), "https://h");
    }
}
