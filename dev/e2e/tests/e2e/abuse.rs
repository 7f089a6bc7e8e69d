//! Abusive connections to the real server, while a volunteer and a client keep working.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use rustix::process::{Pid, Resource, Rlimit, getrlimit, prlimit};
use serde_json::json;
use tempfile::TempDir;
use testkit::process_stat::resident_bytes;
use testkit::{ApiClient, ServerProcess, ServerSetup, artifacts};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::cluster::{Cluster, JOB_LIMIT, KEY};

/// The server must close an abusive connection within this time.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(15);
/// The limit on memory growth between two waves of abuse. A leak would add 25 MiB per wave; the allocator needs a few
/// waves to reach a steady state.
const GROWTH_BYTES: u64 = 12 * 1024 * 1024;

/// A thread that calls the API continuously, and counts the responses. `bench overload` measures their latency.
struct Probe {
    stop: Arc<AtomicBool>,
    thread: std::thread::JoinHandle<Result<u64>>,
}

impl Probe {
    fn start(api: ApiClient) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let until = Arc::clone(&stop);
        let thread = std::thread::spawn(move || {
            let mut responses = 0;
            while !until.load(Ordering::Relaxed) {
                ensure!(
                    api.get("/api/auth/check")?.status == 200,
                    "a call was refused"
                );
                responses += 1;
                std::thread::sleep(Duration::from_millis(20));
            }
            Ok(responses)
        });
        Self { stop, thread }
    }

    /// Fails if a call was refused, or if the first one lasted until the abuse had ended.
    async fn check(self) -> Result<()> {
        self.stop.store(true, Ordering::Relaxed);
        let thread = self.thread;
        let responses =
            tokio::task::spawn_blocking(move || thread.join().expect("no panic")).await??;
        ensure!(responses > 1, "the API did not respond during the abuse");
        Ok(())
    }
}

/// Sends `head` at one byte per second (nothing if it is empty), and returns the time until the server closes.
async fn held(address: SocketAddr, head: &'static [u8]) -> Result<Duration> {
    let mut socket = TcpStream::connect(address).await?;
    let began = Instant::now();
    let mut bytes = head.iter().cycle();
    let mut response = [0; 256];
    while began.elapsed() < 2 * CLOSE_TIMEOUT {
        match timeout(Duration::from_secs(1), socket.read(&mut response)).await {
            Ok(Ok(0) | Err(_)) => return Ok(began.elapsed()),
            Ok(Ok(_)) => {}
            Err(_) => {
                if let Some(byte) = bytes.next() {
                    // A failure shows at the next read.
                    let _ = socket.write_all(&[*byte]).await;
                }
            }
        }
    }
    Ok(began.elapsed())
}

