//! The WebSocket and Origin checks.
//!
//! They do a real handshake and wait for a pong, because some proxies respond with 101 and then forward nothing. No
//! hello is sent, so the doctor does not become a worker.

use std::io::{Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use rustls::{ClientConfig, ClientConnection, StreamOwned};
use sdk::{Host, Proxy};
use shared::wire::SUBPROTOCOL;
use tungstenite::client::IntoClientRequest;
use tungstenite::error::ProtocolError;
use tungstenite::http::HeaderValue;
use tungstenite::http::header::{AUTHORIZATION, LOCATION, ORIGIN, SEC_WEBSOCKET_PROTOCOL};
use tungstenite::{HandshakeError, Message, WebSocket};

use super::finding::Finding;
use crate::commands::doctor::unreachable::{REQUEST_TIMEOUT, bypass_advice, tls_failed};

const PATH: &str = "/ws/worker";
const PING: &[u8] = b"doctor";
/// The number of frames that are read while waiting for the pong.
const MAX_FRAMES: usize = 8;
/// Limit on the head of a proxy's response to CONNECT.
const MAX_HEAD_BYTES: usize = 16 << 10;
/// The advice for a proxy that does not forward WebSocket upgrades.
const PASS_UPGRADE: &str = "let the proxy pass the upgrade on; nginx: proxy_http_version 1.1; \
     proxy_set_header Upgrade $http_upgrade; proxy_set_header Connection \"upgrade\";";

/// A TCP or TLS stream.
trait Stream: Read + Write {}
impl<T: Read + Write> Stream for T {}

/// The reason why a WebSocket handshake failed.
#[derive(Debug)]
enum Closed {
    /// The status was not 101.
    Status {
        status: u16,
        is_json: bool,
        location: Option<String>,
    },
    /// The status was 101, but the response lacks the subprotocol.
    NoSubprotocol,
    /// A connection or protocol error, already diagnosed.
    Broken(Finding),
}

/// Returns two findings: on a handshake without an `Origin` header, and on one with the server's origin.
pub(super) fn check(host: &Host, via: Option<&Proxy>) -> [Finding; 2] {
    if let Some(proxy) = via.filter(|proxy| proxy.tunnel().is_none()) {
        let why = format!(
            "{} names a proxy of another kind than http, through which no socket is tried",
            proxy.variable
        );
        return [Finding::skipped(why.clone()), Finding::skipped(why)];
    }
    let opened = open(host, None, via).map(|mut socket| echo(&mut socket));
    match opened {
        Ok(Ok(())) => [
            Finding::ok(format!("{PATH} opens, and a ping comes back")),
            check_origin(host, via),
        ],
        Ok(Err(finding)) => [finding, Finding::skipped("needs a socket that works")],
        Err(closed) => [
            not_opened(host, closed),
            Finding::skipped("needs a socket that opens"),
        ],
    }
}

/// Opens a WebSocket with the `Origin` that a browser sends from the server's pages.
fn check_origin(host: &Host, via: Option<&Proxy>) -> Finding {
    let origin = host.origin();
    match open(host, Some(&origin), via) {
        Ok(_) => Finding::ok(format!("pages of {origin} may open it")),
        Err(Closed::Status {
            status: 403,
            is_json: true,
            ..
        }) => Finding::fail(
            format!("the server rejects Origin {origin} (403)"),
            format!(
                "let the proxy pass on the name that browsers use (nginx: proxy_set_header Host \
                 $http_host;), or set ALLOWED_ORIGINS={origin}"
            ),
        ),
        Err(closed) => not_opened(host, closed),
    }
}

fn open(
    host: &Host,
    origin: Option<&str>,
    via: Option<&Proxy>,
) -> Result<WebSocket<Box<dyn Stream>>, Closed> {
    let stream = connect(host, via).map_err(Closed::Broken)?;
    open_over(stream, host, origin)
}

fn open_over(
    stream: Box<dyn Stream>,
    host: &Host,
    origin: Option<&str>,
) -> Result<WebSocket<Box<dyn Stream>>, Closed> {
    let scheme = if host.is_plain() { "ws" } else { "wss" };
    let url = format!("{scheme}://{}{}{PATH}", host.authority(), host.base_path());
    let broken = |cause: &dyn std::fmt::Display| Closed::Broken(interrupted(host, cause));
    let mut request = url.into_client_request().map_err(|error| broken(&error))?;
    let headers = request.headers_mut();
    headers.insert(
        SEC_WEBSOCKET_PROTOCOL,
        HeaderValue::from_static(SUBPROTOCOL),
    );
    if let Some(login) = host.login() {
        let login = format!("Basic {}", BASE64.encode(login));
        let login = HeaderValue::from_str(&login).map_err(|error| broken(&error))?;
        headers.insert(AUTHORIZATION, login);
    }
    if let Some(origin) = origin {
        let origin = HeaderValue::from_str(origin).map_err(|error| broken(&error))?;
        headers.insert(ORIGIN, origin);
    }
    match tungstenite::client(request, stream) {
        Ok((socket, _)) => Ok(socket),
        Err(HandshakeError::Interrupted(_)) => Err(broken(&"no answer in time")),
        Err(HandshakeError::Failure(error)) => Err(closed(host, error)),
    }
}

#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "an enum of another crate, which grows"
)]
fn closed(host: &Host, error: tungstenite::Error) -> Closed {
    match error {
        tungstenite::Error::Http(response) => {
            let text = |name| {
                response
                    .headers()
                    .get(name)
                    .and_then(|value| value.to_str().ok())
            };
            Closed::Status {
                status: response.status().as_u16(),
                is_json: text(tungstenite::http::header::CONTENT_TYPE)
                    .is_some_and(|kind| kind.contains("json")),
                location: text(LOCATION).map(str::to_owned),
            }
        }
        tungstenite::Error::Protocol(ProtocolError::SecWebSocketSubProtocolError(_)) => {
            Closed::NoSubprotocol
        }
        other => Closed::Broken(interrupted(host, &other)),
    }
}

