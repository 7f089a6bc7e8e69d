//! Chooses the certificate for a handshake: the server's own, or the response to a TLS-ALPN-01 challenge (RFC 8737).

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rcgen::{CertificateParams, CustomExtension, KeyPair};
use rustls::crypto::ring::sign::any_supported_type;
use rustls::pki_types::PrivatePkcs8KeyDer;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;

use super::certificate::Certificate;

/// The ALPN protocol of a CA's validation request.
pub(super) const ACME_PROTOCOL: &[u8] = b"acme-tls/1";

#[derive(Debug, Default)]
pub(super) struct Resolver(Mutex<Certificates>);

#[derive(Debug, Default)]
struct Certificates {
    own: Option<Arc<CertifiedKey>>,
    /// Challenge certificates, by domain.
    challenges: HashMap<String, Arc<CertifiedKey>>,
}

impl Resolver {
    /// Presents this certificate from now on.
    pub(super) fn install(&self, certificate: &Certificate) {
        self.lock().own = Some(Arc::clone(&certificate.key));
        let expires = certificate.expires();
        match certificate.is_expired() {
            true => tracing::warn!(%expires, "the TLS certificate has expired; browsers reject it"),
            false => tracing::info!(%expires, "TLS certificate loaded"),
        }
    }

    /// Responds to validation requests for `domain` with the SHA-256 of a key authorization.
    pub(super) fn add_challenge(&self, domain: &str, digest: &[u8]) -> anyhow::Result<()> {
        let key = KeyPair::generate()?;
        let mut params = CertificateParams::new([domain.to_owned()])?;
        params.custom_extensions = vec![CustomExtension::new_acme_identifier(digest)];
        let chain = vec![params.self_signed(&key)?.into()];
        let key = any_supported_type(&PrivatePkcs8KeyDer::from(key.serialize_der()).into())?;
        let response = Arc::new(CertifiedKey::new(chain, key));
        self.lock().challenges.insert(domain.into(), response);
        Ok(())
    }

    pub(super) fn clear_challenges(&self) {
        self.lock().challenges.clear();
    }

    fn lock(&self) -> MutexGuard<'_, Certificates> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ResolvesServerCert for Resolver {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let certificates = self.lock();
        if hello.alpn().is_some_and(|all| all.eq([ACME_PROTOCOL])) {
            return certificates.challenges.get(hello.server_name()?).cloned();
        }
        certificates.own.clone()
    }
}
