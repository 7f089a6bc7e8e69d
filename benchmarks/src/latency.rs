//! Latency of an `add` job from request to result, against the two commits that it requires.

use std::time::Instant;

use anyhow::{Result, ensure};
use testkit::ApiClient;
use testkit::native_worker::trivial_kernel;

use crate::cluster::{Cluster, WorkerGroup, is_done};
use crate::physical::Database;
use crate::report::{Figure, median, percentile};
use crate::setting::Setting;

/// Sorted times, in milliseconds.
struct Round {
    additions: Vec<f64>,
    commits: Vec<f64>,
}

/// Runs the jobs sequentially, so that there is no queueing or batching.
pub(crate) async fn run(setting: &Setting) -> Result<Vec<Figure>> {
    let (directory, baseline) = (setting.directory()?, setting.directory()?);
    let server = setting.server(directory.path(), 1)?.start()?;
    let group = WorkerGroup {
        count: 1,
        slots: 1,
        kernel: Some(trivial_kernel()),
    };
    let cluster = Cluster::start(server, &group).await?;
    let (rounds, count) = setting.pick((5, 500), (1, 10));
    let (api, database) = (cluster.api(), Database::create(baseline.path())?);
    // Warm up.
    round(&api, &database, count.min(50)).await?;
    let mut measured = Vec::new();
    for _ in 0..rounds {
        measured.push(round(&api, &database, count).await?);
    }
    cluster.stop().await?;
    let goals = [("p50", 0.5, 2.0), ("p99", 0.99, 10.0)];
    let figures = goals.map(|(name, share, goal)| figures(&measured, name, share, goal));
    Ok(figures.into_iter().flatten().collect())
}

/// Alternates `add` jobs and baseline commits, so that both see the same disk conditions.
async fn round(api: &ApiClient, database: &Database, count: i64) -> Result<Round> {
    let (mut additions, mut commits) = (Vec::new(), Vec::new());
    for number in 0..count {
        additions.push(addition_ms(api, number)?);
        commits.push(database.commit_ms()?);
        // Yield, so that Ctrl-C is handled.
        tokio::task::yield_now().await;
    }
    additions.sort_by(f64::total_cmp);
    commits.sort_by(f64::total_cmp);
    Ok(Round { additions, commits })
}

fn addition_ms(api: &ApiClient, number: i64) -> Result<f64> {
    let started = Instant::now();
    let job = api.add(number, 1)?;
    let state = loop {
        let state = api.job(&job)?;
        if is_done(&state)? {
            break state;
        }
    };
    let time = started.elapsed().as_secs_f64() * 1e3;
    ensure!(state["result"] == number + 1, "{number} + 1 gave {state}");
    Ok(time)
}

/// Builds the figures for one percentile. Only median commit times are subtracted, so disk stalls still count against
/// the slowest jobs.
fn figures(rounds: &[Round], name: &str, share: f64, goal: f64) -> [Figure; 3] {
    let of = |time: &dyn Fn(&Round) -> f64| rounds.iter().map(time).collect();
    let whole = |round: &Round| percentile(&round.additions, share);
    let commit = of(&|round| percentile(&round.commits, share));
    let rest = of(&|round| whole(round) - 2.0 * median(&round.commits));
    let rest_name = format!("an addition beyond two usual commits, {name}");
    [
        Figure::low(format!("an addition, {name}"), "ms", of(&whole)),
        Figure::baseline(format!("a commit of one row, {name}"), "ms", commit),
        Figure::low(rest_name, "ms", rest).goal(goal),
    ]
}