fn connect(host: &Host, via: Option<&Proxy>) -> Result<Box<dyn Stream>, Finding> {
    let tcp = match via.and_then(|proxy| Some((proxy, proxy.tunnel()?))) {
        None => connect_tcp((host.name(), host.port())),
        Some((proxy, tunnel)) => {
            let mut tcp = connect_tcp(tunnel.to);
            if let Ok(tcp) = &mut tcp {
                open_tunnel(tcp, host, proxy, &tunnel.login)?;
            }
            tcp
        }
    };
    let tcp = tcp.map_err(|error| interrupted(host, &error))?;
    if host.is_plain() {
        return Ok(Box::new(tcp));
    }
    let trusted = sdk::tls(host).map_err(|error| tls_failed(host, &error))?;
    Ok(Box::new(connect_tls(host, tcp, trusted)?))
}

/// Opens a CONNECT tunnel through the proxy, as browsers do for every WebSocket, even without TLS.
fn open_tunnel(
    tcp: &mut TcpStream,
    host: &Host,
    proxy: &Proxy,
    login: &str,
) -> Result<(), Finding> {
    let lost = |cause: &dyn std::fmt::Display| {
        let (variable, authority) = (proxy.variable, format!("{}:{}", host.name(), host.port()));
        Finding::fail(
            format!(
                "the proxy {proxy}, which {variable} names, opens no tunnel to {authority} ({cause}): no browser behind it \
                 can take part"
            ),
            format!(
                "serve the cluster over https on port 443, which proxies let through; or {}",
                bypass_advice(host, proxy)
            ),
        )
    };
    let (name, port) = (host.name(), host.port());
    let name = if name.contains(':') {
        format!("[{name}]")
    } else {
        name.to_owned()
    };
    let request = format!("CONNECT {name}:{port} HTTP/1.1\r\nHost: {name}:{port}\r\n{login}\r\n");
    tcp.write_all(request.as_bytes())
        .map_err(|error| lost(&error))?;
    let mut head = Vec::new();
    let mut byte = [0];
    while !head.ends_with(b"\r\n\r\n") && head.len() < MAX_HEAD_BYTES {
        tcp.read_exact(&mut byte).map_err(|error| lost(&error))?;
        head.push(byte[0]);
    }
    let head = String::from_utf8_lossy(&head);
    match head.split(' ').nth(1) {
        Some(status) if status.starts_with('2') => Ok(()),
        status => Err(lost(&format!("status {}", status.unwrap_or("unknown")))),
    }
}

