//! Cost of durability: throughput on disk against the same server with its data in memory.

use std::path::Path;

use anyhow::{Context, Result};
use testkit::native_worker::trivial_kernel;

use crate::cluster::{Cluster, WorkerGroup};
use crate::rates::WORKERS;
use crate::report::Figure;
use crate::setting::Setting;

/// A RAM-backed file system. A separate in-memory store would measure other code.
const MEMORY: &str = "/dev/shm";

pub(crate) async fn run(setting: &Setting) -> Result<Vec<Figure>> {
    let (mut on_disk, mut in_memory) = (Vec::new(), Vec::new());
    for _ in 0..setting.pick(3, 1) {
        let directory = tempfile::tempdir_in(MEMORY).context(MEMORY)?;
        in_memory.push(rate(setting, directory.path()).await?);
        let directory = setting.directory()?;
        on_disk.push(rate(setting, directory.path()).await?);
    }
    let shares = on_disk.iter().zip(&in_memory);
    let shares = shares.map(|(disk, memory)| 100.0 * disk / memory).collect();
    Ok(vec![
        Figure::baseline("data in memory", "shards/s", in_memory),
        Figure::high("data on disk", "shards/s", on_disk),
        Figure::high("data on disk, of the rate in memory", "%", shares).goal(70.0),
    ])
}

async fn rate(setting: &Setting, directory: &Path) -> Result<f64> {
    let group = WorkerGroup {
        count: WORKERS,
        slots: 1,
        kernel: Some(trivial_kernel()),
    };
    let server = setting.server(directory, WORKERS)?.start()?;
    let cluster = Cluster::start(server, &group).await?;
    let shards = setting.pick(3_000_000, 10_000);
    // Warm up.
    cluster.measure(shards / 10).await?;
    let measured = cluster.measure(shards).await?;
    cluster.stop().await?;
    Ok(measured.shards / measured.seconds)
}
