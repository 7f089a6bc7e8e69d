//! Overhead of cross-checking results, against the same job unchecked.

use anyhow::Result;
use testkit::native_worker::trivial_kernel;

use crate::cluster::{Cluster, WorkerGroup};
use crate::rates::WORKERS;
use crate::report::Figure;
use crate::setting::Setting;

/// Each redundancy rule's label and API name.
const RULES: [(&str, &str); 3] = [
    ("nothing is checked", "none"),
    ("adaptive, devices that are trusted", "adaptive"),
    ("a quorum of two", "quorum"),
];

/// Runs the same job under each rule, after a warm-up in which the devices earn trust.
pub(crate) async fn run(setting: &Setting) -> Result<Vec<Figure>> {
    let directory = setting.directory()?;
    let server = setting.server(directory.path(), WORKERS)?.start()?;
    let group = WorkerGroup {
        count: WORKERS,
        slots: 1,
        kernel: Some(trivial_kernel()),
    };
    let cluster = Cluster::start(server, &group).await?;
    let shards: u64 = setting.pick(1_000_000, 10_000);
    for (_, rule) in RULES {
        cluster.measure_checked(shards.div_ceil(3), rule).await?;
    }
    let mut rates = RULES.map(|_| Vec::new());
    let mut cpu = RULES.map(|_| Vec::new());
    // The machine's speed varies within seconds, so run many short pairs and alternate which rule goes first.
    let pairs = (0..setting.pick(31, 1)).flat_map(|pair| [pair % 2, 1 - pair % 2]);
    for place in pairs.chain(vec![2; setting.pick(3, 1)]) {
        let run = cluster.measure_checked(shards, RULES[place].1).await?;
        rates[place].push(run.shards / run.seconds);
        cpu[place].push(1e6 * run.server_cpu / run.shards);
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
