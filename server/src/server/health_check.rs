//! `cluster-server health`: a liveness check of the local server. The container image has no other HTTP client.

use std::io::{Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use crate::net::reach;

const LIMIT: Duration = Duration::from_secs(5);
const REQUEST: &[u8] = b"GET /healthz HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n";
const HEALTHY: &[u8] = b"HTTP/1.1 200";

/// Fails unless a healthy server responds at this address.
pub fn check(host: &str, port: u16) -> Result<()> {
    let failed = || format!("no server responds at {host}:{port} (from HOST and PORT)");
    let response = ask(host, port).with_context(failed)?;
    ensure!(
        response == HEALTHY,
        "the service at {host}:{port} is not a healthy cluster-server"
    );
    Ok(())
}

/// Reads the response up to its status code.
fn ask(host: &str, port: u16) -> Result<[u8; HEALTHY.len()]> {
    let mut addresses = (host, port).to_socket_addrs()?;
    let address = reach::local(addresses.next().context("the host name does not resolve")?);
    let mut socket = TcpStream::connect_timeout(&address, LIMIT)?;
    socket.set_read_timeout(Some(LIMIT))?;
    socket.write_all(REQUEST)?;
    let mut response = [0; HEALTHY.len()];
    socket.read_exact(&mut response)?;
    Ok(response)
}
