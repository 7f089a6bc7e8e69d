//! Local baselines for `map`: Python's `multiprocessing.Pool` and Node's worker threads on the same CPU
//! cores. On each side an item takes 10 ms of its own time.
//!
//! Each item times itself, and the lower quartile is taken as the uninterrupted time. That sets the steps per
//! item and normalises each run, because a shared machine's speed varies between runs.

use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use http_api::{Args, ResultsEnd, RunRequest};
use sdk::{Client, PollOptions};
use serde_json::json;

use super::{client, dataset, submit};
use crate::browser::{Cluster, JOB_LIMIT};
use crate::report::{Figure, percentile};
use crate::setting::Setting;

const ITEM_SECONDS: f64 = 0.01;
/// Loop steps per item in the first calibration run; each calibration run has `TRIED_ITEMS` items.
const FIRST_STEPS: u64 = 200_000;
const TRIED_ITEMS: u64 = 40;

const PYTHON: &str = include_str!("pool.py");
const NODE: &str = include_str!("threads.mjs");

const OURS: &str = "export default (item, { args }) => {
    const started = performance.now();
    let x = 1;
    for (let i = 0; i < args.steps; i += 1) x = (31 * x + item) % 65521;
    return x < 0 ? x : (performance.now() - started) / 1000;
};";

/// The duration of a map and of each of its items, in seconds.
#[derive(serde::Deserialize)]
struct Mapped {
    seconds: f64,
    items: Vec<f64>,
}

impl Mapped {
    fn item_seconds(&self) -> f64 {
        let mut items = self.items.clone();
        items.sort_by(f64::total_cmp);
        percentile(&items, 0.25).max(1e-4)
    }

    /// Returns items per second, normalised to items of exactly 10 ms.
    fn rate(&self) -> f64 {
        self.items.len() as f64 * self.item_seconds() / ITEM_SECONDS / self.seconds
    }
}

/// A backend under test, called with the number of items and the loop steps per item.
type Side<'a> = &'a dyn Fn(u64, u64) -> Result<Mapped>;

pub(super) async fn run(setting: &Setting, cluster: &Cluster) -> Result<Vec<Figure>> {
    let count = setting.pick(1_000, 8);
    let client = client(cluster.server.base())?;
    cluster.show().await?;
    // With more threads than CPU cores, every item is interrupted, which inflates the normalised rate.
    cluster.use_one_thread_each().await?;
    let sides: [Side<'_>; 3] = [
        &|count, steps| pool("python3", &["-c", PYTHON], count, steps),
        &|count, steps| {
            pool(
                "node",
                &["--input-type=module", "--eval", NODE, "--"],
                count,
                steps,
            )
        },
        &|count, steps| ours(&client, count, steps),
    ];
    let mut steps = [FIRST_STEPS; 3];
    let mut rates = [const { Vec::new() }; 3];
    let tries = [TRIED_ITEMS.min(count); 2]
        .into_iter()
        .map(|count| (count, false));
    for (count, is_measured) in tries.chain(vec![(count, true); setting.pick(5, 1)]) {
        for ((side, steps), rates) in sides.iter().zip(&mut steps).zip(&mut rates) {
            let mapped = side(count, *steps)?;
            *steps = (*steps as f64 * ITEM_SECONDS / mapped.item_seconds()) as u64;
            rates.extend(is_measured.then(|| mapped.rate()));
        }
    }
    let [python, node, here] = rates;
    let share = |theirs: &[f64]| here.iter().zip(theirs).map(|(a, b)| a / b).collect();
    let figures = vec![
        Figure::high("of Python's Pool.map", "times", share(&python)).goal(0.9),
        Figure::high("of Node's worker threads", "times", share(&node)).goal(0.9),
    ];
    let rates = [
        Figure::baseline(
            "items of 10 ms: Python's Pool.map",
            "rescaled items/s",
            python,
        ),
        Figure::baseline(
            "items of 10 ms: Node's worker threads",
            "rescaled items/s",
            node,
        ),
        Figure::high(
            "items of 10 ms: two one-thread tabs",
            "rescaled items/s",
            here,
        ),
    ];
    Ok(rates.into_iter().chain(figures).collect())
}

fn pool(program: &str, arguments: &[&str], count: u64, steps: u64) -> Result<Mapped> {
    let mut command = Command::new(program);
    command.args(arguments);
    command.args([count.to_string(), steps.to_string()]);
    let output = tokio::task::block_in_place(|| command.output())?;
    let stderr = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{program}: {stderr}");
    Ok(serde_json::from_slice(&output.stdout)?)
}

/// Maps on the cluster, timed from before the upload until all results have arrived.
fn ours(client: &Client, count: u64, steps: u64) -> Result<Mapped> {
    let poll_options = PollOptions {
        limit: JOB_LIMIT,
        pause: Duration::from_millis(50),
        listens_from: Some(Duration::ZERO),
    };
    let started = Instant::now();
    let items: String = (0..count).map(|item| format!("{item}\n")).collect();
    let request = RunRequest {
        code: Some(OURS.into()),
        items: Some(dataset(client, items.as_bytes())?),
        args: Some(Args::from_text(&json!({"steps": steps}).to_string())?),
        ..RunRequest::default()
    };
    let job = submit(client, &request)?;
    let mut values = Vec::new();
    let end: ResultsEnd =
        client.follow_results::<anyhow::Error>(&job, 0, poll_options, |line| {
            let line = line.map_err(|error| anyhow::anyhow!("{error}"))?;
            if let Some(value) = line.result.value {
                values.push(serde_json::from_str(value.get())?);
            }
            Ok(())
        })?;
    let seconds = started.elapsed().as_secs_f64();
    ensure!(end.failed == 0 && values.len() as u64 == count, "{end:?}");
    Ok(Mapped {
        seconds,
        items: values,
    })
}
