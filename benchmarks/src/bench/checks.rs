//! What it costs to have other devices confirm results, beside the same job without that.

use anyhow::Result;
use benchmarks::native_worker::trivial_kernel;

use crate::cluster::{Cluster, Crew};
use crate::rates::WORKERS;
use crate::report::Figure;
use crate::setting::Setting;

/// Each with its name.
const RULES: [(&str, &str); 3] = [
    ("nothing is checked", "none"),
    ("adaptive, devices that are trusted", "adaptive"),
    ("a quorum of two", "quorum"),
];

/// The same job with each rule by turns, by devices that have proved themselves before.
pub(crate) async fn run(setting: &Setting) -> Result<Vec<Figure>> {
    let folder = setting.folder()?;
    let server = setting.server(folder.path(), WORKERS)?.start()?;
    let crew = Crew {
        count: WORKERS,
        slots: 1,
        kernel: Some(trivial_kernel()),
    };
    let cluster = Cluster::start(server, &crew).await?;
    let shards: u64 = setting.pick(3_000_000, 10_000);
    for (_, rule) in RULES {
        cluster.measure_checked(shards.div_ceil(10), rule).await?;
    }
    let mut rates = RULES.map(|_| Vec::new());
    let mut cpu = RULES.map(|_| Vec::new());
    for _ in 0..setting.pick(7, 1) {
        for (((_, rule), rates), cpu) in RULES.iter().zip(&mut rates).zip(&mut cpu) {
            // It takes five times as long.
            let shards = if *rule == "quorum" {
                shards / 5
            } else {
                shards
            };
            let run = cluster.measure_checked(shards, rule).await?;
            rates.push(run.shards / run.seconds);
            cpu.push(1e6 * run.server_cpu / run.shards);
        }
    }
    cluster.stop().await?;
    let [unchecked, adaptive, _] = &rates;
    let pairs = adaptive.iter().zip(unchecked);
    let shares = pairs.map(|(adaptive, unchecked)| 100.0 * adaptive / unchecked);
    let share = Figure::high(
        "adaptive, of the rate without checks",
        "%",
        shares.collect(),
    );
    let mut figures = Vec::new();
    for (((name, _), rates), cpu) in RULES.into_iter().zip(rates).zip(cpu) {
        figures.push(Figure::high(name, "shards/s", rates));
        figures.push(Figure::low(format!("{name}: server CPU"), "µs/shard", cpu));
    }
    figures.push(share.goal(90.0));
    Ok(figures)
}
