//! Compute efficiency with one-second shards: the cluster against plain Web Workers running the same code in
//! the same browsers, one per slot.

use std::time::Instant;

use anyhow::{Context, Result, ensure};
use futures_util::future::try_join_all;
use serde_json::json;
use shared::plan::Sharding;
use testkit::Page;

use super::{Cluster, JOB_LIMIT};
use crate::job;
use crate::report::Figure;
use crate::setting::Setting;

/// Loop steps of the calibration run, from which the steps for one second are derived.
const TRIED_STEPS: u64 = 400_000_000;

/// A script that runs `shards` shards on each of `slots` plain Web Workers and returns the time in seconds. It uses the
/// results, so that the JIT cannot optimise the work away.
const PLAIN: &str = "async (code, slots, shards) => {
    const source = `const shard = async __BRAIN__ => { ${code} };
        onmessage = async () => {
            const results = [];
            for (let offset = 0; offset < ${shards}; offset++) results.push(await shard({units: 1, offset}));
            postMessage(results);
        };`;
    const url = URL.createObjectURL(new Blob([source]));
    const workers = Array.from({length: slots}, () => new Worker(url));
    const started = performance.now();
    await Promise.all(workers.map(worker => new Promise((done, failed) => {
        worker.onmessage = done;
        worker.onerror = failed;
        worker.postMessage('start');
    })));
    const seconds = (performance.now() - started) / 1000;
    workers.forEach(worker => worker.terminate());
    URL.revokeObjectURL(url);
    return seconds;
}";

/// `goal` is a percentage.
pub(super) async fn run(setting: &Setting, cluster: &Cluster, goal: f64) -> Result<Vec<Figure>> {
    let slots = slots(cluster)?;
    // Many shards per slot reduce the effect of one device finishing before the other.
    let shards = setting.pick(16, 1);
    let mut pages = Vec::new();
    for device in &cluster.devices {
        pages.push(device.browser.open_isolated("about:blank").await?);
    }
    let tried = plain(&pages[0], &code(TRIED_STEPS), 1, 1).await?;
    let seconds = setting.pick(1.0, 0.01);
    let code = code((TRIED_STEPS as f64 * seconds / tried) as u64);
    let (mut alone, mut together) = (Vec::new(), Vec::new());
    for _ in 0..setting.pick(3, 1) {
        show(pages.iter()).await?;
        let started = Instant::now();
        try_join_all(pages.iter().map(|page| plain(page, &code, slots, shards))).await?;
        alone.push(started.elapsed().as_secs_f64());
        let all = shards * slots * pages.len() as u64;
        show(cluster.devices.iter().map(|device| device.tab.page())).await?;
        together.push(job_seconds(cluster, &code, all).await?);
    }
    for page in pages {
        page.close().await?;
    }
    let shares = alone.iter().zip(&together);
    let shares = shares
        .map(|(alone, together)| 100.0 * alone / together)
        .collect();
    Ok(vec![
        Figure::baseline("shards of a second in plain workers", "s", alone),
        Figure::low("the same shards in the cluster", "s", together),
        Figure::high("speed of plain workers that is left", "%", shares).goal(goal),
    ])
}

/// Brings pages to the front, because browsers throttle background tabs.
async fn show(pages: impl Iterator<Item = &Page>) -> Result<()> {
    for page in pages {
        page.call("Page.bringToFront", json!({})).await?;
    }
    Ok(())
}

/// Returns a shard's code. It computes with the shard's parameters, because the engine is slower if it treats those as
/// floats.
fn code(steps: u64) -> String {
    format!(
        "const {{units, offset}} = __BRAIN__; let x = 1; \
         for (let i = 0; i < {steps}; i += units) x = (31 * x + offset) % 65521; \
         return {{x, samples: 1}}"
    )
}

async fn plain(page: &Page, code: &str, slots: u64, shards: u64) -> Result<f64> {
    let call = format!("({PLAIN})({}, {slots}, {shards})", json!(code));
    page.evaluate(&format!("void (self.plainRun = {call})"))
        .await?;
    // A run can last longer than the browser may take to respond, so each wait for it is limited. The frequent polls
    // of `Page::wait_until` would take CPU time from the baseline.
    let wait = "Promise.race([plainRun, new Promise((done) => setTimeout(done, 5000, null))])";
    let started = Instant::now();
    loop {
        if let Some(seconds) = page.evaluate(wait).await?.as_f64() {
            return Ok(seconds);
        }
        ensure!(started.elapsed() < JOB_LIMIT, "the plain workers hang");
    }
}

async fn job_seconds(cluster: &Cluster, code: &str, shards: u64) -> Result<f64> {
    let api = cluster.api();
    let started = Instant::now();
    let sharding = Sharding::new(shards, 1)?;
    let id = api.submit(&job::in_shards(code, sharding, job::sum_of(&["samples"])))?;
    let result = api.result(&id, JOB_LIMIT).await?;
    let seconds = started.elapsed().as_secs_f64();
    ensure!(result["aggregate"]["samples"] == shards, "{result}");
    Ok(seconds)
}

/// Returns the number of slots per device; all devices have the same.
fn slots(cluster: &Cluster) -> Result<u64> {
    let workers = cluster.api().workers()?;
    let all = workers["totalSlots"].as_u64().context("slots of workers")?;
    let devices = cluster.devices.len() as u64;
    ensure!(all > 0 && all.is_multiple_of(devices), "{workers}");
    Ok(all / devices)
}
