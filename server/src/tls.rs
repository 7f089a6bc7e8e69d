//! HTTPS without a proxy: TLS handshakes, with a certificate from files, from an ACME CA, or signed by the server itself.

mod acme;
mod certificate;
mod files;
mod pem;
mod resolver;
mod self_signed;
pub(crate) mod settings;
mod storage;

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rustls::ServerConfig;
use rustls::sign::SingleCertAndKey;
use shared::ids::Digest32;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::LazyConfigAcceptor;
use tokio_rustls::server::TlsStream;

use acme::Acme;
use files::CertificateFiles;
use resolver::{ACME_PROTOCOL, Resolver};
use self_signed::{Issued, SelfSigned};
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
pub(crate) struct Acceptor {
    config: Arc<ServerConfig>,
    /// Replaces the resolver of `config`, which cannot see a connection's address.
    self_signed: Option<Arc<SelfSigned>>,
}

/// The origin of the certificate that an [`Acceptor`] presents.
#[derive(Debug)]
pub(crate) enum CertificateSource {
    Files(CertificateFiles),
    Acme(Acme),
    /// Has the certificate that the address of invites had at the start.
    SelfSigned(Arc<Issued>),
}

/// Loads the certificate, without using the network. A server that other machines can reach has a self-signed one by
/// default, so that they need not send keys over plain HTTP. `None` for plain HTTP on loopback.
pub(crate) fn open(
    settings: &TlsSettings,
    data_dir: &Path,
    listener: SocketAddr,
) -> anyhow::Result<Option<(Acceptor, CertificateSource)>> {
    if !settings.is_on() && listener.ip().is_loopback() {
        return Ok(None);
    }
    let resolver = Arc::<Resolver>::default();
    let provider = sdk::crypto_provider();
    let mut config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_cert_resolver(resolver.clone());
    config.alpn_protocols = vec![b"http/1.1".into(), b"http/1.0".into(), ACME_PROTOCOL.into()];
    let mut self_signed = None;
    let source = match (&settings.cert_file, &settings.key_file) {
        _ if settings.is_self_signed || !settings.is_on() => {
            let all = self_signed.insert(Arc::new(SelfSigned::open(data_dir, listener)?));
            CertificateSource::SelfSigned(all.for_invites()?)
        }
        (Some(chain), Some(key)) => {
            let files = CertificateFiles::open(chain, key, &settings.domains, resolver);
            CertificateSource::Files(files?)
        }
        _ => CertificateSource::Acme(Acme::open(settings, data_dir, resolver)?),
    };
    let acceptor = Acceptor {
        config: Arc::new(config),
        self_signed,
    };
    Ok(Some((acceptor, source)))
}

impl Acceptor {
    /// Returns the SHA-256 of the pinned certificate, if the server signs its own.
    pub(crate) fn fingerprint(&self) -> Option<Digest32> {
        self.self_signed.as_deref().map(SelfSigned::fingerprint)
    }

    /// Performs the handshake, which fails until there is a certificate. Returns `None` for a CA's validation request,
    /// which ends with the handshake. `local` is the address at which the connection has arrived.
    pub(crate) async fn accept<S: AsyncRead + AsyncWrite + Unpin>(
        &self,
        socket: S,
        local: IpAddr,
    ) -> io::Result<Option<TlsStream<S>>> {
        let started = LazyConfigAcceptor::new(Default::default(), socket).await?;
        let is_pinned = started.client_hello().server_name() == Some(sdk::PINNED_NAME);
        let config = self.config_at(local, is_pinned).await?;
        let stream = started.into_stream(config).await?;
        let is_validation = stream.get_ref().1.alpn_protocol() == Some(ACME_PROTOCOL);
        Ok((!is_validation).then_some(stream))
    }

    async fn config_at(&self, local: IpAddr, is_pinned: bool) -> io::Result<Arc<ServerConfig>> {
        let Some(self_signed) = self.self_signed.clone() else {
            return Ok(Arc::clone(&self.config));
        };
        let key = match is_pinned {
            true => Ok(Arc::clone(&self_signed.pinned)),
            false => tokio::task::spawn_blocking(move || self_signed.for_connection(local)).await?,
        };
        let key = key.inspect_err(|error| tracing::error!("{error:#}"));
        let mut config = ServerConfig::clone(&self.config);
        config.cert_resolver = Arc::new(SingleCertAndKey::from(key.map_err(io::Error::other)?));
        Ok(Arc::new(config))
    }
}

impl CertificateSource {
    /// Keeps the certificate current, forever. A new one applies to new connections only.
    pub(crate) async fn maintain(self) {
        match self {
            Self::Files(files) => files.reload_every(CHECK_INTERVAL).await,
            Self::Acme(acme) => acme.renew_when_due(CHECK_INTERVAL).await,
            // A handshake makes one if it finds none that is valid.
            Self::SelfSigned(_) => {}
        }
    }
}
