//! A relay on loopback, through which a browser reaches a server whose address has a fingerprint.
//!
//! Chromium cannot pin a certificate: its list of allowed keys is satisfied by any certificate in a chain. So it speaks
//! plain HTTP to this relay, which makes the TLS connections.

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, Ipv6Addr, Shutdown, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;

use rustls::ClientConnection;
use sdk::Host;
use shared::ids::Digest32;

/// The size of a TLS record.
const CHUNK_BYTES: usize = 16 << 10;
/// Ports that are below the ephemeral ranges, and that browsers do not block.
const FIRST_PORT: u16 = 20_000;
const PORTS: u16 = 10_000;

/// Relays to `host` until the process ends, and returns the origin for the browser. A browser keeps a device's identity
/// by origin, so that depends on the fingerprint alone unless its port is taken.
pub(crate) fn start(host: &Host, fingerprint: Digest32) -> io::Result<String> {
    let &[high, low, ..] = fingerprint.as_bytes();
    let usual = FIRST_PORT + u16::from_be_bytes([high, low]) % PORTS;
    let listeners = listen(usual).or_else(|_| listen(0))?;
    let port = listeners[0].local_addr()?.port();
    for listener in listeners {
        let host = host.clone();
        thread::spawn(move || {
            for browser in listener.incoming().flatten() {
                let host = host.clone();
                // The page notices a connection that fails, and opens another.
                thread::spawn(move || drop(relay(&browser, &host)));
            }
        });
    }
    Ok(format!(
        "http://{}.localhost:{port}",
        &fingerprint.to_string()[..32]
    ))
}

/// Listens at both loopback addresses, because a browser may use either for a name in `.localhost`.
fn listen(port: u16) -> io::Result<Vec<TcpListener>> {
    let first = TcpListener::bind((Ipv4Addr::LOCALHOST, port))?;
    match TcpListener::bind((Ipv6Addr::LOCALHOST, first.local_addr()?.port())) {
        Ok(second) => Ok(vec![first, second]),
        Err(error) if error.kind() == io::ErrorKind::AddrInUse => Err(error),
        // This machine has no IPv6.
        Err(_) => Ok(vec![first]),
    }
}

fn relay(browser: &TcpStream, host: &Host) -> io::Result<()> {
    let config = sdk::tls(host).map_err(io::Error::other)?;
    let name = sdk::tls_name(host).map_err(io::Error::other)?;
    let mut session = ClientConnection::new(Arc::new(config), name).map_err(io::Error::other)?;
    let mut server = TcpStream::connect((host.name(), host.port()))?;
    server.set_nodelay(true)?;
    browser.set_nodelay(true)?;
    session.complete_io(&mut server)?;
    let session = Mutex::new(session);
    thread::scope(|scope| {
        scope.spawn(|| {
            let _ = pass_on(&server, browser, |bytes| {
                decrypt(&mut lock(&session), bytes)
            });
            browser.shutdown(Shutdown::Write)
        });
        let _ = pass_on(browser, &server, |bytes| {
            encrypt(&mut lock(&session), bytes)
        });
        server.shutdown(Shutdown::Both)
    })
}

fn lock(session: &Mutex<ClientConnection>) -> MutexGuard<'_, ClientConnection> {
    session.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Copies one direction to its end. Only `convert` holds the session, so a blocked direction never blocks the other.
fn pass_on(
    mut from: &TcpStream,
    mut to: &TcpStream,
    convert: impl Fn(&[u8]) -> io::Result<Vec<u8>>,
) -> io::Result<()> {
    let mut chunk = [0; CHUNK_BYTES];
    while let bytes @ 1.. = from.read(&mut chunk)? {
        to.write_all(&convert(&chunk[..bytes])?)?;
    }
    Ok(())
}

fn encrypt(session: &mut ClientConnection, plain: &[u8]) -> io::Result<Vec<u8>> {
    session.writer().write_all(plain)?;
    let mut records = Vec::new();
    while session.wants_write() {
        session.write_tls(&mut records)?;
    }
    Ok(records)
}

fn decrypt(session: &mut ClientConnection, mut records: &[u8]) -> io::Result<Vec<u8>> {
    let mut plain = Vec::new();
    while !records.is_empty() && session.read_tls(&mut records)? > 0 {
        let state = session.process_new_packets().map_err(io::Error::other)?;
        let start = plain.len();
        plain.resize(start + state.plaintext_bytes_to_read(), 0);
        session.reader().read_exact(&mut plain[start..])?;
    }
    Ok(plain)
}
