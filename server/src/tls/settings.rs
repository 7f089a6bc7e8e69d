//! HTTPS settings.

use std::path::PathBuf;

use axum::http::Uri;
use rustls::pki_types::DnsName;

use crate::settings::{Reader, flag, optional, settings, text, verbatim};

/// The default of `PORT` when HTTPS is on.
pub(crate) const HTTPS_PORT: u16 = 443;
const HTTP_PORT: u16 = 80;

settings! {
    /// HTTPS without a proxy.
    #[derive(Debug, Clone)]
    pub struct TlsSettings: "HTTPS";

    /// Serves HTTPS for these domains; links use the first. Without certificate files, the certificate comes from an
    /// ACME CA, whose terms of service you thereby accept. Its short flag is --domain.
    TLS_DOMAIN = "", text("domain names in ASCII separated by commas, such as example.org: no URL, port, IP address or wildcard", domains) => domains: Vec<String>;
    /// Serves HTTPS with this certificate, followed by its chain, instead of using ACME. Reloaded when it changes.
    TLS_CERT_FILE = "", text("the path of a PEM file", optional) => cert_file: Option<PathBuf>;
    /// Private key of TLS_CERT_FILE, without a passphrase.
    TLS_KEY_FILE = "", text("the path of a PEM file", optional) => key_file: Option<PathBuf>;
    /// Redirects plain HTTP to HTTPS with a certificate that the server makes and keeps, about which browsers warn.
    /// Otherwise, a server without another certificate uses that one only for keys and groups.
    TLS_SELF_SIGNED = "false", flag() => is_self_signed: bool;
    /// Second port, which redirects HTTP to HTTPS; auto is 80 if HTTPS is on port 443, and otherwise off.
    TLS_REDIRECT_PORT = "auto", text("auto, off, or a port from 1 to 65535", redirect_port) => redirect_port: RedirectPort;
    /// Contact address for the ACME account.
    ACME_EMAIL = "", text("empty, or one e-mail address", optional) => email: Option<String>;
    /// Directory of the ACME CA; the default is Let's Encrypt.
    ACME_DIRECTORY_URL = "https://acme-v02.api.letsencrypt.org/directory", text("an https URL", verbatim) => directory_url: String;
    /// Root certificates to trust for ACME_DIRECTORY_URL instead of the system's, for a private CA.
    ACME_CA_FILE = "", text("the path of a PEM file", optional) => ca_file: Option<PathBuf>;
}

/// The value of `TLS_REDIRECT_PORT`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RedirectPort {
    Auto,
    Off,
    Port(u16),
}

impl TlsSettings {
    /// Whether the server speaks only HTTPS to other machines.
    pub(crate) const fn is_on(&self) -> bool {
        !self.domains.is_empty() || self.cert_file.is_some() || self.is_self_signed
    }

    /// Returns the port that redirects HTTP to HTTPS, if there is one besides `https_port`.
    pub(crate) fn redirect_port(&self, https_port: u16) -> Option<u16> {
        let port = match self.redirect_port {
            RedirectPort::Auto => (https_port == HTTPS_PORT).then_some(HTTP_PORT),
            RedirectPort::Off => None,
            RedirectPort::Port(port) => Some(port),
        };
        port.filter(|port| self.is_on() && *port != https_port)
    }

    /// Reports contradictions. `ACME_*` is checked only if HTTPS is on, because a proxy that shares the env file may
    /// use the same names.
    pub(crate) fn check(&self, reader: &mut Reader<'_>) {
        let (chain, key) = (&TLS_CERT_FILE.setting, &TLS_KEY_FILE.setting);
        match (&self.cert_file, &self.key_file) {
            _ if self.is_self_signed => {
                let expected = "unset with TLS_SELF_SIGNED (`cluster up --https`), which makes its own certificate";
                for (other, is_set) in [
                    (&TLS_DOMAIN.setting, !self.domains.is_empty()),
                    (chain, self.cert_file.is_some()),
                    (key, self.key_file.is_some()),
                ] {
                    if is_set {
                        reader.reject(other, expected.into());
                    }
                }
            }
            (Some(_), None) => reader.reject(key, format!("set together with {}", chain.name)),
            (None, Some(_)) => reader.reject(chain, format!("set together with {}", key.name)),
            (Some(_), Some(_)) => {
                let expected = "unset with TLS_CERT_FILE: use either certificate files or ACME";
                for acme in [
                    ACME_EMAIL.setting,
                    ACME_DIRECTORY_URL.setting,
                    ACME_CA_FILE.setting,
                ] {
                    if reader.is_given(&acme) {
                        reader.reject(&acme, expected.into());
                    }
                }
            }
            (None, None) if self.is_on() => {
                if !self.email.as_deref().is_none_or(is_email) {
                    reader.reject(&ACME_EMAIL.setting, ACME_EMAIL.setting.expected());
                }
                let url = self.directory_url.parse::<Uri>();
                if !url.is_ok_and(|url| url.scheme_str() == Some("https")) {
                    let setting = &ACME_DIRECTORY_URL.setting;
                    reader.reject(setting, setting.expected());
                }
            }
            (None, None) => {}
        }
    }
}

fn domains(text: &str) -> Option<Vec<String>> {
    let mut domains = Vec::new();
    for name in text.split([',', ' ']).filter(|name| !name.is_empty()) {
        DnsName::try_from(name).ok()?;
        let name = name.trim_end_matches('.').to_ascii_lowercase();
        if !domains.contains(&name) {
            domains.push(name);
        }
    }
    (text.is_empty() || !domains.is_empty()).then_some(domains)
}

fn redirect_port(text: &str) -> Option<RedirectPort> {
    match text {
        "auto" => Some(RedirectPort::Auto),
        "off" => Some(RedirectPort::Off),
        "0" => None,
        port => port.parse().ok().map(RedirectPort::Port),
    }
}

fn is_email(text: &str) -> bool {
    text.split_once('@').is_some_and(|(name, domain)| {
        !name.is_empty() && !name.contains([' ', ',', ':']) && DnsName::try_from(domain).is_ok()
    })
}
