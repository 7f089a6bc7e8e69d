//! The start's report on the previous run: its jobs, and the devices that a new port strands.

use std::time::{SystemTime, UNIX_EPOCH};

use http_api::{ControlState, JobList, JobState, TaskView};
use sdk::{CallError, Client};
use shared::group::LOCAL_GROUP;
use shared::time::UnixMillis;

use crate::listing::aligned;
use crate::local::local_cluster::{DataDir, SeenJobs, Server};
use crate::terminal::failure::Failure;
use crate::terminal::output;

/// Further jobs or devices are only counted.
const MAX_NAMED: usize = 5;

/// Names the jobs that continue, and those that have ended unseen. From now on, the latter count as seen.
pub(super) fn print_jobs(
    data: &DataDir,
    server: &mut Server,
    client: &Client,
) -> Result<(), Failure> {
    let now = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap_or_default();
    let now = UnixMillis(u64::try_from(now.as_millis()).unwrap_or(u64::MAX));
    let unfinished: JobList = client.get("/api/jobs?status=unfinished&limit=500")?;
    print_list("Jobs that continue:", &unfinished.jobs);
    if let Some(seen) = SeenJobs::read(data) {
        let JobList { mut jobs, .. } = client.get("/api/jobs?session=none&limit=500")?;
        jobs.retain(|job| is_news(job, &seen));
        let heading =
            "Jobs that have ended since you last looked (`cluster results JOB` shows one):";
        print_list(heading, &jobs);
    }
    if let Err(error) = SeenJobs::record(data, server, now) {
        output::err(&format!(
            "Note: cannot record which jobs you have seen: {error}"
        ));
    }
    Ok(())
}

/// Whoever cancels a job knows of its end, and a script has received the results of its calls.
fn is_news(job: &JobState, seen: &SeenJobs) -> bool {
    let ended_at = job.updated_at.map_or_default(|it| it.0);
    job.status.is_final()
        && job.control_state != ControlState::Cancelled
        && job.session_id.is_none()
        && !seen.contains(&job.job_id.to_string(), ended_at)
}

fn print_list(heading: &str, jobs: &[JobState]) {
    if jobs.is_empty() {
        return;
    }
    output::out(heading);
    let rows: Vec<_> = jobs.iter().take(MAX_NAMED).map(columns).collect();
    for line in aligned(&rows) {
        output::out(&format!("  {}", output::one_line(&line)));
    }
    if jobs.len() > MAX_NAMED {
        output::out(&format!(
            "  and {} more; see `cluster jobs`",
            jobs.len() - MAX_NAMED
        ));
    }
}

fn columns(job: &JobState) -> Vec<String> {
    let (name, shards) = match &job.task {
        TaskView::RunJs(task) => (task.name.clone(), task.shards),
        TaskView::Add { .. } => (None, None),
    };
    // Just after the start, every unfinished job waits for its devices.
    let word = match job.status.is_final() {
        true => job.word(),
        false => job.status.word(job.control_state),
    };
    vec![
        name.unwrap_or_else(|| job.job_id.to_string()),
        word.into(),
        shards.map_or_else(String::new, |it| {
            format!("{}/{} shards", it.completed, it.total)
        }),
        match job.failures {
            0 => String::new(),
            failures => format!("{failures} failed"),
        },
        job.condition.warnings().join("; "),
    ]
}

/// Says what a new port means for the devices that have joined, and for a proxy.
pub(super) fn print_port_change(
    server: &Server,
    client: &Client,
    has_proxy: bool,
) -> Result<(), CallError> {
    let Some(former) = server.former_port else {
        return Ok(());
    };
    let port = server.host.port();
    let mut note = format!("Note: the cluster has moved from port {former} to {port}.");
    if has_proxy {
        note += " Your proxy or tunnel must forward to the new port.";
    }
    let mut away = client.all_workers()?.parsed.away;
    away.retain(|it| {
        it.condition
            .group
            .as_ref()
            .is_none_or(|name| name.as_str() != LOCAL_GROUP)
    });
    let count = away.len();
    let mut names: Vec<String> = (away.into_iter().take(MAX_NAMED))
        .map(|it| it.device_name.unwrap_or_else(|| it.worker_id.to_string()))
        .collect();
    if count > MAX_NAMED {
        names.push(format!("and {} more", count - MAX_NAMED));
    }
    if count > 0 {
        note += &format!(
            " {} cannot return by the old port, and must open the invite again: {}.",
            output::counted(count as u64, "device"),
            output::one_line(&names.join(", "))
        );
    }
    output::err(&format!(
        "{note} To keep the old links, stop the program that uses port {former}, and restart with --port {former}."
    ));
    Ok(())
}
