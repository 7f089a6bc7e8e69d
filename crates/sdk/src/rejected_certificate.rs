//! The reason why a server's certificate was rejected, and its remedy.

use rustls::CertificateError as Bad;

/// An explanation for users. Both parts start in lower case, and have no full stop.
#[derive(Debug)]
pub struct RejectedCertificate {
    pub problem: String,
    pub remedy: String,
}

impl RejectedCertificate {
    /// `name` is the host that the certificate had to cover.
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "an enum of another crate, which grows"
    )]
    pub fn explain(name: &str, cause: &Bad) -> Self {
        match cause {
            Bad::Expired | Bad::ExpiredContext { .. } => Self::new(
                "its certificate has expired",
                "renew it, and let the proxy load it; or set this machine's clock",
            ),
            Bad::NotValidYet | Bad::NotValidYetContext { .. } => Self::new(
                "its certificate is not valid yet",
                "set the clock of this machine, or of the one that made the certificate",
            ),
            Bad::NotValidForName | Bad::NotValidForNameContext { .. } => Self::new(
                format!("its certificate is for other names than {name}"),
                format!("set --host to a name in the certificate, or get one for {name}"),
            ),
            Bad::ApplicationVerificationFailure => Self::new(
                "its certificate does not have the fingerprint in the address, so no key was sent",
                "another machine may have that address now; ask the server's operator for the current one",
            ),
            Bad::UnknownIssuer => Self::new(
                "its certificate is not signed by a certificate authority (CA) that this machine trusts",
                format!(
                    "{USE_FINGERPRINT}. Otherwise let the proxy send the whole chain (fullchain.pem) of a public authority \
                     such as Let's Encrypt; a private CA must be trusted by every device, here by \
                     `update-ca-certificates` or SSL_CERT_FILE"
                ),
            ),
            Bad::Other(other) if is_ca_used_as_leaf(other) => Self::new(
                "its certificate is marked as that of a certificate authority (CA), as OpenSSL does by default",
                "make it again with `-addext basicConstraints=CA:FALSE`; then set \
                 SSL_CERT_FILE to a copy of the new certificate",
            ),
            // An outdated copy has the right name but another key. macOS and Windows report other errors in their own words.
            other => Self::new(
                format!("its certificate is not accepted: {other}"),
                format!(
                    "{USE_FINGERPRINT}. Otherwise get one from a public authority such as Let's Encrypt"
                ),
            ),
        }
    }

    fn new(problem: impl Into<String>, remedy: impl Into<String>) -> Self {
        Self {
            problem: problem.into(),
            remedy: remedy.into(),
        }
    }
}

const USE_FINGERPRINT: &str =
    "for `cluster up`, use the whole address that it prints for keys, which ends in #sha256=…";

fn is_ca_used_as_leaf(error: &rustls::OtherError) -> bool {
    matches!(
        error.0.downcast_ref(),
        Some(webpki::Error::CaUsedAsEndEntity)
    )
}
