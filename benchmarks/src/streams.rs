//! Event stream latency, from the request that changes a job until subscribers receive the update.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::json;
use testkit::ServerProcess;
use testkit::native_worker::trivial_kernel;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use crate::cluster::{Cluster, WorkerGroup};
use crate::job;
use crate::rates::WORKERS;
use crate::report::{Figure, grouped, percentile};
use crate::setting::{KEY, Setting};

/// Interval between changes; longer than the server's interval between two events of a stream.
const BETWEEN: Duration = Duration::from_millis(250);
const LIMIT: Duration = Duration::from_secs(30);

pub(crate) async fn run(setting: &Setting) -> Result<Vec<Figure>> {
    let directory = setting.directory()?;
    let server = setting.server(directory.path(), WORKERS)?.start()?;
    let mut figures = Vec::new();
    let (rounds, changes) = setting.pick((3, 40), (1, 2));
    for count in [1, setting.pick(1_000, 10)] {
        let label = format!("clients that follow a job: {}", grouped(count as f64));
        let (mut bare, mut lags) = (Vec::new(), Vec::new());
        for _ in 0..rounds {
            bare.push(bare_lags_ms(count, changes).await?);
            lags.push(lags_ms(&server, count, changes).await?);
        }
        let at_best = at(&bare, 0.99);
        figures.push(Figure::baseline(
            format!("{label}: a bare line to each, p99"),
            "ms",
            at_best,
        ));
        figures.extend(spread(&label, &lags));
    }
    let group = WorkerGroup {
        count: WORKERS,
        slots: 1,
        kernel: Some(trivial_kernel()),
    };
    let cluster = Cluster::start(server, &group).await?;
    let mut lags = Vec::new();
    for _ in 0..rounds {
        lags.push(lags_ms(&cluster.server, 1, changes).await?);
    }
    figures.extend(spread("one that follows a job at full speed", &lags));
    cluster.stop().await?;
    Ok(figures)
}

fn spread(label: &str, rounds: &[Vec<f64>]) -> [Figure; 2] {
    [("p50", 0.5), ("p99", 0.99)].map(|(name, share)| {
        Figure::low(format!("{label}: lag, {name}"), "ms", at(rounds, share)).goal(300.0)
    })
}

fn at(rounds: &[Vec<f64>], share: f64) -> Vec<f64> {
    rounds.iter().map(|lags| percentile(lags, share)).collect()
}

/// Measures the baseline: a bare loop that writes the same updates to each client in turn.
async fn bare_lags_ms(count: usize, changes: usize) -> Result<Vec<f64>> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let address = listener.local_addr()?;
    let (sender, mut updates) = mpsc::unbounded_channel();
    let (mut clients, mut streams) = (JoinSet::new(), Vec::new());
    for _ in 0..count {
        clients.spawn(follow((address, String::new()), sender.clone()));
        streams.push(listener.accept().await?.0);
    }
    let mut lags = Vec::new();
    for change in 0..changes {
        tokio::time::sleep(BETWEEN).await;
        let state = ["paused", "running"][change % 2];
        let line = format!("data: {{\"controlState\":\"{state}\"}}\n");
        let began = Instant::now();
        for stream in &mut streams {
            stream.write_all(line.as_bytes()).await?;
        }
        let seen = receive_all(&mut updates, count).await?;
        lags.extend(seen.iter().map(|seen| (*seen - began).as_secs_f64() * 1e3));
    }
    lags.sort_by(f64::total_cmp);
    Ok(lags)
}

/// Pauses and resumes a job that `count` clients follow. Returns the sorted delays of their updates, in milliseconds.
async fn lags_ms(server: &ServerProcess, count: usize, changes: usize) -> Result<Vec<f64>> {
    let api = server.api();
    let job = api.submit(&job::trivial(1_000_000_000)?)?;
    let (sender, mut updates) = mpsc::unbounded_channel();
    let mut clients = JoinSet::new();
    for _ in 0..count {
        clients.spawn(follow(request(server, &job)?, sender.clone()));
    }
    receive_all(&mut updates, count).await?;
    let mut lags = Vec::new();
    for change in 0..changes {
        tokio::time::sleep(BETWEEN).await;
        let action = ["pause", "resume"][change % 2];
        let path = format!("/api/jobs/{job}/{action}");
        let (requested, api) = (Instant::now(), api.clone());
        let response = tokio::task::spawn_blocking(move || api.post(&path, &json!({})));
        let seen = receive_all(&mut updates, count).await?;
        lags.extend(
            seen.iter()
                .map(|seen| (*seen - requested).as_secs_f64() * 1e3),
        );
        let response = response.await??;
        ensure!(response.status == 200, "no {action}: {response:?}");
    }
    clients.abort_all();
    api.cancel(&job)?;
    lags.sort_by(f64::total_cmp);
    Ok(lags)
}

/// Waits until `count` clients have received an update, and returns the arrival times.
async fn receive_all(
    updates: &mut mpsc::UnboundedReceiver<Instant>,
    count: usize,
) -> Result<Vec<Instant>> {
    let mut seen = Vec::with_capacity(count);
    while seen.len() < count {
        let next = tokio::time::timeout(LIMIT, updates.recv()).await;
        let next = next.with_context(|| format!("{} of {count} clients know", seen.len()))?;
        seen.push(next.context("all clients are gone")?);
    }
    Ok(seen)
}

/// An address and the raw HTTP request to send there.
type Request = (std::net::SocketAddr, String);

fn request(server: &ServerProcess, job: &str) -> Result<Request> {
    let address = server.address()?;
    let text = format!(
        "GET /api/jobs/{job}/stream HTTP/1.1\r\nHost: {address}\r\nAuthorization: Bearer {KEY}\r\n\r\n"
    );
    Ok((address, text))
}

/// Follows a job's stream. Reports the arrival time of the initial state and of each pause or resume.
async fn follow((address, text): Request, sender: mpsc::UnboundedSender<Instant>) -> Result<()> {
    let mut stream = TcpStream::connect(address).await?;
    stream.write_all(text.as_bytes()).await?;
    let mut lines = BufReader::new(stream).lines();
    let mut known = None;
    while let Some(line) = lines.next_line().await? {
        let states = [("paused", true), ("running", false)];
        let says = |state: &str| line.contains(&format!(r#""controlState":"{state}""#));
        let updates = states.iter().find(|(state, _)| says(state));
        if let Some((_, is_paused)) = updates
            && known.replace(*is_paused) != Some(*is_paused)
        {
            sender.send(Instant::now())?;
        }
    }
    Ok(())
}