fn connect_tcp(to: impl ToSocketAddrs) -> std::io::Result<TcpStream> {
    let mut failure = std::io::Error::other("the name has no address");
    for address in to.to_socket_addrs()? {
        match TcpStream::connect_timeout(&address, REQUEST_TIMEOUT) {
            Ok(tcp) => {
                tcp.set_read_timeout(Some(REQUEST_TIMEOUT))?;
                tcp.set_write_timeout(Some(REQUEST_TIMEOUT))?;
                return Ok(tcp);
            }
            Err(error) => failure = error,
        }
    }
    Err(failure)
}

fn connect_tls(
    host: &Host,
    mut tcp: TcpStream,
    trusted: ClientConfig,
) -> Result<StreamOwned<ClientConnection, TcpStream>, Finding> {
    let failed = |error: &(dyn std::error::Error + 'static)| match sdk::tls_error(error) {
        Some(error) => tls_failed(host, error),
        None => interrupted(host, &error),
    };
    let name = sdk::tls_name(host).map_err(|error| failed(&error))?;
    let session = ClientConnection::new(Arc::new(trusted), name);
    let mut session = session.map_err(|error| failed(&error))?;
    session
        .complete_io(&mut tcp)
        .map_err(|error| failed(&error))?;
    Ok(StreamOwned::new(session, tcp))
}

/// Sends a ping and waits for its pong.
fn echo(socket: &mut WebSocket<Box<dyn Stream>>) -> Result<(), Finding> {
    let lost = |cause: &dyn std::fmt::Display| {
        Finding::fail(
            format!("it opens, but what is sent does not come back: {cause}"),
            "let the proxy pass frames on in both directions, unbuffered",
        )
    };
    let ping = Message::Ping(PING.into());
    socket.send(ping).map_err(|error| lost(&error))?;
    for _ in 0..MAX_FRAMES {
        match socket.read().map_err(|error| lost(&error))? {
            Message::Pong(bytes) if bytes == PING => {
                // The check has passed, so errors while closing do not matter.
                let _ = socket.close(None);
                let _ = socket.flush();
                return Ok(());
            }
            Message::Close(_) => return Err(lost(&"it was closed")),
            Message::Pong(_)
            | Message::Ping(_)
            | Message::Text(_)
            | Message::Binary(_)
            | Message::Frame(_) => {}
        }
    }
    Err(lost(&"other frames came instead"))
}

fn not_opened(host: &Host, closed: Closed) -> Finding {
    match closed {
        Closed::Broken(finding) => finding,
        Closed::NoSubprotocol => Finding::fail(
            format!("it opens, but without the subprotocol {SUBPROTOCOL}"),
            "let the proxy pass Sec-WebSocket-Protocol on in both directions",
        ),
        Closed::Status {
            status,
            is_json,
            location,
        } => rejected(host, status, is_json, location),
    }
}

