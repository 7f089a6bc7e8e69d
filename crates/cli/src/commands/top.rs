//! `cluster top`: a live view of workers and jobs.

use std::io::IsTerminal;
use std::thread;
use std::time::{Duration, Instant};

use http_api::{ClusterMetrics, ScriptReport, WaitReason, WorkerMetrics};
use sdk::views::JobView;

use crate::connection::outage::Outage;
use crate::connection::settings::ServerArgs;
use crate::listing::{aligned, time_left_cell};
use crate::scripts;
use crate::terminal::failure::Failure;
use crate::terminal::key_column::KeyColumn;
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
        let (metrics, jobs, scripts) = outage.retry(&client, &progress, || {
            Ok((
                client.metrics()?,
                client.jobs(&FILTERS)?.parsed.jobs,
                client.sessions(&FILTERS)?.sessions,
            ))
        })?;
        let (now, done) = (Instant::now(), metrics.workers.totals.completed_jobs);
        let rate = before.map(|(then, had)| {
            done.saturating_sub(had) as f64 / now.duration_since(then).as_secs_f64()
        });
        before = Some((now, done));
        let shown = output::screen(&page(
            client.host().as_str(),
            &metrics,
            &jobs,
            &scripts,
            rate,
        ));
        if shown.is_err() || !std::io::stdout().is_terminal() {
            return Ok(());
        }
        thread::sleep(INTERVAL);
    }
}

/// Returns the lines of one screen. `rate` is in shards per second.
fn page(
    host: &str,
    metrics: &ClusterMetrics,
    jobs: &[JobView],
    scripts: &[ScriptReport],
    rate: Option<f64>,
) -> Vec<String> {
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
    let keys = KeyColumn::of(jobs.iter().map(|it| &it.key), scripts);
    let header = ["JOB", "NAME", "STATE", "SHARDS", "FAILED"];
    let header = header.into_iter().chain(keys.header());
    let mut rows = vec![Vec::from_iter(header.map(str::to_owned))];
    // A job that waits keeps its row, which has the reason.
    rows.extend(
        jobs.iter()
            .filter(|it| it.waiting.is_some() || !scripts::have_job(scripts, &it.job_id))
            .map(|job| job_row(job, keys)),
    );
    page.extend(scripts::table(scripts, keys));
    page.extend(scripts.first().map(|_| String::new()));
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

fn job_row(job: &JobView, keys: KeyColumn) -> Vec<String> {
    let condition = job.condition;
    let reason = condition.waits_for.filter(|it| *it != WaitReason::Resume);
    let reason = reason.map(|it| it.detailed_object(job.waiting.as_deref()));
    let state = match (reason, condition.held_up_by()) {
        (Some(reason), Some(_)) => format!("waits for {reason}"),
        (Some(reason), None) => format!("{}, but waits for {reason}", job.word()),
        (None, _) => job.word().to_owned(),
    };
    let (done, failed) = match job.task.shards {
        Some(it) => (
            format!("{}/{}", it.completed, it.total),
            it.failed.to_string(),
        ),
        None => ("as a whole".to_owned(), String::new()),
    };
    let name = job.task.name.clone().unwrap_or_default();
    let mut cells = vec![job.job_id.clone(), name, state, done, failed];
    cells.extend(keys.cell(job.key.as_deref()));
    cells.push(time_left_cell(job.time_left_ms));
    cells.push(condition.warnings().join("; "));
    cells
}

fn worker_row(worker: &WorkerMetrics) -> Vec<String> {
    let busy = worker.max_slots.saturating_sub(worker.available_slots);
    let state = match busy {
        _ if worker.condition.silent => "silent",
        _ if worker.condition.paused => "paused",
        0 => "idle",
        _ => "busy",
    };
    vec![
        worker.worker_id.to_string(),
        state.to_owned(),
        format!("{busy}/{}", worker.max_slots),
        worker.work.completed_jobs.to_string(),
        format!("{:.0}", worker.throughput_units_per_sec.0),
    ]
}
