//! Bare WebSocket echo baseline: the same bytes over the same kind of socket.
//!
//! Each client sends a frame the size of a result frame and waits for one the size of an assignment. This is
//! the server with signing, scheduling and storage at zero cost.

use std::net::SocketAddr;
use std::process::Stdio;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use futures_util::{SinkExt, StreamExt};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::process::Command;
use tokio::sync::Barrier;
use tokio::task::JoinSet;
use tokio_tungstenite::tungstenite::{Bytes, Message};

#[derive(Debug, clap::Args)]
pub(crate) struct ServerArgs {
    /// Bytes of an answer.
    #[arg(long)]
    answer_bytes: usize,
}

/// Frame sizes in bytes, to the server (`up`) and from it (`down`).
#[derive(Debug, Clone, Copy)]
pub(crate) struct FrameSizes {
    pub(crate) up: usize,
    pub(crate) down: usize,
}

/// Responds to every frame with one of fixed size, until the process is killed.
#[expect(clippy::print_stdout, reason = "the parent waits for the address")]
pub(crate) async fn serve(args: &ServerArgs) -> Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    println!("{}", listener.local_addr()?);
    let response = Bytes::from(vec![1_u8; args.answer_bytes]);
    loop {
        let (stream, _) = listener.accept().await?;
        stream.set_nodelay(true)?;
        tokio::spawn(respond_to_all(stream, response.clone()));
    }
}

async fn respond_to_all(stream: TcpStream, response: Bytes) -> Result<()> {
    let mut socket = tokio_tungstenite::accept_async(stream).await?;
    while let Some(Ok(message)) = socket.next().await {
        if message.is_binary() {
            socket.send(Message::Binary(response.clone())).await?;
        }
    }
    Ok(())
}

/// Measures the total round trips per second of `clients` concurrent clients, over `time`.
pub(crate) async fn round_trips(clients: usize, sizes: FrameSizes, time: Duration) -> Result<f64> {
    let mut server = Command::new(std::env::current_exe()?)
        .args(["echo-server", "--answer-bytes", &sizes.down.to_string()])
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()?;
    let stdout = server.stdout.take().context("stdout is piped")?;
    let line = BufReader::new(stdout).lines().next_line().await?;
    let address: SocketAddr = line
        .context("the echo server says where it listens")?
        .parse()?;
    let barrier = Arc::new(Barrier::new(clients));
    let mut tasks = JoinSet::new();
    for _ in 0..clients {
        tasks.spawn(client(address, sizes.up, time, Arc::clone(&barrier)));
    }
    let mut total = 0;
    while let Some(count) = tasks.join_next().await {
        total += count??;
    }
    server.kill().await?;
    Ok(total as f64 / time.as_secs_f64())
}

/// Waits until all clients are connected, then counts round trips for `time`.
async fn client(
    address: SocketAddr,
    bytes: usize,
    time: Duration,
    barrier: Arc<Barrier>,
) -> Result<u64> {
    let (mut socket, _) =
        tokio_tungstenite::connect_async_with_config(format!("ws://{address}"), None, true).await?;
    let frame = Bytes::from(vec![1_u8; bytes]);
    let mut count = 0;
    barrier.wait().await;
    let until = Instant::now() + time;
    while Instant::now() < until {
        socket.send(Message::Binary(frame.clone())).await?;
        socket.next().await.context("the echo server answers")??;
        count += 1;
    }
    Ok(count)
}
