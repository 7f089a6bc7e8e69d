//! A certificate chain with its key and its validity period.

use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result, ensure};
use rustls::client::verify_server_name;
use rustls::crypto::ring::sign::any_supported_type;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::server::ParsedCertificate;
use rustls::sign::CertifiedKey;
use x509_cert::der::Decode;
use x509_cert::time::{Time, Validity};

/// A certificate whose key matches.
#[derive(Debug)]
pub(super) struct Certificate {
    pub(super) key: Arc<CertifiedKey>,
    validity: Validity,
}

impl Certificate {
    pub(super) fn new(
        chain: Vec<CertificateDer<'static>>,
        key: &PrivateKeyDer<'_>,
    ) -> Result<Self> {
        let key = any_supported_type(key).ok().context(
            "the key is not supported; use RSA with 2048 to 4096 bits, ECDSA P-256 or P-384, or Ed25519",
        )?;
        let key = CertifiedKey::new(chain, key);
        let own = key.end_entity_cert()?;
        let invalid = "the first certificate is not a valid X.509 v3 certificate";
        ParsedCertificate::try_from(own).context(invalid)?;
        let parsed = x509_cert::Certificate::from_der(own).ok();
        let validity = *parsed.context(invalid)?.tbs_certificate().validity();
        ensure!(
            key.keys_match().is_ok(),
            "the key does not match the certificate; the server's own certificate must come first in its file"
        );
        Ok(Self {
            key: Arc::new(key),
            validity,
        })
    }

    /// Returns the first of `domains` that the certificate does not cover.
    pub(super) fn missing<'d>(&self, domains: &'d [String]) -> Option<&'d str> {
        let covers = |domain: &str| {
            let own = ParsedCertificate::try_from(self.key.end_entity_cert().ok()?).ok()?;
            verify_server_name(&own, &ServerName::try_from(domain).ok()?).ok()
        };
        let mut domains = domains.iter().map(String::as_str);
        domains.find(|domain| covers(domain).is_none())
    }

    pub(super) const fn expires(&self) -> Time {
        self.validity.not_after
    }

    pub(super) fn is_expired(&self) -> bool {
        SystemTime::now() > UNIX_EPOCH + self.expires().to_unix_duration()
    }

    /// Returns whether it is valid from now until `time` has passed.
    pub(super) fn is_valid_for(&self, time: Duration) -> bool {
        let now = SystemTime::now();
        let [start, end] = [self.validity.not_before, self.validity.not_after];
        UNIX_EPOCH + start.to_unix_duration() <= now
            && now + time <= UNIX_EPOCH + end.to_unix_duration()
    }

    /// Returns whether renewal is due: two thirds of the lifetime have passed.
    pub(super) fn is_due(&self) -> bool {
        let start = self.validity.not_before.to_unix_duration();
        let lifetime = self.expires().to_unix_duration().saturating_sub(start);
        SystemTime::now() >= UNIX_EPOCH + start + lifetime * 2 / 3
    }
}
