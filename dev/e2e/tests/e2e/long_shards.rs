//! Long shards in real tabs: progress, live output, and checkpoints that outlive a tab and a server.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use testkit::{ApiClient, artifacts};

use crate::cluster::{Cluster, JOB_LIMIT, text};

pub(crate) const STEPS: usize = 5;
/// Longer than the time between two uploads of a checkpoint.
pub(crate) const STEP_MS: u64 = 2_100;

/// This and the Python program never yield. Each draws a random number before it reads its checkpoint, and one per
/// step.
const JAVASCRIPT: &str = "export default (item, job) => {
  const { steps, ms } = job.args;
  const setUp = Math.random();
  const exact = () => new Map([[-0n, new Set([NaN, -0, undefined, new Date(5), { a: [Infinity, '\\ud800'] }])]]);
  const state = job.restored ?? { step: 0, drawn: new Float64Array(steps), exact: exact() };
  while (state.step < steps) {
    for (const end = Date.now() + ms; Date.now() < end; );
    state.drawn[state.step++] = Math.random();
    console.log('step', state.step);
    job.progress(state.step / steps);
    job.checkpoint(state);
  }
  const [nan, , nothing, date, { a }] = state.exact.get(0n);
  return [setUp, ...state.drawn, String([nan, typeof nothing, +date, a[0], a[1].charCodeAt(0)])];
};";

const PYTHON: &str = "import random, time
def run(job, steps, ms):
    set_up = random.random()
    drawn = job.restored or ()
    while len(drawn) < steps:
        end = time.time() + ms / 1000
        while time.time() < end:
            pass
        drawn += (random.getrandbits(70),)
        print('step', len(drawn))
        job.progress(len(drawn) / steps)
        job.checkpoint(drawn)
    return [set_up, str(drawn)]";

/// Submits the program of a language, whose steps take `ms` each.
pub(crate) fn submit(api: &ApiClient, language: &str, ms: u64) -> Result<String> {
    let mut job = json!({"language": language, "seed": 7, "args": {"steps": STEPS, "ms": ms}});
    match language {
        "javascript" => job["code"] = JAVASCRIPT.into(),
        "python" => job["code"] = PYTHON.into(),
        _ => {
            let program = artifacts::root().join("dev/e2e/cases/long-shards/counter.wat");
            job["program"] = api.upload(wat::parse_file(program)?)?;
            job["argv"] = json!([STEPS.to_string(), ms.to_string()]);
        }
    }
    Ok(text(&api.post("/api/jobs/run", &job)?.body, "jobId")?.to_owned())
}

pub(crate) async fn value_of(api: &ApiClient, job: &str) -> Result<Value> {
    let mut envelope = api.result(job, JOB_LIMIT).await?;
    ensure!(envelope["ok"] == true, "{envelope}");
    Ok(envelope["returnValue"].take())
}

/// Returns the step numbers in the job's log.
pub(crate) fn printed_steps(api: &ApiClient, job: &str) -> Result<Vec<usize>> {
    let log = api.text(&format!("/api/jobs/{job}/logs"))?;
    let numbers = log
        .lines()
        .filter_map(|line| line.split_once("step ")?.1.strip_suffix("\"}"));
    Ok(numbers.map(str::parse).collect::<Result<_, _>>()?)
}

pub(crate) async fn until(holds: impl Fn() -> Result<bool>) -> Result<()> {
    let since = Instant::now();
    while !holds()? {
        ensure!(
            since.elapsed() < JOB_LIMIT,
            "timed out waiting for a condition"
        );
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    Ok(())
}

async fn outlives_a_tab_and_a_server(language: &str) -> Result<()> {
    let mut cluster = Cluster::start_with(|setup| setup.env("RECLAIM_SEC", "0")).await?;
    let (api, database) = (cluster.api(), cluster.data().join("cluster.db"));
    let checkpoint = || {
        let sql = "SELECT max(data) FROM checkpoints";
        let connection = rusqlite::Connection::open(&database)?;
        anyhow::Ok(connection.query_row(sql, (), |row| row.get::<_, Option<Vec<u8>>>(0))?)
    };
    let tab = cluster.join().await?;
    let undisturbed = value_of(&api, &submit(&api, language, 0)?).await?;
    let job = submit(&api, language, STEP_MS)?;

    until(|| Ok(checkpoint()?.is_some())).await?;
    assert_eq!(printed_steps(&api, &job)?.first(), Some(&1));
    if language != "wasm" {
        until(|| Ok(api.job(&job)?["progress"].as_f64() >= Some(0.2))).await?;
    }
    tab.close().await?;
    let first = checkpoint()?;

    let tab = cluster.join().await?;
    until(|| Ok(checkpoint()? != first)).await?;
    cluster.server.kill()?;
    tab.close().await?;
    cluster.server.restart()?;
    assert_eq!(api.job(&job)?["result"], Value::Null);

    let tab = cluster.join().await?;
    assert_eq!(value_of(&api, &job).await?, undisturbed);
    let steps = printed_steps(&api, &job)?;
    let is_resumed = !steps[1..].contains(&1) && steps.last() == Some(&STEPS);
    assert!(
        is_resumed && steps.len() <= STEPS + 2,
        "each interruption repeats at most one step: {steps:?}"
    );
    until(|| Ok(checkpoint()?.is_none())).await?;
    tab.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn javascript_checkpoint_survives_tab_and_server_loss() -> Result<()> {
    outlives_a_tab_and_a_server("javascript").await
}

#[tokio::test(flavor = "multi_thread")]
async fn python_checkpoint_survives_tab_and_server_loss() -> Result<()> {
    outlives_a_tab_and_a_server("python").await
}

#[tokio::test(flavor = "multi_thread")]
async fn wasi_checkpoint_survives_tab_and_server_loss() -> Result<()> {
    outlives_a_tab_and_a_server("wasm").await
}

#[tokio::test(flavor = "multi_thread")]
async fn devices_report_features_and_invalid_checkpoints_get_clear_errors() -> Result<()> {
    let cluster = Cluster::start().await?;
    let (_tab, api) = (cluster.join().await?, cluster.api());
    let features = json!([
        "simd",
        "relaxed-simd",
        "exceptions",
        "tail-calls",
        "gc",
        "memory64",
        "multi-memory"
    ]);
    for (code, error) in [
        (
            "job.checkpoint({ a: [new (class Point {})()] })",
            "a checkpoint cannot hold a Point",
        ),
        (
            "const a = []; a.push(a); job.checkpoint(a)",
            "cannot contain itself",
        ),
        (
            "job.checkpoint(new Uint8Array(2 ** 24))",
            "16777216 are allowed",
        ),
        ("job.progress('half')", "takes a number from 0 to 1"),
        (
            "for (let i = 0; i < 1e6; i++) job.checkpoint(i), job.progress(i / 1e6); throw job.restored ?? 'none'",
            "none",
        ),
    ] {
        let job = json!({"code": code, "requires": {"features": features}});
        let job = api.post("/api/jobs/run", &job)?.body;
        let envelope = api.result(text(&job, "jobId")?, JOB_LIMIT).await?;
        assert!(
            text(&envelope["error"], "message")?.contains(error),
            "{envelope}"
        );
    }
    let worker = &api.workers()?["workers"][0];
    assert_eq!(
        (&worker["features"], &worker["gpu"]),
        (&features, &json!(false))
    );
    cluster.close().await
}
