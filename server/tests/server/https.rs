//! HTTPS without a proxy: the real binary, with certificate files or with Pebble as its CA.

mod acme;
mod files;
mod serving;

use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};
use testkit::{ServerProcess, ServerSetup};

use crate::support::KEY;
use crate::support::raw::RawResponse;

const DOMAIN: &str = "grid.test";
const LIMIT: Duration = Duration::from_secs(60);

fn setup(directory: &Path) -> ServerSetup {
    let binary = env!("CARGO_BIN_EXE_cluster-server").into();
    ServerSetup::new(binary, directory, KEY).unwrap()
}

/// Writes a new self-signed certificate and its key, and returns the certificate.
fn write_certificate(directory: &Path) -> String {
    let new = rcgen::generate_simple_self_signed([DOMAIN.into()]).unwrap();
    std::fs::write(directory.join("cert.pem"), new.cert.pem()).unwrap();
    std::fs::write(directory.join("key.pem"), new.signing_key.serialize_pem()).unwrap();
    new.cert.pem()
}

fn with_files(directory: &Path) -> ServerSetup {
    setup(directory)
        .env("TLS_CERT_FILE", "cert.pem")
        .env("TLS_KEY_FILE", "key.pem")
}

fn port(server: &ServerProcess) -> u16 {
    server.address().unwrap().port()
}

/// Waits until the log has `count` lines with this text, and returns the last.
fn logged(server: &ServerProcess, text: &str, count: usize) -> String {
    let deadline = Instant::now() + LIMIT;
    loop {
        let log = server.log();
        if let Some(line) = log.lines().filter(|it| it.contains(text)).nth(count - 1) {
            return line.to_owned();
        }
        assert!(Instant::now() < deadline, "the log lacks {text:?}");
        std::thread::sleep(Duration::from_millis(20));
    }
}

fn tcp(port: u16) -> TcpStream {
    let socket = TcpStream::connect(("127.0.0.1", port)).unwrap();
    socket.set_read_timeout(Some(LIMIT)).unwrap();
    socket
}

type TlsStream = StreamOwned<ClientConnection, TcpStream>;

/// Completes a handshake that verifies the certificate for `domain` against `root`.
fn tls(server: &ServerProcess, domain: &'static str, root: &str) -> io::Result<TlsStream> {
    let mut roots = RootCertStore::empty();
    let root = CertificateDer::from_pem_slice(root.as_bytes()).unwrap();
    roots.add(root).unwrap();
    let config = ClientConfig::builder_with_provider(sdk::crypto_provider())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(roots)
        .with_no_client_auth();
    let mut client = ClientConnection::new(Arc::new(config), domain.try_into().unwrap()).unwrap();
    let mut socket = tcp(port(server));
    client.complete_io(&mut socket)?;
    Ok(StreamOwned::new(client, socket))
}

/// Sends a request with the API key and no body. `headers` are complete lines.
fn ask(mut socket: impl Read + Write, request: &str, host: &str, headers: &str) -> RawResponse {
    let head = format!(
        "{request} HTTP/1.1\r\nhost: {host}\r\nx-client-token: {KEY}\r\n{headers}connection: close\r\n\r\n"
    );
    socket.write_all(head.as_bytes()).unwrap();
    let mut response = String::new();
    socket.read_to_string(&mut response).unwrap();
    RawResponse::parse(&response).unwrap()
}
