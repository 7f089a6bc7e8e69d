//! The cost of selecting results, against summing them, and of a grid, against the same items in a CSV file.

use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use http_api::ReducerView;
use shared::plan::Sharding;
use shared::reduce::Parameter;
use testkit::artifacts::program;
use testkit::native_worker::{Kernel, returned};

use crate::cluster::{Cluster, LIMIT, WorkerGroup};
use crate::job;
use crate::rates::WORKERS;
use crate::report::Figure;
use crate::setting::{KEY, Setting};

/// A job's units per shard tell the kernel what to return.
const SCATTERED: u64 = 1;
/// The worst case of `top`: every result is better than all earlier ones.
const RISING: u64 = 2;
const LAST_IS_HIT: u64 = 3;

pub(crate) async fn run(setting: &Setting) -> Result<Vec<Figure>> {
    let mut figures = reducers(setting).await?;
    figures.push(tokio::task::block_in_place(|| grid(setting))?);
    Ok(figures)
}

async fn reducers(setting: &Setting) -> Result<Vec<Figure>> {
    let shards: u64 = setting.pick(1_000_000, 1_000);
    let kernel: Kernel = Arc::new(move |run, shard| {
        let index = shard.shard.0;
        let value = match run.brain(shard).map(|brain| brain.units) {
            Some(LAST_IS_HIT) if index + 1 < shards => "null".into(),
            Some(RISING) => format!(r#"{{"value":{index}}}"#),
            _ => format!(r#"{{"value":{}}}"#, index * 618_033 % 1_000_003),
        };
        returned(value, Duration::ZERO)
    });
    let directory = setting.directory()?;
    let server = setting.server(directory.path(), WORKERS)?.start()?;
    let group = WorkerGroup {
        count: WORKERS,
        slots: 1,
        kernel: Some(kernel),
    };
    let cluster = Cluster::start(server, &group).await?;
    let api = cluster.api();
    let seconds = async |reducer, units| -> Result<f64> {
        let request = job::in_shards("return 1", Sharding::new(shards * units, units)?, reducer);
        let started = Instant::now();
        let result = api.result(&api.submit(&request)?, LIMIT).await?;
        ensure!(result["completedShards"] == shards, "{result}");
        Ok(started.elapsed().as_secs_f64())
    };
    let top = |count: u32| ReducerView::new("top").with("count", Parameter::Number(count.into()));
    let mut figures = Vec::new();
    for (name, reducer, units) in [
        ("first", ReducerView::new("first"), LAST_IS_HIT),
        ("top 10", top(10), SCATTERED),
        ("top 1,000", top(1_000), SCATTERED),
        ("top 1,000 of rising values", top(1_000), RISING),
    ] {
        let mut shares = Vec::new();
        for _ in 0..setting.pick(5, 1) {
            let sum = seconds(job::sum_of(&["value"]), SCATTERED).await?;
            shares.push(100.0 * sum / seconds(reducer.clone(), units).await?);
        }
        figures.push(Figure::high(format!("{name}, of the rate of sum"), "%", shares).goal(80.0));
    }
    cluster.stop().await?;
    Ok(figures)
}

fn grid(setting: &Setting) -> Result<Figure> {
    let (data, files) = (setting.directory()?, setting.directory()?);
    let server = setting.server(data.path(), 1)?.start()?;
    let side = setting.pick(1_000, 10);
    let rows = (1..=side).flat_map(|a| (1..=side).map(move |b| format!("{a},{b}\n")));
    std::fs::write(
        files.path().join("in.csv"),
        format!("a,b\n{}", String::from_iter(rows)),
    )?;
    std::fs::write(files.path().join("p.js"), "return 1")?;
    let seconds = |input: &str| -> Result<f64> {
        let mut map = Command::new(program("cluster")?);
        map.args(["map", "p.js", "--detach", "--host", server.base()])
            .args(input.split(' '));
        let started = Instant::now();
        let output = map
            .env("CLIENT_API_KEY", KEY)
            .current_dir(&files)
            .output()?;
        ensure!(output.status.success(), "{output:?}");
        Ok(started.elapsed().as_secs_f64())
    };
    let grid = format!("--grid a=1..{side} --grid b=1..{side}");
    let ratios = (0..setting.pick(5, 1)).map(|_| Ok(seconds(&grid)? / seconds("--input in.csv")?));
    let what = "submitting a grid, against the same CSV file";
    Ok(Figure::low(what, "times", ratios.collect::<Result<_>>()?).goal(1.0))
}
