//! WebSocket health check. It connects as the worker page does and requires a pong, because some proxies respond with
//! 101 and then forward nothing.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::Arc;

use anyhow::{Context, Result, bail};
use rustls::pki_types::ServerName;
use rustls::{ClientConnection, StreamOwned};
use shared::wire::SUBPROTOCOL;
use tungstenite::client::IntoClientRequest;
use tungstenite::http::header::{ORIGIN, SEC_WEBSOCKET_PROTOCOL};
use tungstenite::{HandshakeError, Message};

use super::site::{Site, TIMEOUT};

const PING: &[u8] = b"deploy";
/// Frames that may precede the pong.
const MAX_FRAMES: usize = 8;

/// The stream under a WebSocket.
trait Stream: Read + Write {}
impl<T: Read + Write> Stream for T {}

/// Opens a WebSocket and waits for a pong.
pub(super) fn check(site: &Site) -> Result<()> {
    let url = format!("{}/ws/worker", site.url().replacen("http", "ws", 1));
    let mut request = url.into_client_request()?;
    let headers = request.headers_mut();
    headers.insert(SEC_WEBSOCKET_PROTOCOL, SUBPROTOCOL.parse()?);
    headers.insert(ORIGIN, site.origin().parse()?);
    let mut socket = match tungstenite::client(request, connect(site)?) {
        Ok((socket, _)) => socket,
        Err(HandshakeError::Failure(tungstenite::Error::Http(response))) => bail!(
            "the WebSocket handshake got status {}: make the web server forward Upgrade, Connection and Host",
            response.status()
        ),
        Err(HandshakeError::Failure(error)) => return Err(error.into()),
        Err(HandshakeError::Interrupted(_)) => bail!("no response to the WebSocket handshake"),
    };
    socket.send(Message::Ping(PING.into()))?;
    for _ in 0..MAX_FRAMES {
        let frame = socket.read().context("no response to a WebSocket ping")?;
        if matches!(frame, Message::Pong(payload) if payload == PING) {
            return Ok(());
        }
    }
    bail!("no response to a WebSocket ping")
}

fn connect(site: &Site) -> Result<Box<dyn Stream>> {
    let tcp = TcpStream::connect_timeout(&site.address(), TIMEOUT)?;
    tcp.set_read_timeout(Some(TIMEOUT))?;
    tcp.set_write_timeout(Some(TIMEOUT))?;
    let Some(authority) = site.origin().strip_prefix("https://") else {
        return Ok(Box::new(tcp));
    };
    let config = sdk::tls_unverified()?;
    let name = authority.split(':').next().unwrap_or(authority).to_owned();
    let session = ClientConnection::new(Arc::new(config), ServerName::try_from(name)?)?;
    Ok(Box::new(StreamOwned::new(session, tcp)))
}
