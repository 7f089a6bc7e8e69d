//! The URLs of a server that speaks HTTPS itself.

/// The domains and port under which clients reach the server.
#[derive(Debug, Clone)]
pub(crate) struct HttpsSite {
    /// Empty without `TLS_DOMAIN`.
    pub domains: Vec<String>,
    pub port: u16,
    pub is_self_signed: bool,
}

impl HttpsSite {
    /// Returns the origin for links, or `None` without a domain.
    pub(crate) fn origin(&self) -> Option<String> {
        self.domains.first().map(|domain| self.origin_at(domain))
    }

    /// Returns whether the certificate covers this host, which is assumed if no domain is configured.
    pub(crate) fn serves(&self, host: &str) -> bool {
        self.domains.is_empty() || self.domains.iter().any(|domain| domain == host)
    }

    /// Returns the origin for a client that asked for `host`: with that host if it is served, or else with the first
    /// domain.
    pub(crate) fn origin_for(&self, host: &str) -> String {
        let other = self.origin().filter(|_| !self.serves(host));
        other.unwrap_or_else(|| self.origin_at(host))
    }

    fn origin_at(&self, host: &str) -> String {
        let host = match host.contains(':') {
            true => format!("[{host}]"),
            false => host.to_owned(),
        };
        match self.port {
            443 => format!("https://{host}"),
            port => format!("https://{host}:{port}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn origins_name_a_domain_and_omit_the_default_port() {
        let mut site = HttpsSite {
            domains: vec!["a.test".into(), "b.test".into()],
            port: 443,
            is_self_signed: false,
        };
        assert_eq!(site.origin().unwrap(), "https://a.test");
        assert_eq!(site.origin_for("b.test"), "https://b.test");
        assert_eq!(site.origin_for("192.0.2.1"), "https://a.test");
        (site.domains, site.port) = (Vec::new(), 8443);
        assert_eq!(site.origin(), None);
        assert_eq!(site.origin_for("fd00::1"), "https://[fd00::1]:8443");
    }
}
