//! The end-to-end checks of `--jobs`: a job in each language, on every connected kind of browser.
//!
//! A job cannot name its worker. So each has more shards than are needed, and is cancelled once the workers have
//! reported. The programs check their own results, and the job's statistics count each worker's failed attempts.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use http_api::{ClusterMetrics, JobShards, PackageList, ReducerView, RunRequest, ShardWorker};
use sdk::views::{CreatedView, JobView, WorkerListView, WorkerView};
use sdk::{Client, JobAction};
use serde::de::DeserializeOwned;
use shared::job::OnShardError;
use shared::language::Language;
use ureq::http::Method;

use super::browsers::{Browsers, Outcome};
use super::finding::Finding;
use crate::terminal::interrupt;

pub(super) const NAMES: [&str; 3] = ["javascript", "python", "wasi"];

const SHARDS: u64 = 10_000;
const POLL: Duration = Duration::from_millis(500);
/// Enough for a phone to download and start Python with numpy.
const LIMIT: Duration = Duration::from_secs(180);
/// The time that the other workers get once one of each kind has reported.
const GRACE: Duration = Duration::from_secs(30);

/// Returns the name of the engine, which job code can tell only by the wording of an error.
const JAVASCRIPT: &str = r"
await new Promise((resolve) => setTimeout(resolve, 100));
if (new TextEncoder().encode('\u20ac').length !== 3 || 2n ** 64n % 7n !== 2n) throw new Error('wrong result');
try { null.x; } catch ({ message }) {
  return /^Cannot read/.test(message) ? 'Chromium' : /is not an object/.test(message) ? 'WebKit' : 'Firefox';
}";

const PYTHON: &str = "import time
def run():
    end = time.perf_counter() + 0.1
    while time.perf_counter() < end:
        assert sum(range(101)) == 5050, 'wrong sum'
";
const NUMPY: &str = "    import numpy as np
    matrix = np.array([[2.0, 1.0], [1.0, 3.0]])
    assert np.allclose(np.linalg.solve(matrix, matrix @ [1.0, 2.0]), [1, 2]), 'wrong solution'
";

/// A WASI command that counts down from 2^26, and prints `1`.
const WASI: [&[u8]; 8] = [
    b"\0asm\x01\0\0\0",
    // The types of `fd_write` and `_start`.
    b"\x01\x0c\x02\x60\x04\x7f\x7f\x7f\x7f\x01\x7f\x60\0\0",
    b"\x02\x23\x01\x16wasi_snapshot_preview1\x08fd_write\0\0",
    // One function, and one page of memory.
    b"\x03\x02\x01\x01\x05\x03\x01\0\x01",
    b"\x07\x13\x02\x06memory\x02\0\x06_start\0\x01",
    // n = 1 << 26; while (--n);
    b"\x0a\x27\x01\x25\x01\x01\x7f\x41\x80\x80\x80\x20\x21\0\x03\x40\x20\0\x41\x01\x6b\x22\0\x0d\0\x0b",
    // if (fd_write(1, 0, 1, 12)) trap;
    b"\x41\x01\x41\0\x41\x01\x41\x0c\x10\0\x04\x40\0\x0b\x0b",
    // At address 0, an iovec for the byte at 8.
    b"\x0b\x0f\x01\0\x41\0\x0b\x09\x08\0\0\0\x01\0\0\x001",
];

/// Runs the three jobs, one after the other. Returns their findings in the order of [`NAMES`].
pub(super) fn check(client: &Client) -> [Finding; 3] {
    let mut browsers = Browsers::default();
    let mut run = |name: &str, program: Result<RunRequest, String>| {
        let finding = program.and_then(|program| run_job(client, name, program, &mut browsers));
        finding.unwrap_or_else(|error| {
            Finding::fail(
                format!("the job cannot run: {error}"),
                "correct the cause that the error names, and run the check again",
            )
        })
    };
    let program = RunRequest {
        code: Some(JAVASCRIPT.to_owned()),
        ..RunRequest::default()
    };
    let javascript = run(NAMES[0], Ok(program));

    let offer = get::<PackageList>(client, "/api/packages");
    let has_numpy = offer
        .as_ref()
        .is_ok_and(|offer| offer.packages.iter().any(|it| it.name == "numpy"));
    let (code, packages) = match has_numpy {
        true => ([PYTHON, NUMPY].concat(), vec!["numpy".to_owned()]),
        false => (PYTHON.to_owned(), Vec::new()),
    };
    let program = RunRequest {
        language: Some(Language::Python),
        code: Some(code),
        packages,
        ..RunRequest::default()
    };
    let python = match run(NAMES[1], offer.map(|_| program)) {
        Finding::Ok(seen) if has_numpy => Finding::ok(format!("with numpy, {seen}")),
        Finding::Ok(seen) => Finding::warn(
            format!("{seen}, but the server does not offer numpy"),
            "set PYTHON_PACKAGES_URL, or put its wheel in the 'wheels' directory of DATA_DIR",
        ),
        other @ (Finding::Warn { .. } | Finding::Fail { .. } | Finding::Skipped(_)) => other,
    };

    let module = client.store_bytes(&WASI.concat());
    let program = module.map(|hash| RunRequest {
        language: Some(Language::Wasm),
        program: Some(hash.to_string()),
        ..RunRequest::default()
    });
    let wasi = run(NAMES[2], program.map_err(|error| error.to_string()));
    [javascript, python, wasi]
}

