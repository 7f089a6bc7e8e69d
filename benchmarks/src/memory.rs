//! Server memory per connected worker and per in-flight shard.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use testkit::native_worker::trivial_kernel;
use testkit::{ServerProcess, process_stat};

use crate::cluster::{Cluster, LIMIT, WorkerGroup};
use crate::job;
use crate::report::{Figure, grouped};
use crate::setting::{Setting, possible_connections};

/// Time for the server to release the temporary memory that joining needed.
const SETTLE: Duration = Duration::from_secs(2);
/// The most slots that a worker can declare.
const SLOTS: u16 = 256;

pub(crate) async fn run(setting: &Setting) -> Result<Vec<Figure>> {
    let mut figures = idle_workers(setting).await?;
    figures.extend(shards_in_flight(setting).await?);
    Ok(figures)
}

async fn idle_workers(setting: &Setting) -> Result<Vec<Figure>> {
    let count = possible_connections(setting.pick(15_000, 50));
    let directory = setting.directory()?;
    let server = setting.server(directory.path(), count)?.start()?;
    // Warm up, to exclude one-time allocations.
    server.api().add(1, 1)?;
    let alone = process_stat::resident_bytes(server.id())? as f64;
    let group = WorkerGroup {
        count,
        slots: 1,
        kernel: Some(trivial_kernel()),
    };
    let cluster = Cluster::start(server, &group).await?;
    tokio::time::sleep(setting.pick(SETTLE, Duration::ZERO)).await;
    let all = process_stat::resident_bytes(cluster.server.id())? as f64;
    cluster.stop().await?;
    let each = (all - alone) / 1024.0 / count as f64;
    let what = format!("the server with {} idle workers", grouped(count as f64));
    Ok(vec![
        Figure::baseline("the server alone", "MB", vec![alone / 1e6]),
        Figure::low(what, "MB", vec![all / 1e6]).goal(200.0),
        Figure::low("an idle worker", "KiB", vec![each]).goal(12.0),
    ])
}

/// Measures memory per in-flight shard, with workers that accept shards but never run them.
async fn shards_in_flight(setting: &Setting) -> Result<[Figure; 2]> {
    let count = possible_connections(setting.pick(1_000, 4));
    let directory = setting.directory()?;
    let server = setting.server(directory.path(), count)?;
    let server = server.env("WORKER_MAX_CONCURRENT_JOBS", SLOTS.to_string());
    let group = WorkerGroup {
        count,
        slots: SLOTS,
        kernel: None,
    };
    let cluster = Cluster::start(server.start()?, &group).await?;
    tokio::time::sleep(setting.pick(SETTLE, Duration::ZERO)).await;
    let before = process_stat::resident_bytes(cluster.server.id())? as f64;
    cluster.api().submit(&job::trivial(100_000_000)?)?;
    let held = held(&cluster.server).await?;
    tokio::time::sleep(setting.pick(SETTLE, Duration::ZERO)).await;
    let after = process_stat::resident_bytes(cluster.server.id())? as f64;
    cluster.stop().await?;
    let each = (after - before) / held as f64;
    Ok([
        Figure::baseline("shards that are with workers", "shards", vec![held as f64]),
        Figure::low("a shard that is with a worker", "bytes", vec![each]),
    ])
}

/// Waits until the number of in-flight shards stops changing, and returns it.
async fn held(server: &ServerProcess) -> Result<u64> {
    let deadline = Instant::now() + LIMIT;
    let mut before = 0;
    loop {
        let response = server.api().workers()?;
        let workers = response["workers"]
            .as_array()
            .context("a list of workers")?;
        let counts = workers.iter().filter_map(|it| it["inFlightCount"].as_u64());
        let held = counts.sum();
        if held > 0 && held == before {
            return Ok(held);
        }
        before = held;
        ensure!(Instant::now() < deadline, "workers hold {held} shards only");
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
}
