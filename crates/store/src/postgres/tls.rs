//! TLS for database connections, with libpq's levels of certificate verification.

use std::error::Error as StdError;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
};
use x509_cert::der::Decode;
use x509_cert::{Certificate, TbsCertificate, Version};

#[derive(Debug, Default)]
pub(super) struct TlsOptions {
    pub(super) verification: Verification,
    /// The files of a client certificate and its key.
    pub(super) identity: Option<(PathBuf, PathBuf)>,
}

/// The checks on the server's certificate. A path names a PEM file of trusted certificates.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) enum Verification {
    #[default]
    None,
    Chain(PathBuf),
    ChainAndName(PathBuf),
    /// Chain and host name, against the system's CAs.
    System,
}

impl TlsOptions {
    /// Reads the files that the options name.
    pub(super) fn client_config(&self) -> Result<ClientConfig, Box<dyn StdError>> {
        #[expect(deprecated, reason = "Cargo.toml says why this is ring")]
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let own = |trusted: Option<Vec<_>>| {
            Arc::new(Verifier {
                trusted,
                checks_name: matches!(self.verification, Verification::ChainAndName(_)),
                algorithms: provider.signature_verification_algorithms,
            })
        };
        let verifier: Arc<dyn ServerCertVerifier> = match &self.verification {
            Verification::None => own(None),
            Verification::Chain(file) | Verification::ChainAndName(file) => {
                own(Some(read_certificates("sslrootcert", file)?))
            }
            Verification::System => {
                let system = rustls_platform_verifier::Verifier::new(Arc::clone(&provider));
                Arc::new(system.map_err(|error| {
                    format!(
                        "cannot load the system's CA certificates ({error}); set sslrootcert=FILE"
                    )
                })?)
            }
        };
        let builder = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()?
            .dangerous()
            .with_custom_certificate_verifier(verifier);
        let mut config = match &self.identity {
            None => builder.with_no_client_auth(),
            Some((certificate, key)) => {
                let key = PrivateKeyDer::from_pem_file(key)
                    .map_err(|error| format!("cannot read sslkey {}: {error}", key.display()))?;
                builder.with_client_auth_cert(read_certificates("sslcert", certificate)?, key)?
            }
        };
        // PostgreSQL requires it with `sslnegotiation=direct`.
        config.alpn_protocols = vec![b"postgresql".to_vec()];
        Ok(config)
    }
}

fn read_certificates(option: &str, file: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    let read = CertificateDer::pem_file_iter(file).and_then(Iterator::collect::<Result<Vec<_>, _>>);
    match read {
        Ok(all) if all.is_empty() => Err(format!(
            "{option} {} contains no PEM certificate",
            file.display()
        )),
        Ok(all) => Ok(all),
        Err(error) => Err(format!("cannot read {option} {}: {error}", file.display())),
    }
}

/// Unlike rustls's own verifier, it can skip the host name, and accepts the self-signed and X.509 version 1
/// certificates that the recipes in PostgreSQL's manual produce.
#[derive(Debug)]
struct Verifier {
    /// `None` accepts any certificate whose key the server holds.
    trusted: Option<Vec<CertificateDer<'static>>>,
    checks_name: bool,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let Some(trusted) = &self.trusted else {
            return Ok(ServerCertVerified::assertion());
        };
        let parsed = || match version_1(certificate) {
            Some(_) => Err(Error::General(
                "the database's certificate is X.509 version 1, which cannot be verified; \
                 reissue it with a subjectAltName extension"
                    .into(),
            )),
            None => ParsedCertificate::try_from(certificate),
        };
        if trusted.iter().any(|it| it == certificate) {
            let decoded =
                Certificate::from_der(certificate).map_err(|_| CertificateError::BadEncoding)?;
            let expiry = decoded
                .tbs_certificate()
                .validity()
                .not_after
                .to_unix_duration();
            if now.as_secs() > expiry.as_secs() {
                return Err(CertificateError::Expired.into());
            }
        } else {
            let mut roots = RootCertStore::empty();
            roots.add_parsable_certificates(trusted.iter().cloned());
            let algorithms = self.algorithms.all;
            verify_server_cert_signed_by_trust_anchor(
                &parsed()?,
                &roots,
                intermediates,
                now,
                algorithms,
            )?;
        }
        if self.checks_name {
            verify_server_name(&parsed()?, name)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        match version_1(certificate) {
            Some(certificate) => self.verify_by_key(message, &certificate, signature),
            None => verify_tls12_signature(message, certificate, signature, &self.algorithms),
        }
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        match version_1(certificate) {
            Some(certificate) => self.verify_by_key(message, &certificate, signature),
            None => verify_tls13_signature(message, certificate, signature, &self.algorithms),
        }
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

impl Verifier {
    /// Checks the handshake signature against the bare public key of a certificate that rustls cannot parse.
    fn verify_by_key(
        &self,
        message: &[u8],
        certificate: &TbsCertificate,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let key = certificate
            .subject_public_key_info()
            .subject_public_key
            .raw_bytes();
        let schemes = self.algorithms.mapping.iter();
        let is_valid = schemes
            .filter(|(scheme, _)| *scheme == signed.scheme)
            .flat_map(|(_, algorithms)| *algorithms)
            .any(|it| {
                it.verify_signature(key, message, signed.signature())
                    .is_ok()
            });
        match is_valid {
            true => Ok(HandshakeSignatureValid::assertion()),
            false => Err(CertificateError::BadSignature.into()),
        }
    }
}

fn version_1(certificate: &CertificateDer<'_>) -> Option<TbsCertificate> {
    let decoded = Certificate::from_der(certificate).ok()?;
    let fields = decoded.tbs_certificate();
    (fields.version() == Version::V1).then(|| fields.clone())
}
