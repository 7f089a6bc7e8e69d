//! Signed, verified, durable shard round trips per second, by job size, cluster size and result size.

use std::time::Duration;

use anyhow::Result;
use testkit::native_worker::{Kernel, returned, trivial_kernel};

use crate::cluster::{Cluster, Measured, WorkerGroup};
use crate::echo::{self, FrameSizes};
use crate::physical;
use crate::report::{Figure, grouped, median, percentile};
use crate::setting::{Setting, possible_connections};

/// Default number of workers.
pub(crate) const WORKERS: usize = 16;

/// Measures jobs of 10⁴ to 10⁷ shards, which should all run at the same rate.
pub(crate) async fn by_shards(setting: &Setting) -> Result<Vec<Figure>> {
    let directory = setting.directory()?;
    let server = setting.server(directory.path(), WORKERS)?.start()?;
    let cluster = Cluster::start(server, &group(WORKERS, trivial_kernel())).await?;
    let mut figures = Vec::new();
    let mut rates = Vec::new();
    let sizes = [(10_000, 150_000.0), (100_000, 400_000.0)];
    let sizes = sizes
        .into_iter()
        .chain([1_000_000, 10_000_000].map(|it| (it, 400_000.0)));
    for (shards, goal) in sizes.take(setting.pick(4, 1)) {
        let runs = repeat(setting, &cluster, shards).await?;
        let label = format!("{} shards", grouped(shards as f64));
        let rate = rate(&label, &runs).goal(goal);
        if shards > 10_000 {
            rates.push(rate.spread()[1]);
        }
        figures.push(rate);
        let [cpu, echo] = costs(setting, &label, WORKERS, &runs).await?;
        figures.extend([cpu.goal(3.0), echo]);
        figures.extend(details(&label, &runs));
    }
    if !rates.is_empty() {
        let (least, most) = rates
            .iter()
            .fold((f64::MAX, 0.0_f64), |(least, most), &rate| {
                (least.min(rate), most.max(rate))
            });
        let what = "slowest job above 10,000 shards, of the fastest";
        // 67 % allows ±20 % around a common rate (0.8 / 1.2).
        figures.push(Figure::high(what, "%", vec![100.0 * least / most]).goal(67.0));
    }
    cluster.stop().await?;
    Ok(figures)
}

/// Measures 1 to 10,000 workers.
pub(crate) async fn by_workers(setting: &Setting) -> Result<Vec<Figure>> {
    let time = setting.pick(Duration::from_millis(500), Duration::ZERO);
    let signing = (0..3).map(|_| physical::signatures_per_second(time));
    let signing = signing.collect::<Result<Vec<f64>>>()?;
    let signatures = median(&signing);
    let mut figures = vec![Figure::baseline("one CPU core", "signatures/s", signing)];
    for count in [1, 16, 100, 1_000, 10_000]
        .into_iter()
        .take(setting.pick(5, 2))
    {
        let count = possible_connections(count);
        let directory = setting.directory()?;
        let server = setting.server(directory.path(), count)?.start()?;
        let cluster = Cluster::start(server, &group(count, trivial_kernel())).await?;
        let runs = repeat(setting, &cluster, setting.pick(1_000_000, 10_000)).await?;
        let label = format!("{} workers", grouped(count as f64));
        let is_crowd = count > 1_000;
        let large = match is_crowd {
            true => vec![cluster.measure(10_000_000).await?],
            false => Vec::new(),
        };
        cluster.stop().await?;
        figures.push(match is_crowd {
            true => rate(&label, &runs).goal(100_000.0),
            false => rate(&label, &runs),
        });
        if is_crowd {
            let label = format!("{label}, 10,000,000 shards");
            let [cpu, echo] = costs(setting, &label, count, &large).await?;
            figures.extend([rate(&label, &large), cpu, echo]);
        }
        figures.extend(costs(setting, &label, count, &runs).await?);
        // Compare with the rate that one signature per frame would allow.
        let of_signatures = samples(&runs, |run| {
            100.0 * run.up.frames / run.seconds / signatures
        });
        let what = format!("{label}: against a signature for each frame");
        figures.push(Figure::baseline(what, "%", of_signatures));
    }
    Ok(figures)
}

/// Measures results of 1 KiB to 128 KiB.
pub(crate) async fn by_result_size(setting: &Setting) -> Result<Vec<Figure>> {
    let mut figures = Vec::new();
    let sizes = [(1 << 10, 200_000), (16 << 10, 20_000), (128 << 10, 2_000)];
    for (bytes, shards) in sizes.into_iter().take(setting.pick(3, 1)) {
        let directory = setting.directory()?;
        let server = setting.server(directory.path(), WORKERS)?.start()?;
        let cluster = Cluster::start(server, &group(WORKERS, large_results(bytes))).await?;
        let runs = repeat(setting, &cluster, setting.pick(shards, 1_000)).await?;
        cluster.stop().await?;
        let label = format!("results of {} KiB", bytes >> 10);
        figures.push(rate(&label, &runs));
        let volume = samples(&runs, |run| run.up.bytes / run.seconds / 1e6);
        figures.push(Figure::high(format!("{label}: results"), "MB/s", volume));
        figures.extend(costs(setting, &label, WORKERS, &runs).await?);
    }
    Ok(figures)
}

