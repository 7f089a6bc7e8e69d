//! TLS configuration, with the certificate authorities that the operating system trusts, a copy of a server's own
//! certificate, or the fingerprint in its address.

use std::sync::{Arc, OnceLock};

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, InvalidDnsNameError, ServerName, UnixTime};
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme,
};
use rustls_platform_verifier::Verifier;
use shared::ids::Digest32;
use ureq::tls::{Certificate, RootCerts, TlsConfig, TlsConfigBuilder};
use webpki::EndEntityCert;

use crate::host::Host;

/// The server name (SNI) with which a client that has a fingerprint asks for the server's pinned certificate. Unlike
/// those for browsers, that one is the same at every address, and is never renewed.
pub const PINNED_NAME: &str = "pinned.cluster.invalid";

/// Returns the cryptography of every TLS connection but those to PostgreSQL.
#[expect(deprecated, reason = "Cargo.toml says why this is ring")]
pub fn crypto_provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

/// Returns the system's verifier; `None` if it has no CAs, as in a small container. Callers then use the bundled roots.
fn of_machine() -> Option<Arc<Verifier>> {
    static KNOWN: OnceLock<Option<Arc<Verifier>>> = OnceLock::new();
    let read = || Verifier::new(crypto_provider()).ok().map(Arc::new);
    KNOWN.get_or_init(read).clone()
}

/// Starts a TLS configuration for `ureq`, which is built without cryptography of its own.
pub fn agent_tls() -> TlsConfigBuilder {
    TlsConfig::builder().unversioned_rustls_crypto_provider(crypto_provider())
}

/// Returns the trusted CAs in the form that `ureq` takes.
pub fn roots() -> RootCerts {
    match of_machine() {
        Some(_) => RootCerts::PlatformVerifier,
        None => RootCerts::WebPki,
    }
}

/// Returns the self-signed certificates in `SSL_CERT_FILE` that name `host`. The verifiers of macOS and Windows ignore
/// that variable. Its other certificates must not replace theirs, because tools such as conda set it unasked.
fn copies_for(host: &Host) -> Vec<CertificateDer<'static>> {
    let file = std::env::var_os("SSL_CERT_FILE");
    let all = file.and_then(|file| CertificateDer::pem_file_iter(file).ok());
    let is_its_own = |certificate: &CertificateDer<'_>| {
        let name = ServerName::try_from(host.name());
        let (Ok(name), Ok(parsed)) = (name, EndEntityCert::try_from(certificate)) else {
            return false;
        };
        parsed.issuer() == parsed.subject()
            && parsed.verify_is_valid_for_subject_name(&name).is_ok()
    };
    let all = all.into_iter().flatten().map_while(Result::ok);
    all.filter(is_its_own).collect()
}

/// As [`roots`], but the server's own certificate if the user has a copy of it.
pub(crate) fn roots_for(host: &Host) -> RootCerts {
    let copies = copies_for(host);
    match copies.is_empty() {
        true => roots(),
        false => (copies.iter().map(|it| Certificate::from_der(it).to_owned())).into(),
    }
}

/// Returns a TLS configuration that trusts the same certificates as API calls, for callers that open their own sockets.
pub fn tls(host: &Host) -> Result<ClientConfig, rustls::Error> {
    if host.fingerprint().is_some() {
        return by_fingerprint(host.fingerprint());
    }
    let provider = crypto_provider();
    let config =
        ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions()?;
    let mut copies = RootCertStore::empty();
    copies.add_parsable_certificates(copies_for(host));
    let config = match of_machine() {
        _ if !copies.is_empty() => config.with_root_certificates(copies),
        Some(verifier) => {
            let verifier: Arc<dyn ServerCertVerifier> = verifier;
            config
                .dangerous()
                .with_custom_certificate_verifier(verifier)
        }
        None => config.with_root_certificates(RootCertStore {
            roots: webpki_roots::TLS_SERVER_ROOTS.to_vec(),
        }),
    };
    Ok(config.with_no_client_auth())
}

/// Returns the server name for a handshake with the configuration of [`tls`].
pub fn tls_name(host: &Host) -> Result<ServerName<'static>, InvalidDnsNameError> {
    let name = host.fingerprint().map_or(host.name(), |_| PINNED_NAME);
    name.to_owned().try_into()
}

/// Returns a TLS configuration that does not verify the server's certificate.
pub fn tls_unverified() -> Result<ClientConfig, rustls::Error> {
    by_fingerprint(None)
}

fn by_fingerprint(expected: Option<Digest32>) -> Result<ClientConfig, rustls::Error> {
    let provider = crypto_provider();
    let config = ClientConfig::builder_with_provider(Arc::clone(&provider))
        .with_safe_default_protocol_versions()?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(ByFingerprint { provider, expected }));
    Ok(config.with_no_client_auth())
}

/// A verifier that ignores a certificate's names, dates and issuer, but still checks the handshake signature.
#[derive(Debug)]
struct ByFingerprint {
    provider: Arc<CryptoProvider>,
    /// The SHA-256 of the only acceptable certificate; `None` accepts any.
    expected: Option<Digest32>,
}

impl ServerCertVerifier for ByFingerprint {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        match self
            .expected
            .is_none_or(|it| it == Digest32::of(certificate))
        {
            true => Ok(ServerCertVerified::assertion()),
            false => Err(CertificateError::ApplicationVerificationFailure.into()),
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let known = &self.provider.signature_verification_algorithms;
        verify_tls12_signature(message, certificate, signature, known)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let known = &self.provider.signature_verification_algorithms;
        verify_tls13_signature(message, certificate, signature, known)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.provider
            .signature_verification_algorithms
            .supported_schemes()
    }
}