/// Opens 500 slowloris and 2,000 idle connections at once, and checks that all are closed in time.
async fn wave_of_slow_connections(address: SocketAddr) -> Result<()> {
    let mut waiting = JoinSet::new();
    for number in 0..2_500 {
        let head: &[u8] = if number % 5 == 0 { b"GET /health" } else { b"" };
        waiting.spawn(held(address, head));
        if number % 100 == 99 {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }
    while let Some(took) = waiting.join_next().await {
        let took = took??;
        ensure!(took < CLOSE_TIMEOUT, "a connection was kept for {took:?}");
    }
    Ok(())
}

async fn add(cluster: &Cluster) -> Result<()> {
    let job = cluster.api().add(2, 40)?;
    assert_eq!(cluster.api().result(&job, JOB_LIMIT).await?, json!(42));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn slowloris_and_idle_connections_are_closed() -> Result<()> {
    let cluster = Cluster::start().await?;
    let tab = cluster.join().await?;
    let address = cluster.server.address()?;
    let mut resident = Vec::new();
    for _ in 0..3 {
        let probe = Probe::start(cluster.api());
        let wave = tokio::spawn(wave_of_slow_connections(address));
        tokio::time::sleep(Duration::from_secs(2)).await;
        add(&cluster).await?;
        wave.await??;
        resident.push(resident_bytes(cluster.server.id())?);
        probe.check().await?;
    }
    let grown = resident[2].saturating_sub(resident[1]);
    assert!(grown < GROWTH_BYTES, "{resident:?}");
    add(&cluster).await?;
    tab.check_console(&[])?;
    cluster.close().await
}

/// Opens a worker socket and sends no hello. Returns the HTTP status and how long the socket stayed open.
async fn silent_worker(address: SocketAddr) -> Result<(String, Duration)> {
    let mut socket = TcpStream::connect(address).await?;
    let head = format!(
        "GET /ws/worker HTTP/1.1\r\nhost: {address}\r\nconnection: upgrade\r\n\
         upgrade: websocket\r\nsec-websocket-version: 13\r\n\
         sec-websocket-key: dGhlIHNhbXBsZSBub25jZQ==\r\n\
         sec-websocket-protocol: cluster.v1\r\n\r\n"
    );
    socket.write_all(head.as_bytes()).await?;
    let began = Instant::now();
    let mut response = [0; 4096];
    let length = socket.read(&mut response).await?;
    let status = String::from_utf8_lossy(&response[9..length.clamp(9, 12)]).into_owned();
    if status != "101" {
        return Ok((status, Duration::ZERO));
    }
    while !matches!(
        timeout(2 * CLOSE_TIMEOUT, socket.read(&mut response)).await?,
        Ok(0) | Err(_)
    ) {}
    Ok((status, began.elapsed()))
}

/// Checks a key through a simulated proxy, with a spoofed client address. Returns the HTTP status.
fn check_key_via_proxy(cluster: &Cluster, spoofed: &str, key: &str) -> Result<u16> {
    let request = ureq::get(format!("{}/api/auth/check", cluster.server.base()))
        .header("x-forwarded-for", format!("{spoofed}, 192.0.2.1"))
        .header("forwarded", format!("for={spoofed}"))
        .header("x-real-ip", spoofed)
        .header("x-client-token", key);
    let request = request.config().http_status_as_error(false).build();
    Ok(request.call()?.status().as_u16())
}

#[tokio::test(flavor = "multi_thread")]
async fn spoofed_addresses_do_not_evade_rate_limit() -> Result<()> {
    let cluster = Cluster::start_with(|setup| setup.env("TRUST_PROXY", "1")).await?;
    let tab = cluster.join().await?;
    let spoofed = |number: u8| match number % 4 {
        0 => "127.0.0.1".to_owned(),
        1 => "::1".to_owned(),
        2 => "unknown".to_owned(),
        _ => format!("203.0.113.{number}"),
    };
    for number in 0..30 {
        let status = check_key_via_proxy(&cluster, &spoofed(number), "a wrong key")?;
        assert_eq!(status, 401, "{number}");
    }
    for number in 0..40 {
        let status = check_key_via_proxy(&cluster, &spoofed(number), KEY)?;
        assert_eq!(status, 429, "a spoofed address evaded the limit");
    }
    add(&cluster).await?;
    tab.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn handshake_flood_is_capped_by_connection_limit() -> Result<()> {
    let cluster = Cluster::start().await?;
    let tab = cluster.join().await?;
    let address = cluster.server.address()?;
    let probe = Probe::start(cluster.api());
    let mut flood = JoinSet::new();
    for _ in 0..1_000 {
        flood.spawn(silent_worker(address));
    }
    add(&cluster).await?;
    let (mut accepted, mut refused) = (0, 0);
    while let Some(worker) = flood.join_next().await {
        match worker?? {
            (status, kept) if status == "101" => {
                accepted += 1;
                assert!(
                    kept < CLOSE_TIMEOUT,
                    "a silent worker was kept for {kept:?}"
                );
            }
            (status, _) => {
                refused += 1;
                assert_eq!(status, "429");
            }
        }
    }
    assert_eq!(accepted + refused, 1_000);
    // The limit is 20 at a time; on a busy machine, late handshakes arrive after the first have been closed.
    assert!((20..=60).contains(&accepted), "{accepted} were accepted");
    probe.check().await?;
    let other = cluster.join().await?;
    add(&cluster).await?;
    other.check_console(&[])?;
    tab.check_console(&[])?;
    cluster.close().await
}

/// Pipelines 100 requests for a large asset, and never reads the responses.
async fn slow_reader(address: SocketAddr, asset: &str) -> Result<TcpStream> {
    let socket = TcpSocket::new_v4()?;
    socket.set_recv_buffer_size(4096)?;
    let mut socket = socket.connect(address).await?;
    let head = format!("GET /assets/{asset} HTTP/1.1\r\nhost: {address}\r\n\r\n");
    socket.write_all(head.repeat(100).as_bytes()).await?;
    Ok(socket)
}

fn open_files(server: &ServerProcess) -> Result<usize> {
    Ok(std::fs::read_dir(format!("/proc/{}/fd", server.id()))?.count())
}

#[tokio::test(flavor = "multi_thread")]
async fn stalled_readers_are_disconnected() -> Result<()> {
    let cluster = Cluster::start().await?;
    let tab = cluster.join().await?;
    let address = cluster.server.address()?;
    let dist = std::fs::read_dir(artifacts::root().join("dist"))?;
    let mut names = dist.filter_map(|file| file.ok()?.file_name().into_string().ok());
    let asset = names.find(|name| name.starts_with("worker_bg") && name.ends_with(".wasm"));
    let asset = asset.context("the worker page has a WASM file")?;
    let probe = Probe::start(cluster.api());
    let before = open_files(&cluster.server)?;
    let mut readers = Vec::new();
    for _ in 0..50 {
        readers.push(slow_reader(address, &asset).await?);
    }
    let began = Instant::now();
    while open_files(&cluster.server)? < before + readers.len() {
        ensure!(
            began.elapsed() < CLOSE_TIMEOUT,
            "not all readers were accepted"
        );
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    add(&cluster).await?;
    while open_files(&cluster.server)? > before + 5 {
        ensure!(
            began.elapsed() < 3 * CLOSE_TIMEOUT,
            "stalled readers are still connected"
        );
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    let held = began.elapsed();
    assert!(
        held > Duration::from_secs(15),
        "readers were dropped too early: {held:?}"
    );
    probe.check().await?;
    add(&cluster).await?;
    tab.check_console(&[])?;
    cluster.close().await
}

/// Sends one request on a keep-alive connection and returns the HTTP status.
async fn ask(socket: &mut TcpStream, path: &str) -> Result<String> {
    let head = format!("GET {path} HTTP/1.1\r\nhost: h\r\nx-client-token: {KEY}\r\n\r\n");
    socket.write_all(head.as_bytes()).await?;
    let mut response = [0; 4096];
    let length = socket.read(&mut response).await?;
    ensure!(length > 12, "closed without a response");
    Ok(String::from_utf8_lossy(&response[9..12]).into_owned())
}

/// Whether the server responds on this connection within a second.
async fn responds(socket: &mut TcpStream) -> bool {
    matches!(
        timeout(Duration::from_secs(1), ask(socket, "/health")).await,
        Ok(Ok(_))
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn new_connections_wait_at_file_descriptor_limit() -> Result<()> {
    const FILES: usize = 96;
    let data = TempDir::new()?;
    let program = artifacts::program("cluster-server")?;
    let command = format!("ulimit -n {FILES} && exec {}", program.display());
    let server = ServerSetup::new("/bin/sh".into(), data.path(), KEY)?
        .arg("-c")
        .arg(command)
        .start()?;
    let address = server.address()?;
    let mut sockets = Vec::new();
    for _ in 0..40 {
        sockets.push(TcpStream::connect(address).await?);
    }
    let mut served = 0;
    for socket in &mut sockets {
        served += usize::from(responds(socket).await);
        if served == FILES - 64 {
            break;
        }
    }
    assert_eq!(served, FILES - 64, "all but a reserve");
    let (inside, waiting) = sockets.split_at_mut(served);
    assert!(!responds(&mut waiting[0]).await, "the next one waits");
    let unknown = "/api/jobs/00000000-0000-4000-8000-000000000000";
    assert_eq!(
        ask(&mut inside[0], unknown).await?,
        "404",
        "the database is still readable"
    );
    inside[1].shutdown().await?;
    // The request that was sent while waiting is now served.
    let mut response = [0; 4096];
    let length = timeout(CLOSE_TIMEOUT, waiting[0].read(&mut response)).await??;
    assert!(response[..length].starts_with(b"HTTP/1.1 200"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn server_survives_file_descriptor_exhaustion() -> Result<()> {
    let data = TempDir::new()?;
    let server = crate::cluster::setup(&data)?.start()?;
    let address = server.address()?;
    let mut inside = TcpStream::connect(address).await?;
    assert_eq!(ask(&mut inside, "/health").await?, "200");
    let pid = Pid::from_raw(i32::try_from(server.id())?).context("a process")?;
    let limited = Rlimit {
        current: Some(1),
        ..getrlimit(Resource::Nofile)
    };
    let usual = prlimit(Some(pid), Resource::Nofile, limited)?;
    let mut newcomer = TcpStream::connect(address).await?;
    assert!(!responds(&mut newcomer).await, "no descriptor is free");
    assert_eq!(ask(&mut inside, "/health").await?, "200");
    prlimit(Some(pid), Resource::Nofile, usual)?;
    let mut response = [0; 4096];
    let length = timeout(CLOSE_TIMEOUT, newcomer.read(&mut response)).await??;
    assert!(response[..length].starts_with(b"HTTP/1.1 200"));
    assert!(server.log().contains("cannot accept connections"));
    Ok(())
}
