//! Load generators. Each has a fixed number of connections and closes them all after a fixed time.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::{Result, ensure};
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior, interval_at, sleep, timeout};

use super::line::{Connection, Requests};

/// Interval between two bytes of a slow sender.
const DRIP: Duration = Duration::from_millis(500);
/// Delay before reconnecting after an error.
const PAUSE: Duration = Duration::from_millis(10);
/// Number of connections that saturates a server without overloading it.
const ENOUGH: usize = 64;
/// One in this many requests submits a job; the others read a job's status.
const SUBMITS: usize = 10;

/// A kind of load, with its number of connections. Connections that the server closes are reopened.
#[derive(Debug, Clone, Copy)]
pub(super) enum Load {
    /// Request heads, JSON bodies and file uploads sent byte by byte, a third each.
    SlowSenders(usize),
    /// Peers that go silent: at once, in the middle of a request head, or after a WebSocket handshake.
    HalfOpen(usize),
    /// Worker WebSockets, opened and dropped as fast as possible.
    Handshakes(usize),
    /// Requests at a fixed rate. A request whose connection still awaits a response is delayed or skipped.
    Twice(usize),
}

/// One client of a load, with one connection at a time.
struct Peer {
    number: usize,
    requests: Requests,
    /// Count of connections or successful requests, shared by all peers.
    done: Arc<AtomicU64>,
}

impl Load {
    /// Applies the load for `time`, and returns the count of connections or successful requests. `rate` is for
    /// [`Self::Twice`], in requests per second.
    pub(super) async fn put(self, requests: &Requests, rate: f64, time: Duration) -> Result<u64> {
        let (Self::SlowSenders(count)
        | Self::HalfOpen(count)
        | Self::Handshakes(count)
        | Self::Twice(count)) = self;
        let every = Duration::try_from_secs_f64(count as f64 / rate).ok();
        let (mut peers, done) = (JoinSet::new(), Arc::<AtomicU64>::default());
        for number in 0..count {
            let peer = Peer {
                number,
                requests: requests.clone(),
                done: Arc::clone(&done),
            };
            peers.spawn(timeout(time, async move {
                loop {
                    let ended = match self {
                        Self::SlowSenders(_) => peer.send_slowly().await,
                        Self::HalfOpen(_) => peer.fall_silent().await,
                        Self::Handshakes(_) => peer.shake_hands().await,
                        Self::Twice(_) => peer.ask(every, count).await,
                    };
                    if ended.is_err() {
                        sleep(PAUSE).await;
                    }
                }
            }));
        }
        peers.join_all().await;
        let done = done.load(Ordering::Relaxed);
        ensure!(done > 0, "{self:?} did not reach the server");
        Ok(done)
    }
}

/// Measures the server's capacity in requests per second, with each request sent right after the previous response.
pub(super) async fn capacity(requests: &Requests, time: Duration) -> Result<f64> {
    // A smoke test's time may end before a busy machine has responded at all.
    let time = time.max(Duration::from_secs(1));
    let done = Load::Twice(ENOUGH).put(requests, 0.0, time).await?;
    Ok(done as f64 / time.as_secs_f64())
}

impl Peer {
    /// Connects from one of 256 loopback addresses, each in its own /24 network.
    async fn open(&self) -> Result<Connection> {
        let from = Ipv4Addr::new(
            127,
            1 + (self.number % 16) as u8,
            (self.number / 16 % 16) as u8,
            1,
        );
        Connection::open(from, self.requests.server).await
    }

    fn count(&self) {
        self.done.fetch_add(1, Ordering::Relaxed);
    }

    async fn send_slowly(&self) -> Result<()> {
        let beginning = match self.number % 3 {
            0 => "GET /health HTTP/1.1\r\nX-Slow:".to_owned(),
            1 => self.requests.post("/api/jobs", 100_000),
            _ => self.requests.post("/api/files", 100_000),
        };
        let mut connection = self.open().await?;
        connection.send(&beginning).await?;
        self.count();
        while timeout(DRIP, connection.closed()).await.is_err() {
            connection.send(" ").await?;
        }
        Ok(())
    }

    async fn fall_silent(&self) -> Result<()> {
        let mut connection = self.open().await?;
        let prefixes = ["", "GET /health HTTP/1.1\r\n", &self.requests.handshake];
        connection.send(prefixes[self.number % 3]).await?;
        self.count();
        connection.closed().await;
        Ok(())
    }

    async fn shake_hands(&self) -> Result<()> {
        self.open().await?.ask(&self.requests.handshake).await?;
        self.count();
        Ok(())
    }

    /// Sends a request at each interval `every`, or back to back if that is `None`. The `all` peers are staggered
    /// evenly.
    async fn ask(&self, every: Option<Duration>, all: usize) -> Result<()> {
        let mut connection = self.open().await?;
        let mut ticks = every.map(|every| {
            let first = Instant::now() + every.mul_f64(self.number as f64 / all as f64);
            let mut ticks = interval_at(first, every);
            ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
            ticks
        });
        let mut turn = self.number;
        loop {
            if let Some(ticks) = &mut ticks {
                ticks.tick().await;
            }
            turn += 1;
            let request = match turn % SUBMITS {
                0 => &self.requests.submit,
                _ => &self.requests.state,
            };
            if connection.ask(request).await? {
                self.count();
            }
        }
    }
}