fn run_job(
    client: &Client,
    name: &str,
    program: RunRequest,
    browsers: &mut Browsers,
) -> Result<Finding, String> {
    if interrupt::is_requested() {
        return Ok(Finding::skipped("interrupted"));
    }
    let workers = workers(client)?;
    let metrics: ClusterMetrics = get(client, "/api/metrics/cluster")?;
    let platforms = metrics.workers.workers.into_iter();
    let platforms =
        platforms.filter_map(|it| Some((it.worker_id.into(), it.capabilities?.platform?)));
    browsers.set(&workers, platforms.collect());
    if browsers.is_empty() {
        return Ok(Finding::fail(
            "no worker is connected to run the job",
            "open an invite on the devices to check, and run the check again",
        ));
    }
    let job = RunRequest {
        name: Some(format!("cluster doctor: {name}")),
        units: Some(SHARDS),
        units_per_shard: Some(1),
        reducer: Some(ReducerView::new("collect")),
        on_shard_error: Some(OnShardError::Skip),
        ..program
    };
    let body = serde_json::to_vec(&job).expect("a request is JSON");
    let CreatedView { job_id: id, .. } = call(client, Method::POST, "/api/jobs/run", Some(body))?;
    let finding = observe(client, &id, browsers);
    // These fail only if the job has ended, or the server is gone.
    let _ = client.control_job(&id, JobAction::Cancel);
    if matches!(finding, Ok(Finding::Ok(_))) {
        let _ = client.ask(Method::DELETE, &format!("/api/jobs/{id}"), None);
    }
    finding
}

/// Waits until the workers have reported on the job.
fn observe(client: &Client, job: &str, browsers: &mut Browsers) -> Result<Finding, String> {
    let mut deadline = Instant::now() + LIMIT;
    loop {
        interrupt::sleep(POLL);
        let state: JobView = get(client, &format!("/api/jobs/{job}?result=none"))?;
        let JobShards { tally, .. } = get(client, &format!("/api/jobs/{job}/shards"))?;
        let (rows, errors) = tally.map_or_default(|it| (it.workers, it.errors));
        let outcomes = outcomes(browsers, &rows, &workers(client)?);
        if browsers.has_each_kind(&outcomes) {
            deadline = deadline.min(Instant::now() + GRACE);
        }
        let has_ended = state.status.is_final();
        let error = errors.first().map(|it| it.message.as_str());
        let error = error.or(state.error.as_deref());
        let has = |outcome| outcomes.values().any(|it| *it == outcome);
        // The server records an error only once a shard has used up its attempts.
        let expects_error = error.is_none() && has(Outcome::Failed) && !has(Outcome::Passed);
        let is_waiting = has(Outcome::Silent) || expects_error;
        if is_waiting && interrupt::is_requested() {
            return Ok(Finding::skipped("interrupted"));
        }
        if is_waiting && !has_ended && Instant::now() < deadline {
            continue;
        }
        name_engines(client, job, browsers)?;
        return Ok(browsers.finding(&outcomes, error, state.waiting.as_deref()));
    }
}

fn outcomes(
    browsers: &Browsers,
    rows: &[ShardWorker],
    workers: &[WorkerView],
) -> BTreeMap<String, Outcome> {
    let connected: BTreeSet<_> = workers.iter().map(|it| it.worker_id.as_str()).collect();
    let rows: BTreeMap<_, _> = rows.iter().map(|it| (it.worker_id.as_str(), it)).collect();
    let outcome = |id: &str| {
        let (failed, completed) = rows.get(id).map_or((0, 0), |it| (it.failed, it.completed));
        match (failed > 0, completed > 0, connected.contains(id)) {
            (true, ..) => Outcome::Failed,
            (false, true, _) => Outcome::Passed,
            (false, false, true) => Outcome::Silent,
            (false, false, false) => Outcome::Left,
        }
    };
    browsers
        .ids()
        .map(|id| (id.to_owned(), outcome(id)))
        .collect()
}

/// Reads the engines' names from the job's results, which only the JavaScript job has.
fn name_engines(client: &Client, job: &str, browsers: &mut Browsers) -> Result<(), String> {
    let mut after = 0;
    loop {
        let page = client
            .events(job, after)
            .map_err(|error| error.to_string())?;
        for event in &page.events {
            if let Some(id) = &event.worker_id
                && let Ok(engine) = serde_json::from_str::<String>(event.result.get())
            {
                browsers.set_engine(id, &engine);
            }
        }
        match page.events.last() {
            Some(last) if page.has_more && last.seq > after => after = last.seq,
            Some(_) | None => return Ok(()),
        }
    }
}

fn workers(client: &Client) -> Result<Vec<WorkerView>, String> {
    get(client, "/api/workers").map(|list: WorkerListView| list.workers)
}

fn get<T: DeserializeOwned>(client: &Client, path: &str) -> Result<T, String> {
    call(client, Method::GET, path, None)
}

/// Sends one request. Unlike the client's own calls, it reports a rate limit instead of waiting for it.
fn call<T: DeserializeOwned>(
    client: &Client,
    method: Method,
    path: &str,
    body: Option<Vec<u8>>,
) -> Result<T, String> {
    let reply = client
        .ask(method, path, body)
        .map_err(|error| error.to_string())?;
    let parsed = reply.json().filter(|_| reply.status.is_success());
    parsed.ok_or_else(|| {
        let unexpected = || format!("{path} answered with status {}", reply.status);
        reply.error().unwrap_or_else(unexpected)
    })
}
