//! A relay between device and server that, like some firewalls, lets certain requests not through.

use std::future::pending;
use std::net::SocketAddr;

use anyhow::{Context, Result};
use testkit::WorkerTab;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use crate::cluster::Cluster;

/// The start of the request line for each worker transport, and for the probes of the sandbox's self-test.
pub(crate) const SOCKET: &str = "GET /ws/worker";
pub(crate) const FRAMES: &str = "POST /frames";
pub(crate) const PROBES: &str = "GET /probe";

/// What happens to the connection of a request that is not let through.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Filter {
    Closes,
    /// It stays open, and gets no response.
    Stalls,
}

/// Opens a tab that reaches the server through a relay, which stops the requests that start with one of `stopped`.
pub(crate) async fn behind_filter(
    cluster: &Cluster,
    filter: Filter,
    stopped: &'static [&'static str],
) -> Result<WorkerTab> {
    let base = cluster.server.base();
    let server: SocketAddr = base.strip_prefix("http://").context("http")?.parse()?;
    let listener = TcpListener::bind(("127.0.0.1", 0)).await?;
    let relay_base = format!("http://{}", listener.local_addr()?);
    tokio::spawn(async move {
        while let Ok((device, _)) = listener.accept().await {
            tokio::spawn(async move {
                relay(device, TcpStream::connect(server).await?, filter, stopped).await
            });
        }
    });
    let invite = cluster.api().invite_url()?.replace(base, &relay_base);
    WorkerTab::open(&cluster.browser, &invite).await
}

pub(crate) async fn relay(
    device: impl AsyncRead + AsyncWrite,
    server: impl AsyncRead + AsyncWrite,
    filter: Filter,
    stopped: &[&str],
) -> Result<()> {
    let (mut from_server, mut to_server) = tokio::io::split(server);
    let (mut from_device, mut to_device) = tokio::io::split(device);
    let responses = tokio::io::copy(&mut from_server, &mut to_device);
    let requests = async {
        let mut bytes = vec![0; 1 << 16];
        loop {
            let read = from_device.read(&mut bytes).await?;
            let request = &bytes[..read];
            let is_stopped = stopped.iter().any(|it| request.starts_with(it.as_bytes()));
            if read == 0 || is_stopped {
                return std::io::Result::Ok(is_stopped);
            }
            to_server.write_all(request).await?;
            to_server.flush().await?;
        }
    };
    let is_stopped = tokio::select! {
        _ = responses => false,
        is_stopped = requests => is_stopped?,
    };
    if is_stopped && filter == Filter::Stalls {
        pending::<()>().await;
    }
    Ok(())
}
