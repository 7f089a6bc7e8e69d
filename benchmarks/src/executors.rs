//! Overhead on devices of running cross-checks in separate executors.
//!
//! Shards that two tabs both run are compared with twice as many that each run once. The difference is the
//! start-up of executors for checks, and the wait for the other tab at the end.

use std::time::Instant;

use anyhow::{Result, ensure};
use shared::api::{Language, RedundancyName, RunRequest};

use crate::browser::{Cluster, JOB_LIMIT};
use crate::data;
use crate::job::sum_of;
use crate::report::Figure;
use crate::setting::Setting;

/// Programs whose shards take 20 ms of wall time, each with its number of shards and runs. The Python job is long,
/// because Python starts another interpreter for checks at most every 30 s.
const PROGRAMS: [(&str, Language, &str, u64, usize); 2] = [
    (
        "JavaScript",
        Language::Javascript,
        "const end = performance.now() + 20; while (performance.now() < end); return {n: 1}",
        500,
        7,
    ),
    (
        "Python",
        Language::Python,
        "import time\ndef run():\n    end = time.perf_counter() + 0.02\n    \
         while time.perf_counter() < end:\n        pass\n    return {'n': 1}",
        3_000,
        1,
    ),
];

pub(crate) async fn run(setting: &Setting) -> Result<Vec<Figure>> {
    let cluster = Cluster::start(setting).await?;
    cluster.show().await?;
    let client = data::client(cluster.server.base())?;
    let mut figures = Vec::new();
    for (name, language, code, shards, runs) in PROGRAMS {
        let seconds = async |shards: u64, redundancy| -> Result<f64> {
            let request = RunRequest {
                language: Some(language),
                code: Some(code.into()),
                units: Some(shards),
                units_per_shard: Some(1),
                reducer: Some(sum_of(&["n"])),
                redundancy: Some(redundancy),
                ..RunRequest::default()
            };
            let started = Instant::now();
            let job = data::submit(&client, &request)?;
            let result = cluster.server.api().result(&job, JOB_LIMIT).await?;
            ensure!(result["aggregate"]["n"] == shards, "{result}");
            Ok(started.elapsed().as_secs_f64())
        };
        let shards = setting.pick(shards, 4);
        seconds(4, RedundancyName::None).await?;
        let (mut once, mut more) = (Vec::new(), Vec::new());
        for _ in 0..setting.pick(runs, 1) {
            let alone = seconds(2 * shards, RedundancyName::None).await?;
            let checked = seconds(shards, RedundancyName::Quorum).await?;
            once.push(alone);
            more.push(100.0 * (checked / alone - 1.0));
        }
        let job = format!("{name}: a job without checks");
        figures.push(Figure::baseline(job, "s", once));
        let what = format!("{name}: what checks take beside their own work");
        figures.push(Figure::low(what, "%", more).goal(5.0));
    }
    cluster.close().await?;
    Ok(figures)
}
