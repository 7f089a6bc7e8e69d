//! `cluster top`: a live view of workers and jobs.

use std::io::IsTerminal;
use std::thread;
use std::time::{Duration, Instant};

use serde_json::Value;
use shared::api::{ClusterMetrics, WorkerMetrics};

use crate::connection::outage::Outage;
use crate::connection::settings::ServerArgs;
use crate::listing::{aligned, text};
use crate::terminal::failure::Failure;
use crate::terminal::output;
use crate::terminal::progress::Progress;

const INTERVAL: Duration = Duration::from_secs(1);
/// The query for the jobs to show.
const FILTERS: [(&str, &str); 2] = [("status", "unfinished"), ("limit", "20")];

pub(super) fn run(args: &ServerArgs) -> Result<(), Failure> {
    let client = args.checked_client()?;
    let (mut outage, progress) = (Outage::default(), Progress::new());
    let mut before: Option<(Instant, u64)> = None;
    loop {
        let (metrics, jobs): (ClusterMetrics, Value) = outage.retry(&client, &progress, || {
            Ok((client.metrics()?, client.jobs(&FILTERS)?))
        })?;
        let (now, done) = (Instant::now(), metrics.workers.totals.completed_jobs);
        let rate = before.map(|(then, had)| {
            done.saturating_sub(had) as f64 / now.duration_since(then).as_secs_f64()
        });
        before = Some((now, done));
        let shown = output::screen(&page(client.host().as_str(), &metrics, &jobs, rate));
        if shown.is_err() || !std::io::stdout().is_terminal() {
            return Ok(());
        }
        thread::sleep(INTERVAL);
    }
}

/// Returns the lines of one screen. `rate` is in shards per second.
fn page(host: &str, metrics: &ClusterMetrics, jobs: &Value, rate: Option<f64>) -> Vec<String> {
    let workers = metrics
        .workers
        .workers
        .iter()
        .filter(|worker| worker.connected);
    let workers: Vec<&WorkerMetrics> = workers.collect();
    let slots: u32 = workers.iter().map(|it| u32::from(it.max_slots)).sum();
    let free: u32 = workers.iter().map(|it| u32::from(it.available_slots)).sum();
    let rate = rate.map_or_else(String::new, |rate| format!(", shards/s: {rate:.0}"));
    let mut page = vec![
        host.to_owned(),
        format!(
            "Devices: {}, busy slots: {} of {slots}{rate}",
            metrics.workers.totals.workers_connected,
            slots.saturating_sub(free)
        ),
        String::new(),
    ];
    let jobs = jobs["jobs"].as_array().map_or(&[][..], Vec::as_slice);
    let mut rows = vec![
        ["JOB", "NAME", "STATE", "SHARDS", "FAILED"]
            .map(str::to_owned)
            .to_vec(),
    ];
    rows.extend(jobs.iter().map(job_row));
    page.extend(aligned(&rows));
    page.push(String::new());
    let mut rows = vec![
        ["DEVICE", "STATE", "SLOTS", "DONE", "UNITS/S"]
            .map(str::to_owned)
            .to_vec(),
    ];
    rows.extend(workers.iter().map(|worker| worker_row(worker)));
    page.extend(aligned(&rows));
    page
}

fn job_row(job: &Value) -> Vec<String> {
    let shards = &job["task"]["shards"];
    let state = match (text(&job["controlState"]), text(&job["waiting"])) {
        ("paused", _) => "paused".to_owned(),
        (_, "") => text(&job["status"]).to_owned(),
        (_, waiting) => format!("waits: {waiting}"),
    };
    let count = |count: &Value| {
        count
            .as_u64()
            .map_or_else(String::new, |count| count.to_string())
    };
    let done = match shards["total"].as_u64() {
        Some(total) => format!("{}/{total}", count(&shards["completed"])),
        None => "as a whole".to_owned(),
    };
    vec![
        text(&job["jobId"]).to_owned(),
        text(&job["task"]["name"]).to_owned(),
        state,
        done,
        count(&shards["failed"]),
    ]
}

fn worker_row(worker: &WorkerMetrics) -> Vec<String> {
    let busy = worker.max_slots.saturating_sub(worker.available_slots);
    vec![
        worker.worker_id.to_string(),
        if busy > 0 { "busy" } else { "idle" }.to_owned(),
        format!("{busy}/{}", worker.max_slots),
        worker.work.completed_jobs.to_string(),
        format!("{:.0}", worker.throughput_units_per_sec.0),
    ]
}
