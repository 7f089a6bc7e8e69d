//! HTTPS without a proxy: TLS handshakes, with a certificate from files or from an ACME CA.

mod acme;
mod certificate;
mod files;
mod pem;
mod resolver;
pub(crate) mod settings;
mod storage;

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rustls::ServerConfig;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use acme::Acme;
use files::CertificateFiles;
use resolver::{ACME_PROTOCOL, Resolver};
use settings::TlsSettings;

/// Interval at which the files and the renewal date are checked. One long timer would miss the time that the machine
/// spends suspended.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// Whether a connection that starts with this byte speaks TLS. No HTTP request does.
pub(crate) const fn is_handshake(first_byte: u8) -> bool {
    first_byte == 0x16
}

/// The server side of TLS handshakes.
#[derive(Debug, Clone)]
pub(crate) struct Acceptor(Arc<ServerConfig>);

/// The origin of the certificate that an [`Acceptor`] presents.
#[derive(Debug)]
pub(crate) enum CertificateSource {
    Files(CertificateFiles),
    Acme(Acme),
}

/// Loads the certificate, without using the network. `None` if HTTPS is off.
pub(crate) fn open(
    settings: &TlsSettings,
    data_dir: &Path,
) -> anyhow::Result<Option<(Acceptor, CertificateSource)>> {
    if !settings.is_on() {
        return Ok(None);
    }
    let resolver = Arc::<Resolver>::default();
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let mut config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_cert_resolver(resolver.clone());
    config.alpn_protocols = vec![b"http/1.1".into(), b"http/1.0".into(), ACME_PROTOCOL.into()];
    let source = match (&settings.cert_file, &settings.key_file) {
        (Some(chain), Some(key)) => {
            let files = CertificateFiles::open(chain, key, &settings.domains, resolver);
            CertificateSource::Files(files?)
        }
        _ => CertificateSource::Acme(Acme::open(settings, data_dir, resolver)?),
    };
    Ok(Some((Acceptor(Arc::new(config)), source)))
}

impl Acceptor {
    /// Performs the handshake, which fails until there is a certificate. Returns `None` for a CA's validation request,
    /// which ends with the handshake.
    pub(crate) async fn accept<S: AsyncRead + AsyncWrite + Unpin>(
        &self,
        socket: S,
    ) -> io::Result<Option<TlsStream<S>>> {
        let acceptor = TlsAcceptor::from(Arc::clone(&self.0));
        let stream = acceptor.accept(socket).await?;
        let is_validation = stream.get_ref().1.alpn_protocol() == Some(ACME_PROTOCOL);
        Ok((!is_validation).then_some(stream))
    }
}

impl CertificateSource {
    /// Keeps the certificate current, forever. A new one applies to new connections only.
    pub(crate) async fn maintain(self) {
        match self {
            Self::Files(files) => files.reload_every(CHECK_INTERVAL).await,
            Self::Acme(acme) => acme.renew_when_due(CHECK_INTERVAL).await,
        }
    }
}
