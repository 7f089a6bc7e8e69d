//! Encrypted connections, as other programs understand `sslmode`: `require` encrypts, `verify-full` and `verify-ca`
//! also check who answers.

use std::fmt;
use std::sync::Arc;

use rustls::{ClientConfig, Error, RootCertStore};
use rustls_platform_verifier::BuilderVerifierExt;
use tokio_postgres_rustls::MakeRustlsConnect;

/// Makes encrypted connections.
#[derive(Clone)]
pub(super) struct Connector(pub(super) MakeRustlsConnect);

impl fmt::Debug for Connector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Connector")
    }
}

/// What connects to the database at an address, and the address as the parser knows it.
pub(super) fn of_address(url: &str) -> (String, Connector) {
    let checked = ["sslmode=verify-full", "sslmode=verify-ca"];
    let is_checked = checked.iter().any(|mode| url.contains(mode));
    let url = checked.iter().fold(url.to_owned(), |url, mode| {
        url.replace(mode, "sslmode=require")
    });
    let config = match is_checked {
        true => checking(),
        false => sdk::tls_with_anybody(),
    };
    let config = config.expect("the provider knows the usual versions");
    (url, Connector(MakeRustlsConnect::new(config)))
}

/// Believes the authorities of this machine. Without any of them nobody is believed.
fn checking() -> Result<ClientConfig, Error> {
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let builder =
        ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions()?;
    let config = match builder.clone().with_platform_verifier() {
        Ok(config) => config,
        Err(_) => builder.with_root_certificates(RootCertStore::empty()),
    };
    Ok(config.with_no_client_auth())
}
