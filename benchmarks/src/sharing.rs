//! Total rate of three jobs at once against that of one, on two one-thread tabs.
//!
//! Rates are taken from the first result to the last, so they include every executor start but the first.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use shared::api::{Language, RunRequest};

use crate::browser::{Cluster, JOB_LIMIT};
use crate::cluster::is_done;
use crate::data::{client, submit};
use crate::job::sum_of;
use crate::report::Figure;
use crate::setting::Setting;

/// A shard takes 4 ms, so two threads complete this many a second at best.
const SHARDS_PER_SECOND: u64 = 500;
const SINGLE_JOB_SECONDS: u64 = 5;
const POLL_INTERVAL: Duration = Duration::from_millis(50);

const JAVASCRIPT: &str = "export default () => {
    const end = performance.now() + 4;
    while (performance.now() < end);
    return {n: 1};
};";

const PYTHON: &str = "import time
def run():
    end = time.perf_counter() + 0.004
    while time.perf_counter() < end:
        pass
    return {'n': 1}
";

pub(crate) async fn run(setting: &Setting) -> Result<Vec<Figure>> {
    let program = |language, code: String| RunRequest {
        language: Some(language),
        code: Some(code),
        ..RunRequest::default()
    };
    // Each entry has a label, a program, and the seconds of work in each of the three jobs.
    let mut programs = vec![(
        "JavaScript",
        program(Language::Javascript, JAVASCRIPT.into()),
        3,
    )];
    if !setting.is_smoke {
        programs.push(("Python", program(Language::Python, PYTHON.into()), 7));
    }
    if setting.wheels.is_some() {
        let mut pandas = program(Language::Python, format!("import pandas\n{PYTHON}"));
        pandas.packages = vec!["pandas".into()];
        programs.push(("Python with pandas", pandas, 18));
    }
    let cluster = Cluster::start(setting).await?;
    cluster.show().await?;
    cluster.use_one_thread_each().await?;
    let shards = |seconds| setting.pick(seconds * SHARDS_PER_SECOND, 20);
    let mut figures = Vec::new();
    for (name, program, seconds) in programs {
        let one = rate(&cluster, &program, 1, shards(SINGLE_JOB_SECONDS)).await?;
        let three = rate(&cluster, &program, 3, shards(seconds)).await?;
        figures.extend([
            Figure::baseline(format!("{name}: one job"), "shards/s", vec![one]),
            Figure::high(format!("{name}: three jobs"), "shards/s", vec![three]),
            Figure::high(format!("{name}: three / one"), "times", vec![three / one]).goal(0.9),
        ]);
    }
    cluster.close().await?;
    Ok(figures)
}

/// Measures the total shards per second of `count` concurrent jobs.
async fn rate(cluster: &Cluster, program: &RunRequest, count: u64, shards: u64) -> Result<f64> {
    let (api, client) = (cluster.server.api(), client(cluster.server.base())?);
    let request = RunRequest {
        units: Some(shards),
        units_per_shard: Some(1),
        reducer: Some(sum_of(&["n"])),
        ..program.clone()
    };
    let jobs: Vec<String> = (0..count)
        .map(|_| submit(&client, &request))
        .collect::<Result<_>>()?;
    let mut began = Instant::now();
    let deadline = began + JOB_LIMIT;
    while !has_results(cluster, &jobs)? {
        ensure!(Instant::now() < deadline, "no result after {JOB_LIMIT:?}");
        began = Instant::now();
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    for job in &jobs {
        let result = api.result(job, JOB_LIMIT).await?;
        ensure!(result["aggregate"]["n"] == shards, "{result}");
    }
    Ok((count * shards) as f64 / began.elapsed().as_secs_f64())
}

fn has_results(cluster: &Cluster, jobs: &[String]) -> Result<bool> {
    for job in jobs {
        let state = cluster.server.api().job(job)?;
        if is_done(&state)? || state["task"]["shards"]["completed"].as_u64() > Some(0) {
            return Ok(true);
        }
    }
    Ok(false)
}
