//! A loopback relay between devices and server that simulates a network outage. Packet filters would need privileges.
//!
//! A real outage is silent, so cutting the relay closes no connection: traffic stops and new connections
//! hang.

use std::future::pending;
use std::net::SocketAddr;

use anyhow::{Context, Result};
use futures_util::future::join;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

/// The state of existing connections after an outage.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Old {
    /// The connections survive, and data in flight arrives late.
    GoOn,
    /// Devices changed address: they see their connections close, but the server does not.
    LeftByDevices,
    /// A middlebox dropped them, and neither side notices.
    Forgotten,
    /// Both sides see them close.
    Closed,
}

#[derive(Debug, Clone, Copy)]
struct State {
    is_cut: bool,
    /// A counter that increases whenever existing connections are lost.
    generation: u32,
    old: Old,
    server: SocketAddr,
}

/// A TCP relay that can be cut, repaired and redirected.
pub(crate) struct Cable {
    base: String,
    state: watch::Sender<State>,
}

impl Cable {
    /// Starts a relay to the server at `base`. It runs until the test's runtime ends.
    pub(crate) async fn to(base: &str) -> Result<Self> {
        let server: SocketAddr = base.strip_prefix("http://").context("http")?.parse()?;
        let listener = TcpListener::bind(("127.0.0.1", 0)).await?;
        let base = format!("http://{}", listener.local_addr()?);
        let (state, cable) = watch::channel(State {
            is_cut: false,
            generation: 0,
            old: Old::GoOn,
            server,
        });
        tokio::spawn(async move {
            while let Ok((device, _)) = listener.accept().await {
                tokio::spawn(carry(device, cable.clone()));
            }
        });
        Ok(Self { base, state })
    }

    /// Returns the base URL that devices use.
    pub(crate) fn base(&self) -> &str {
        &self.base
    }

    /// Routes new connections to another server, as a load balancer may.
    pub(crate) fn lead_new_to(&self, server: SocketAddr) {
        self.state.send_modify(|state| state.server = server);
    }

    /// Routes new connections to another server, and closes the existing ones.
    pub(crate) fn lead_to(&self, server: SocketAddr) {
        self.lead_new_to(server);
        self.mend(Old::Closed);
    }

    pub(crate) fn cut(&self) {
        self.state.send_modify(|state| state.is_cut = true);
    }

    pub(crate) fn mend(&self, old: Old) {
        self.state.send_modify(|state| {
            let lost = u32::from(old != Old::GoOn);
            *state = State {
                is_cut: false,
                generation: state.generation + lost,
                old,
                ..*state
            };
        });
    }
}

/// Relays one connection until it closes or is lost.
async fn carry(mut device: TcpStream, mut cable: watch::Receiver<State>) {
    let Ok(State {
        generation, server, ..
    }) = cable.wait_for(|state| !state.is_cut).await.map(|it| *it)
    else {
        return;
    };
    let Ok(mut server) = TcpStream::connect(server).await else {
        return;
    };
    let (from_device, to_device) = device.split();
    let (from_server, to_server) = server.split();
    let both = join(
        forward(from_device, to_server, cable.clone()),
        forward(from_server, to_device, cable.clone()),
    );
    let old = tokio::select! {
        _ = both => return,
        lost = cable.wait_for(|state| state.generation != generation) => lost.map(|state| state.old),
    };
    if matches!(old, Ok(Old::Closed)) {
        return;
    }
    if matches!(old, Ok(Old::LeftByDevices)) {
        drop(device);
    }
    // Keep the remaining sockets open without reading from them.
    pending().await
}

async fn forward(
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
    mut cable: watch::Receiver<State>,
) {
    let mut buffer = vec![0; 16 << 10];
    loop {
        let read = from.read(&mut buffer).await.unwrap_or(0);
        if cable.wait_for(|state| !state.is_cut).await.is_err() {
            return;
        }
        let is_over = read == 0 || to.write_all(&buffer[..read]).await.is_err();
        if is_over {
            // The other side may be gone as well.
            let _ = to.shutdown().await;
            return;
        }
    }
}
