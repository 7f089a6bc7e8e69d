//! TLS for `ureq` to a server whose address has a fingerprint.
//!
//! `ureq` takes neither a verifier nor a server name, so this connector makes those connections itself.

use std::io::{Read, Write};
use std::sync::Arc;

use rustls::{ClientConnection, StreamOwned};
use ureq::Error;
use ureq::http::Uri;
use ureq::unversioned::transport::{
    Buffers, ConnectProxyConnector, ConnectionDetails, Connector, Either, LazyBuffers, NextTimeout,
    RustlsConnector, SocksConnector, TcpConnector, Transport, TransportAdapter,
};

use crate::host::Host;
use crate::proxy::Proxy;
use crate::trust;

/// Returns a connector that accepts only the certificate in the address of `host`.
pub(crate) fn connector(host: &Host, via: Option<&Proxy>) -> impl Connector + use<> {
    ().chain(SocksConnector::default())
        .chain(ConnectProxyConnector::default())
        .chain(TcpConnector::default())
        .chain(Pinning {
            host: host.clone(),
            proxy: via.map(|proxy| proxy.inner.uri().clone()),
        })
        // For the connection to an HTTPS proxy.
        .chain(RustlsConnector::default())
}

#[derive(Debug)]
struct Pinning {
    host: Host,
    proxy: Option<Uri>,
}

impl<T: Transport> Connector<T> for Pinning {
    type Out = Either<T, Pinned>;

    fn connect(
        &self,
        details: &ConnectionDetails<'_>,
        chained: Option<T>,
    ) -> Result<Option<Self::Out>, Error> {
        let Some(transport) = chained else {
            return Ok(None);
        };
        // A tunnel opens its connection to the proxy through this chain too.
        if self.proxy.as_ref() == Some(details.uri) {
            return Ok(Some(Either::A(transport)));
        }
        let name = trust::tls_name(&self.host).map_err(|_| Error::Tls("invalid server name"))?;
        let mut session = ClientConnection::new(Arc::new(trust::tls(&self.host)?), name)?;
        let mut socket = TransportAdapter::new(transport.boxed(), details.current_time.clone());
        socket.set_timeout(details.timeout);
        session.complete_io(&mut socket)?;
        let config = details.config;
        Ok(Some(Either::B(Pinned {
            buffers: LazyBuffers::new(config.input_buffer_size(), config.output_buffer_size()),
            tls: Box::new(StreamOwned::new(session, socket)),
        })))
    }
}

/// A connection whose handshake has shown the expected certificate.
struct Pinned {
    buffers: LazyBuffers,
    tls: Box<StreamOwned<ClientConnection, TransportAdapter>>,
}

impl std::fmt::Debug for Pinned {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Pinned").finish_non_exhaustive()
    }
}

impl Transport for Pinned {
    fn buffers(&mut self) -> &mut dyn Buffers {
        &mut self.buffers
    }

    fn transmit_output(&mut self, amount: usize, timeout: NextTimeout) -> Result<(), Error> {
        self.tls.sock.set_timeout(timeout);
        self.tls.write_all(&self.buffers.output()[..amount])?;
        // Only the flush reports an error of the socket.
        Ok(self.tls.flush()?)
    }

    fn await_input(&mut self, timeout: NextTimeout) -> Result<bool, Error> {
        self.tls.sock.set_timeout(timeout);
        let bytes = self.tls.read(self.buffers.input_append_buf())?;
        self.buffers.input_appended(bytes);
        Ok(bytes > 0)
    }

    fn is_open(&mut self) -> bool {
        self.tls.sock.get_mut().is_open()
    }

    fn is_tls(&self) -> bool {
        true
    }
}
