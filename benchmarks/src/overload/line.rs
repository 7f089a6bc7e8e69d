//! A raw HTTP client, because a library client would use more of the machine than the server does.

use std::net::{Ipv4Addr, SocketAddr};

use anyhow::{Context, Result, ensure};
use shared::wire::SUBPROTOCOL;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};

/// One client's raw HTTP requests.
#[derive(Debug, Clone)]
pub(super) struct Requests {
    pub(super) server: SocketAddr,
    /// The `Host` and `Authorization` header lines.
    headers: String,
    /// A request for a job's status.
    pub(super) state: String,
    /// A request that submits an `add` job.
    pub(super) submit: String,
    /// A worker's WebSocket handshake.
    pub(super) handshake: String,
}

impl Requests {
    pub(super) fn new(server: SocketAddr, key: &str, job: &str) -> Self {
        let headers = format!("Host: {server}\r\nAuthorization: Bearer {key}\r\n");
        let sum = r#"{"a":1,"b":2}"#;
        Self {
            server,
            state: format!("GET /api/jobs/{job} HTTP/1.1\r\n{headers}\r\n"),
            submit: post(&headers, "/api/jobs", sum.len()) + sum,
            handshake: format!(
                "GET /ws/worker HTTP/1.1\r\nHost: {server}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\
                 Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\
                 Sec-WebSocket-Protocol: {SUBPROTOCOL}\r\n\r\n"
            ),
            headers,
        }
    }

    /// Returns the head of a POST request whose body has `bytes` bytes.
    pub(super) fn post(&self, path: &str, bytes: usize) -> String {
        post(&self.headers, path, bytes)
    }
}

fn post(headers: &str, path: &str, bytes: usize) -> String {
    format!(
        "POST {path} HTTP/1.1\r\n{headers}Content-Type: application/json\r\nContent-Length: {bytes}\r\n\r\n"
    )
}

/// A connection that is reset on drop, so that its port can be reused at once.
pub(super) struct Connection {
    stream: TcpStream,
    received: Vec<u8>,
}

impl Connection {
    /// Connects from the loopback address `from`.
    pub(super) async fn open(from: Ipv4Addr, server: SocketAddr) -> Result<Self> {
        ensure!(server.ip().is_loopback(), "{server} is not this machine");
        let socket = TcpSocket::new_v4()?;
        socket.set_zero_linger()?;
        socket.set_nodelay(true)?;
        socket.bind((from, 0).into())?;
        Ok(Self {
            stream: socket.connect(server).await?,
            received: Vec::with_capacity(4096),
        })
    }

    pub(super) async fn send(&mut self, text: &str) -> Result<()> {
        Ok(self.stream.write_all(text.as_bytes()).await?)
    }

    /// Sends a request and reads the response. Returns whether the status is 101 or 2xx.
    pub(super) async fn ask(&mut self, request: &str) -> Result<bool> {
        self.send(request).await?;
        self.received.clear();
        loop {
            let read = self.stream.read_buf(&mut self.received).await?;
            ensure!(read > 0, "closed without an answer");
            let text = str::from_utf8(&self.received).unwrap_or_default();
            let Some((head, body)) = text.split_once("\r\n\r\n") else {
                continue;
            };
            if head.starts_with("HTTP/1.1 101") {
                return Ok(true);
            }
            let (_, length) = head.split_once("content-length: ").context("a length")?;
            if body.len() >= length.lines().next().unwrap_or_default().parse()? {
                return Ok(head.starts_with("HTTP/1.1 2"));
            }
        }
    }

    /// Discards incoming data until the server closes the connection.
    pub(super) async fn closed(&mut self) {
        self.received.clear();
        while matches!(self.stream.read_buf(&mut self.received).await, Ok(1..)) {
            self.received.clear();
        }
    }
}
