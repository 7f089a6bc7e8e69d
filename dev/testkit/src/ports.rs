//! Loopback ports for the servers that tests start.

use std::fs::File;
use std::io::{self, Read, Seek, Write};
use std::net::Ipv4Addr;
use std::ops::Range;

use anyhow::{Context, Result};
use tokio::net::TcpSocket;

use crate::artifacts;

/// Below the ephemeral range, where an outgoing connection could take the port of a server that is being restarted.
const PORTS: Range<u16> = 20_000..32_000;

/// Returns an unused loopback port that no concurrent test has received.
///
/// A port looks unused until its server listens, and during a restart. Test processes therefore take ports in turn,
/// through a locked file in the target directory.
pub fn free_port() -> Result<u16> {
    let path = artifacts::target_dir()?.join("last-test-port");
    let mut options = File::options();
    options.read(true).write(true).create(true).truncate(false);
    let mut file = options
        .open(&path)
        .with_context(|| format!("cannot open {}", path.display()))?;
    file.lock()?;
    let mut last = String::new();
    file.read_to_string(&mut last)?;
    let first = match last.parse::<u16>() {
        Ok(last) if PORTS.contains(&last) => usize::from(last + 1 - PORTS.start),
        // A random start keeps two clones on one machine apart.
        _ => getrandom::u32()? as usize % PORTS.len(),
    };
    let mut candidates = PORTS.cycle().skip(first).take(PORTS.len());
    let port = candidates.find(|port| probe(*port).is_ok());
    let port = port.context("no loopback port is free")?;
    file.rewind()?;
    write!(file, "{port}")?;
    Ok(port)
}

/// Binds without listening: a child that another thread forks holds the socket until its `exec`, and a listening
/// socket would keep the server out for that long.
fn probe(port: u16) -> io::Result<()> {
    let socket = TcpSocket::new_v4()?;
    // On Windows, this option would allow binding to a listener's port.
    socket.set_reuseaddr(cfg!(unix))?;
    socket.bind((Ipv4Addr::LOCALHOST, port).into())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn concurrent_callers_get_distinct_ports() {
        let take = || (0..150).map(|_| free_port().unwrap()).collect::<Vec<_>>();
        let callers = [take; 4].map(std::thread::spawn);
        let ports = callers.into_iter().flat_map(|it| it.join().unwrap());
        assert_eq!(ports.collect::<BTreeSet<_>>().len(), 600);
    }

    #[test]
    fn port_of_a_listener_is_not_free() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        assert!(probe(listener.local_addr().unwrap().port()).is_err());
    }
}