fn group(count: usize, kernel: Kernel) -> WorkerGroup {
    WorkerGroup {
        count,
        slots: 1,
        kernel: Some(kernel),
    }
}

/// Returns a kernel with the trivial result plus a padding field of `bytes` bytes, which no reducer reads.
fn large_results(bytes: usize) -> Kernel {
    let padding = "x".repeat(bytes);
    std::sync::Arc::new(move |run, shard| {
        let units = run.brain(shard).map_or(0, |brain| brain.units);
        let value = format!(r#"{{"hits":785,"samples":{units},"rest":"{padding}"}}"#);
        returned(value, Duration::ZERO)
    })
}

/// Runs the same job several times, after a smaller one as a warm-up.
async fn repeat(setting: &Setting, cluster: &Cluster, shards: u64) -> Result<Vec<Measured>> {
    cluster.measure(shards.div_ceil(10)).await?;
    let mut runs = Vec::new();
    for _ in 0..setting.pick(3, 1) {
        runs.push(cluster.measure(shards).await?);
    }
    Ok(runs)
}

fn rate(label: &str, runs: &[Measured]) -> Figure {
    Figure::high(
        label,
        "shards/s",
        samples(runs, |run| run.shards / run.seconds),
    )
}

/// Returns the server's CPU time per shard, and the frame rate as a percentage of a bare echo's.
async fn costs(
    setting: &Setting,
    label: &str,
    workers: usize,
    runs: &[Measured],
) -> Result<[Figure; 2]> {
    let last = runs.last().expect("a job runs at least once");
    let round_trips = bare_round_trips(setting, workers, last).await?;
    let of_echo = samples(runs, |run| {
        100.0 * run.up.frames / run.seconds / round_trips
    });
    let cpu = samples(runs, |run| 1e6 * run.server_cpu / run.shards);
    Ok([
        Figure::low(format!("{label}: server CPU"), "µs/shard", cpu),
        Figure::baseline(format!("{label}: against a bare echo"), "%", of_echo),
    ])
}

/// Measures a bare echo's round trips per second, with the job's average frame sizes.
async fn bare_round_trips(setting: &Setting, clients: usize, job: &Measured) -> Result<f64> {
    let sizes = FrameSizes {
        up: (job.up.bytes / job.up.frames) as usize,
        down: (job.down.bytes / job.down.frames) as usize,
    };
    let time = setting.pick(Duration::from_secs(1), Duration::from_millis(20));
    echo::round_trips(clients, sizes, time).await
}

/// Measures baselines for tabs: `count` native workers, and a bare echo of their frames.
pub(crate) async fn without_tabs(
    setting: &Setting,
    count: usize,
    shards: u64,
) -> Result<[Figure; 2]> {
    let directory = setting.directory()?;
    let server = setting.server(directory.path(), count)?.start()?;
    let cluster = Cluster::start(server, &group(count, trivial_kernel())).await?;
    let runs = repeat(setting, &cluster, shards).await?;
    cluster.stop().await?;
    let mut echoes = Vec::new();
    for run in &runs {
        let round_trips = bare_round_trips(setting, count, run).await?;
        echoes.push(round_trips * run.shards / run.up.frames);
    }
    let label = format!("{count} native workers, {} shards", grouped(shards as f64));
    let rates = samples(&runs, |run| run.shards / run.seconds);
    Ok([
        Figure::baseline(format!("{label}: a bare echo"), "shards/s", echoes),
        Figure::baseline(label, "shards/s", rates),
    ])
}

fn details(label: &str, runs: &[Measured]) -> [Figure; 4] {
    let bytes = |what, volume: fn(&Measured) -> f64| {
        let samples = samples(runs, |run| volume(run) / run.shards);
        Figure::low(format!("{label}: {what}"), "bytes/shard", samples)
    };
    let api_latency = |what, share| {
        let samples = samples(runs, |run| percentile(&run.api_ms, share));
        Figure::low(format!("{label}: the API meanwhile, {what}"), "ms", samples)
    };
    [
        bytes("to the server", |run| run.up.bytes),
        bytes("to workers", |run| run.down.bytes),
        api_latency("p50", 0.5),
        api_latency("p99", 0.99),
    ]
}

fn samples(runs: &[Measured], figure: impl Fn(&Measured) -> f64) -> Vec<f64> {
    runs.iter().map(figure).collect()
}
