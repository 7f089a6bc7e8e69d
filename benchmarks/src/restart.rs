//! Restart time of a killed server that has a large state to load.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use testkit::ApiClient;
use testkit::native_worker::trivial_kernel;

use crate::cluster::{Cluster, LIMIT, WorkerGroup};
use crate::job;
use crate::rates::WORKERS;
use crate::report::{Figure, grouped};
use crate::setting::Setting;

/// Number of clients that submit concurrently.
const SUBMITTERS: u64 = 32;

pub(crate) async fn run(setting: &Setting) -> Result<Vec<Figure>> {
    let (ended, completed) = setting.pick((100_000, 10_000_000), (50, 20_000));
    let directory = setting.directory()?;
    let group = WorkerGroup {
        count: WORKERS,
        slots: 1,
        kernel: Some(trivial_kernel()),
    };
    let server = setting.server(directory.path(), WORKERS)?.start()?;
    let mut cluster = Cluster::start(server, &group).await?;
    let api = cluster.api();
    let rounds = setting.pick(4, 1);
    let mut additions = Vec::new();
    for round in 1..=rounds {
        let (began, count) = (Instant::now(), ended / rounds);
        end_jobs(&api, count, round * count).await?;
        additions.push(count as f64 / began.elapsed().as_secs_f64());
    }
    // The job is large enough to still be running at the last restart.
    let job = api.submit(&job::trivial(100 * completed)?)?;
    let mut known = wait_for(&api, &job, completed).await?;
    let (mut reading, mut megabytes) = (Vec::new(), Vec::new());
    let (mut listening, mut responding) = (Vec::new(), Vec::new());
    for _ in 0..setting.pick(5, 1) {
        cluster.server.kill()?;
        let began = Instant::now();
        megabytes.push(read_database(directory.path())? as f64 / 1e6);
        reading.push(began.elapsed().as_secs_f64());
        let began = Instant::now();
        cluster.server.restart()?;
        listening.push(began.elapsed().as_secs_f64());
        let after = completed_of(&api, &job)?;
        responding.push(began.elapsed().as_secs_f64());
        ensure!(after >= known, "{after} of {known} are known");
        known = after;
    }
    cluster.stop().await?;
    let many = format!(
        "{} additions by {SUBMITTERS} clients",
        grouped(ended as f64)
    );
    let after = format!(
        "after {} ended jobs and {} completed shards",
        grouped(ended as f64),
        grouped(completed as f64)
    );
    Ok(vec![
        Figure::high(many, "jobs/s", additions),
        Figure::baseline(format!("{after}: reading the files"), "s", reading),
        Figure::low(format!("{after}: listens"), "s", listening).goal(2.0),
        Figure::low(format!("{after}: knows them"), "s", responding).goal(2.0),
        Figure::low(format!("{after}: database"), "MB", megabytes),
    ])
}

/// Reads the database files, and returns their total size in bytes.
fn read_database(directory: &Path) -> Result<usize> {
    let read = |name| Ok(std::fs::read(directory.join(name))?.len());
    ["cluster.db", "cluster.db-wal"].into_iter().map(read).sum()
}

/// Submits `count` `add` jobs, and waits until `all` jobs are done, including those of earlier rounds.
async fn end_jobs(api: &ApiClient, count: u64, all: u64) -> Result<()> {
    let submitting: Vec<_> = (0..SUBMITTERS)
        .map(|submitter| {
            let api = api.clone();
            let share = count / SUBMITTERS + u64::from(submitter < count % SUBMITTERS);
            tokio::task::spawn_blocking(move || -> Result<()> {
                (0..share).try_for_each(|_| api.add(1, 1).map(|_| ()))
            })
        })
        .collect();
    for submitter in submitting {
        submitter.await??;
    }
    let deadline = Instant::now() + LIMIT;
    while api.get("/api/metrics/cluster")?.body["runtime"]["counters"]["done"] != all {
        ensure!(Instant::now() < deadline, "not done after {LIMIT:?}");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    Ok(())
}

/// Waits until at least `count` shards of a job are completed, and returns the actual number.
async fn wait_for(api: &ApiClient, job: &str, count: u64) -> Result<u64> {
    let deadline = Instant::now() + LIMIT;
    loop {
        let completed = completed_of(api, job)?;
        if completed >= count {
            return Ok(completed);
        }
        ensure!(Instant::now() < deadline, "{completed} after {LIMIT:?}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

fn completed_of(api: &ApiClient, job: &str) -> Result<u64> {
    let state = api.job(job)?;
    let completed = state["task"]["shards"]["completed"].as_u64();
    completed.with_context(|| format!("how far it is: {state}"))
}
