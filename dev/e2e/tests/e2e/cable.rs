//! A loopback relay between devices and server that simulates a network outage.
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

/// What has become of the connections from before the cable was cut.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Old {
    /// They go on, and what was under way arrives late.
    GoOn,
    /// Devices have new addresses: they know that their connections are lost, and the server does not.
    LeftByDevices,
    /// Something in between has forgotten them, and neither side knows.
    Forgotten,
    /// Both sides know that they have ended.
    Closed,
}

#[derive(Debug, Clone, Copy)]
struct State {
    is_cut: bool,
    /// Counts when connections were lost.
    era: u32,
    old: Old,
    server: SocketAddr,
}

/// See the module.
pub(crate) struct Cable {
    base: String,
    state: watch::Sender<State>,
}

impl Cable {
    /// Lays one to the server at `base`. It ends with the test's runtime.
    pub(crate) async fn to(base: &str) -> Result<Self> {
        let server: SocketAddr = base.strip_prefix("http://").context("http")?.parse()?;
        let listener = TcpListener::bind(("127.0.0.1", 0)).await?;
        let base = format!("http://{}", listener.local_addr()?);
        let (state, cable) = watch::channel(State {
            is_cut: false,
            era: 0,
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

    /// The server's address for devices at the other end.
    pub(crate) fn base(&self) -> &str {
        &self.base
    }

    /// Leads new connections to another server, as a proxy may.
    pub(crate) fn lead_new_to(&self, server: SocketAddr) {
        self.state.send_modify(|state| state.server = server);
    }

    /// The same, and ends those that there are.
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
                era: state.era + lost,
                old,
                ..*state
            };
        });
    }
}

/// One connection, for as long as the cable carries it.
async fn carry(mut device: TcpStream, mut cable: watch::Receiver<State>) {
    let Ok(State { era, server, .. }) = cable.wait_for(|state| !state.is_cut).await.map(|it| *it)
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
        lost = cable.wait_for(|state| state.era != era) => lost.map(|state| state.old),
    };
    if matches!(old, Ok(Old::Closed)) {
        return;
    }
    if matches!(old, Ok(Old::LeftByDevices)) {
        drop(device);
    }
    // Held open, and never read again.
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
