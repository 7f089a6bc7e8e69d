//! Latency seen by a normal client during overload, and recovery time afterwards.
//!
//! Each load gets its own server on loopback. Per-address request and connection limits do not apply there,
//! so the server receives more than one internet client could send.

mod bystander;
mod line;
mod loads;

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::json;
use testkit::native_worker::trivial_kernel;
use testkit::{ServerProcess, process_stat};

use crate::cluster::{Cluster, WorkerGroup};
use crate::report::{Figure, grouped};
use crate::setting::{KEY, Setting, possible_connections};
use bystander::Latencies;
use line::Requests;
use loads::Load;

/// Goal for the normal client's p99 latency, in milliseconds.
const GOAL_MS: f64 = 50.0;
/// Memory growth in MiB that still counts as flat: the allocator grows in chunks, and the database fills its cache.
const FLAT_MIB: f64 = 8.0;
/// Number of intervals in which peak memory is sampled during a load.
const PARTS: u32 = 3;
/// Timeout for recovery after a load.
const LONGEST_RECOVERY: Duration = Duration::from_secs(15);
const MIB: f64 = 1024.0 * 1024.0;

pub(crate) async fn run(setting: &Setting) -> Result<Vec<Figure>> {
    let many = |count| possible_connections(setting.pick(count, 12));
    // Each interval is twice the server's timeout for a request head or a hello, so even the first includes sockets
    // that time out.
    let time = setting.pick(Duration::from_secs(60), Duration::from_millis(300));
    let mut figures = Vec::new();
    for load in [
        Load::SlowSenders(many(500)),
        Load::HalfOpen(many(3_000)),
        Load::Handshakes(many(256)),
        Load::Twice(many(512)),
    ] {
        figures.extend(measure(setting, load, time).await?);
    }
    Ok(figures)
}

fn label(load: Load) -> String {
    let grouped = |count: usize| grouped(count as f64);
    match load {
        Load::SlowSenders(count) => format!("{} slow senders", grouped(count)),
        Load::HalfOpen(count) => format!("{} half-open sockets", grouped(count)),
        Load::Handshakes(count) => format!("handshakes, {} at a time", grouped(count)),
        Load::Twice(_) => "twice what it bears".into(),
    }
}

async fn measure(setting: &Setting, load: Load, time: Duration) -> Result<Vec<Figure>> {
    let what = |what| format!("{}: {what}", label(load));
    let directory = setting.directory()?;
    // Keep the default limit of 20 sockets per address that wait for their hello.
    let server = setting.server(directory.path(), 20)?.start()?;
    let group = WorkerGroup {
        count: 4,
        slots: 4,
        kernel: Some(trivial_kernel()),
    };
    let cluster = Cluster::start(server, &group).await?;
    let pid = cluster.server.id();
    let [theirs, own] = clients(&cluster.server)?;
    let quiet = bystander::ask(&own, time / 6).await?;
    ensure!(quiet.failures == 0, "requests fail without any load");
    let (sockets, resident) = (sockets(pid)?, process_stat::resident_bytes(pid)?);
    let mut figures = vec![Figure::baseline(
        what("another client before it, p99"),
        "ms",
        vec![quiet.at(0.99)],
    )];
    let mut rate = 0.0;
    if let Load::Twice(_) = load {
        rate = loads::capacity(&theirs, time / 12).await?;
        figures.push(Figure::baseline(
            what("what it bears"),
            "requests/s",
            vec![rate],
        ));
    }

    let (done, latencies, peaks) = tokio::try_join!(
        load.put(&theirs, 2.0 * rate, time),
        bystander::ask(&own, time),
        peaks_mib(pid, time),
    )?;
    let recovery = recovery(pid, &own, &quiet, sockets, time / 60).await?;
    cluster.stop().await?;

    let done = vec![done as f64 / time.as_secs_f64()];
    let most = peaks.iter().copied().fold(0.0, f64::max);
    let taken = (most - resident as f64 / MIB).max(0.0);
    let grown = (peaks[peaks.len() - 1] - peaks[0]).max(0.0);
    figures.extend([
        match load {
            Load::Twice(_) => Figure::high(what("answered"), "requests/s", done),
            Load::SlowSenders(_) | Load::HalfOpen(_) | Load::Handshakes(_) => {
                Figure::baseline(what("opened"), "sockets/s", done)
            }
        },
        Figure::low(what("another client, p50"), "ms", vec![latencies.at(0.5)]),
        Figure::low(what("another client, p99"), "ms", vec![latencies.at(0.99)]).goal(GOAL_MS),
        Figure::low(
            what("another client, failed"),
            "requests",
            vec![latencies.failures as f64],
        )
        .goal(0.0),
        Figure::low(what("memory that it takes"), "MiB", vec![taken]),
        Figure::low(
            what("memory, last third beyond the first"),
            "MiB",
            vec![grown],
        )
        .goal(FLAT_MIB),
        Figure::low(what("as before after"), "s", vec![recovery]).goal(5.0),
    ]);
    Ok(figures)
}

/// Returns the requests for the load generator and for the normal client, which has its own key.
fn clients(server: &ServerProcess) -> Result<[Requests; 2]> {
    let api = server.api();
    let made = api.post("/api/keys", &json!({"name": "other", "role": "submit"}))?;
    let other = made.body["key"].as_str().context("a key")?;
    let (address, job) = (server.address()?, api.add(1, 2)?);
    Ok([KEY, other].map(|key| Requests::new(address, key, &job)))
}

/// Returns the peak resident memory in each of `PARTS` intervals, in MiB.
async fn peaks_mib(pid: u32, time: Duration) -> Result<Vec<f64>> {
    let mut peaks = Vec::new();
    for _ in 0..PARTS {
        process_stat::reset_peak(pid)?;
        tokio::time::sleep(time / PARTS).await;
        peaks.push(process_stat::peak_bytes(pid)? as f64 / MIB);
    }
    Ok(peaks)
}

/// Returns the seconds until the end of the first `window` with normal latency and no more sockets than before the
/// load.
async fn recovery(
    pid: u32,
    own: &Requests,
    quiet: &Latencies,
    had: usize,
    window: Duration,
) -> Result<f64> {
    let began = Instant::now();
    while began.elapsed() < LONGEST_RECOVERY {
        let latencies = bystander::ask(own, window).await?;
        let is_fast = latencies.at(0.5) <= 2.0 * quiet.at(0.5) + 1.0
            && latencies.at(0.9) <= GOAL_MS.max(quiet.at(0.99));
        // The probe's own last sockets may still be open.
        if is_fast && latencies.failures == 0 && sockets(pid)? <= had + 2 {
            break;
        }
    }
    Ok(began.elapsed().as_secs_f64())
}

fn sockets(pid: u32) -> Result<usize> {
    let files = std::fs::read_dir(format!("/proc/{pid}/fd"))?.flatten();
    let targets = files.filter_map(|file| std::fs::read_link(file.path()).ok());
    Ok(targets
        .filter(|it| it.to_string_lossy().starts_with("socket:"))
        .count())
}
