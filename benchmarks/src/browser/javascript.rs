//! The speed of ordinary JavaScript programs as jobs, against a plain Web Worker of the same browser.
//!
//! Each file of `benchmarks/programs/` declares helpers and `run(shard, scale)`, which returns a checksum. The programs
//! time themselves, so transport and scheduling do not count.

use std::fs;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use testkit::Page;
use testkit::artifacts::root;

use super::{Cluster, JOB_LIMIT};
use crate::report::{Figure, geometric_mean};
use crate::setting::Setting;

/// The forms in which a job can have a program.
#[derive(Debug, Clone, Copy)]
enum Form {
    /// A function body, which declares its helpers again in each shard.
    Body,
    Module,
}

/// A script that runs `shards` shards on a new Web Worker, and returns the sums of their times and checksums.
const PLAIN: &str = "async (program, shards) => {
    const source = `'use strict'; ${program}
        onmessage = async ({ data }) => postMessage(await timed(data));`;
    const worker = new Worker(URL.createObjectURL(new Blob([source])));
    const sums = { ms: 0, checksum: 0 };
    for (let shard = 0; shard < shards; shard++) {
        const { data } = await new Promise((done, failed) => {
            worker.onmessage = done;
            worker.onerror = failed;
            worker.postMessage(shard);
        });
        sums.ms += data.ms;
        sums.checksum += data.checksum;
    }
    worker.terminate();
    return sums;
}";

pub(super) async fn run(setting: &Setting, cluster: &Cluster) -> Result<Vec<Figure>> {
    cluster.use_one_thread_each().await?;
    let page = cluster.devices[0].browser.open_isolated("about:blank");
    let page = page.await?;
    let (shards, scale) = setting.pick((8, 1.0), (1, 0.01));
    let mut figures = Vec::new();
    let mut forms = [("body", Form::Body), ("module", Form::Module)].map(|it| (it, Vec::new()));
    for (name, source) in programs()? {
        let program = format!(
            "{source}\nasync function timed(shard) {{ const began = performance.now(); \
             const checksum = await run(shard, {scale}); return {{ ms: performance.now() - began, checksum }}; }}"
        );
        let plain = in_plain_worker(&page, &program, shards).await?;
        for ((label, form), ratios) in &mut forms {
            let job = in_job(cluster, &program, *form, shards).await?;
            ensure!(
                job["checksum"].as_f64() == plain["checksum"].as_f64(),
                "{name} gives {job} as a {label}, and {plain} in a plain worker"
            );
            let ratio = milliseconds(&job)? / milliseconds(&plain)?;
            ratios.push(ratio);
            let what = format!("{name} as a {label}");
            figures.push(Figure::low(what, "times", vec![ratio]));
        }
    }
    for ((label, _), ratios) in forms {
        let mean = geometric_mean(&ratios);
        let worst = ratios.into_iter().fold(0.0, f64::max);
        let what = |kind| format!("{kind} as a {label}, against a plain Web Worker");
        figures.push(Figure::low(what("geometric mean"), "times", vec![mean]).goal(1.15));
        figures.push(Figure::low(what("worst program"), "times", vec![worst]).goal(1.6));
    }
    Ok(figures)
}

/// Returns the name and the source of each program.
fn programs() -> Result<Vec<(String, String)>> {
    let mut programs = Vec::new();
    for entry in fs::read_dir(root().join("benchmarks/programs"))? {
        let path = entry?.path();
        let name = path.file_stem().context("a program has a name")?;
        programs.push((name.to_string_lossy().into(), fs::read_to_string(&path)?));
    }
    programs.sort();
    Ok(programs)
}

/// The shards of a smoke test can be shorter than a step of the browser's clock.
fn milliseconds(sums: &Value) -> Result<f64> {
    Ok(sums["ms"].as_f64().context("a time")?.max(0.1))
}

async fn in_plain_worker(page: &Page, program: &str, shards: u64) -> Result<Value> {
    page.call("Page.bringToFront", json!({})).await?;
    let call = format!("({PLAIN})({}, {shards})", json!(program));
    page.evaluate(&call).await
}

async fn in_job(cluster: &Cluster, program: &str, form: Form, shards: u64) -> Result<Value> {
    let code = match form {
        Form::Body => format!("{program}\nreturn timed(index);"),
        Form::Module => format!("{program}\nexport default (_, job) => timed(job.index);"),
    };
    cluster.show().await?;
    let request = json!({
        "code": code,
        "units": shards,
        "unitsPerShard": 1,
        "reducer": {"type": "sum", "fields": ["ms", "checksum"]},
    });
    let api = cluster.api();
    let accepted = api.post("/api/jobs/run", &request)?.body;
    let job = accepted["jobId"].as_str();
    let job = job.with_context(|| format!("the job was refused: {accepted}"))?;
    Ok(api.result(job, JOB_LIMIT).await?["aggregate"].take())
}