fn rejected(host: &Host, status: u16, is_json: bool, location: Option<String>) -> Finding {
    if let Some(to) = location {
        return Finding::fail(
            format!("the handshake is redirected to {to}, which browsers do not follow"),
            "let the proxy pass it on, and set --host to where that leads",
        );
    }
    let (seen, fix) = match (status, is_json) {
        (400, true) => (
            "the handshake arrives as a plain request: Upgrade, Connection or \
             Sec-WebSocket-Protocol is lost on the way"
                .into(),
            PASS_UPGRADE.into(),
        ),
        (404, true) => (
            format!("the server has nothing at {}{PATH}", host.base_path()),
            "let the proxy pass the path on as it is".into(),
        ),
        (429 | 503, true) => (
            format!("the server's connection limit is reached (status {status})"),
            "wait until other sockets have said hello; WS_MAX_CONNECTIONS_PER_IP sets how many may \
             wait, and behind a proxy TRUST_PROXY whom they count for"
                .into(),
        ),
        (426, _) => (
            "the handshake arrives without Upgrade (status 426)".into(),
            PASS_UPGRADE.into(),
        ),
        (status, true) => (
            format!("the server refuses the handshake with status {status}"),
            "see the server's log for the cause".into(),
        ),
        (status, false) => (
            format!("something other than the server answers the handshake, with status {status}"),
            format!("let the proxy pass {}{PATH} on; {PASS_UPGRADE}", host.base_path()),
        ),
    };
    Finding::Fail { seen, fix }
}

fn interrupted(host: &Host, cause: &dyn std::fmt::Display) -> Finding {
    Finding::fail(
        format!("no socket with {}: {cause}", host.authority()),
        format!("see the log of the proxy; {PASS_UPGRADE}"),
    )
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;
    use std::thread::JoinHandle;

    use rustls::pki_types::{CertificateDer, PrivateKeyDer};
    use rustls::{RootCertStore, ServerConfig, ServerConnection};
    use tungstenite::handshake::server::{Request, Response};

    use super::*;

    /// Serves one WebSocket over TLS until the client closes it. The thread returns the request's URI and subprotocol.
    fn serve() -> (Host, CertificateDer<'static>, JoinHandle<String>) {
        let made = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
        let certificate = made.cert.der().clone();
        let key = PrivateKeyDer::Pkcs8(made.signing_key.serialize_der().into());
        let provider = sdk::crypto_provider();
        let config = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(vec![certificate.clone()], key)
            .unwrap();
        let listener = TcpListener::bind(("localhost", 0)).unwrap();
        let port = listener.local_addr().unwrap().port();
        let thread = std::thread::spawn(move || {
            let (tcp, _) = listener.accept().unwrap();
            let session = ServerConnection::new(Arc::new(config)).unwrap();
            let mut received = String::new();
            let note = |request: &Request, mut response: Response| {
                let protocol = &request.headers()[SEC_WEBSOCKET_PROTOCOL];
                received = format!("{} {}", request.uri(), protocol.to_str().unwrap());
                response
                    .headers_mut()
                    .insert(SEC_WEBSOCKET_PROTOCOL, protocol.clone());
                Ok(response)
            };
            let mut socket = tungstenite::accept_hdr(StreamOwned::new(session, tcp), note).unwrap();
            while socket.read().is_ok() {}
            received
        });
        let host = format!("https://localhost:{port}/base").parse().unwrap();
        (host, certificate, thread)
    }

    #[test]
    fn a_socket_over_tls_is_opened_below_the_base_path_and_echoes() {
        let (host, certificate, thread) = serve();
        let mut roots = RootCertStore::empty();
        roots.add(certificate).unwrap();
        let provider = sdk::crypto_provider();
        let trusted = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(roots)
            .with_no_client_auth();
        let tcp = connect_tcp((host.name(), host.port())).unwrap();
        let stream: Box<dyn Stream> = Box::new(connect_tls(&host, tcp, trusted).unwrap());
        let mut socket = open_over(stream, &host, None).unwrap();
        assert_eq!(echo(&mut socket), Ok(()));
        drop(socket);
        assert_eq!(thread.join().unwrap(), "/base/ws/worker cluster.v1");
    }
}
