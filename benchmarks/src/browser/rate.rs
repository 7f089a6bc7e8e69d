//! Per-shard overhead, measured with trivial shards.

use std::time::Instant;

use anyhow::Result;

use super::{Cluster, DEVICES, JOB_LIMIT};
use crate::job;
use crate::rates;
use crate::report::{Figure, grouped};
use crate::setting::Setting;

/// Runs the same job before and after a large one, to show whether history slows the tabs down.
pub(super) async fn run(setting: &Setting, cluster: &Cluster) -> Result<Vec<Figure>> {
    let (small, large) = setting.pick((100_000, 1_000_000), (1_000, 2_000));
    rate(cluster, small / 5).await?;
    let mut figures = Vec::from(rates::without_tabs(setting, DEVICES, small).await?);
    for (shards, when) in [(small, ""), (large, ""), (small, ", after them")] {
        let mut rates = Vec::new();
        for _ in 0..setting.pick(3, 1) {
            rates.push(rate(cluster, shards).await?);
        }
        let what = format!("two tabs, {} shards{when}", grouped(shards as f64));
        figures.push(Figure::high(what, "shards/s", rates).goal(10_000.0));
    }
    Ok(figures)
}

async fn rate(cluster: &Cluster, shards: u64) -> Result<f64> {
    let api = cluster.api();
    let started = Instant::now();
    let id = api.submit(&job::trivial(shards)?)?;
    let result = api.result(&id, JOB_LIMIT).await?;
    let seconds = started.elapsed().as_secs_f64();
    job::check(shards, &result)?;
    Ok(shards as f64 / seconds)
}
