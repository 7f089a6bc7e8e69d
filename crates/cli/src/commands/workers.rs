//! `cluster workers`, `drain`, `disconnect`, `ban`, `unban` and `name`: lists and controls workers.

use std::time::Duration;

use http_api::{DeviceNaming, RefusalReason, WorkerActivity, WorkerCondition};
use indicatif::HumanDuration;
use sdk::views::{AwayView, RefusalView, WorkerView};
use sdk::{CallError, WorkerAction};
use shared::caption::DeviceName;
use shared::ids::WorkerId;
use shared::pause::PauseCause;

use crate::connection::settings::ServerArgs;
use crate::listing::{self, ListArgs};
use crate::terminal::failure::Failure;
use crate::terminal::output;

#[derive(Debug, clap::Args)]
pub(crate) struct WorkersArgs {
    #[command(flatten)]
    list: ListArgs,
    /// Also list the devices that are away or dismissed, and the browsers that were refused in the last seven days
    #[arg(long)]
    all: bool,
}

#[derive(Debug, clap::Args)]
pub(crate) struct WorkerArgs {
    /// Worker id, as listed by `cluster workers` (required)
    worker: Option<String>,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Debug, clap::Args)]
pub(crate) struct NameArgs {
    /// Worker id, as listed by `cluster workers`
    worker: WorkerId,
    /// Up to 40 characters; '' leaves the choice to the volunteer again
    name: DeviceName,
    #[command(flatten)]
    server: ServerArgs,
}

pub(super) fn name(args: &NameArgs) -> Result<(), Failure> {
    let (worker, device_name) = (args.worker.as_str(), Some(args.name.clone()));
    let named = args
        .server
        .client()?
        .name_device(worker, &DeviceNaming { device_name });
    output::out(&match named.map_err(explained)?.device_name {
        Some(name) => format!("Worker {worker}: named {}", name.as_str()),
        None => format!("Worker {worker}: name removed"),
    });
    Ok(())
}

pub(super) fn list(WorkersArgs { all, list: args }: &WorkersArgs) -> Result<(), Failure> {
    let client = args.server.client()?;
    let list = if *all {
        client.all_workers()?
    } else {
        client.workers()?
    };
    listing::show(args, "workers", &list.json, &list.parsed.workers, columns);
    if args.is_json() {
        return Ok(());
    }
    listing::print_rows(&list.parsed.away, |it| absent_columns(it, "away since"));
    listing::print_rows(&list.parsed.dismissed, |it| {
        absent_columns(it, "dismissed, last seen")
    });
    listing::print_rows(&list.parsed.refusals, refusal_columns);
    for device in &list.parsed.banned {
        let parts = [
            Some(format!(
                "{}  banned since {}",
                device.worker_id, device.banned_at
            )),
            outvoted(device.refuted),
            device
                .device_name
                .as_ref()
                .map(|it| format!("\"{}\"", it.as_str())),
        ];
        let line = Vec::from_iter(parts.into_iter().flatten()).join("  ");
        output::out(&output::one_line(&line));
    }
    Ok(())
}

fn columns(row: &WorkerView) -> Vec<String> {
    let is_limited = row.data_limit_reached;
    // A pause for the data limit has a word and a note of its own.
    let condition = WorkerCondition {
        own_pause: row
            .condition
            .own_pause
            .filter(|it| *it != PauseCause::DataCap),
        ..row.condition.clone()
    };
    let state = match row.state {
        WorkerActivity::Idle if is_limited => "limited",
        WorkerActivity::Idle => "idle",
        WorkerActivity::Busy => "busy",
    };
    let notes = [
        row.condition.group.as_ref().map(|it| format!("group {it}")),
        outvoted(row.condition.refuted),
        row.memory_mb.map(|mb| format!("{mb} MB")),
        row.gpu.then(|| "GPU".to_owned()),
        is_limited.then(|| "daily data limit reached".to_owned()),
        row.device_name
            .as_ref()
            .map(|it| format!("\"{}\"", output::one_line(it))),
        row.contribution.filter(|it| it.shards > 0).map(|it| {
            let time = HumanDuration(Duration::from_secs(it.compute_seconds.0 as u64));
            format!("{} in {time}", output::counted(it.shards, "shard"))
        }),
        row.browser.clone(),
        (!row.languages.is_empty()).then(|| row.languages.join(",")),
        pause_note(&condition),
        row.unused_cores.as_ref().map(|it| {
            let advice = output::one_line(&it.advice);
            format!("{} unused: {advice}", output::counted(it.count, "core"))
        }),
    ];
    let handicaps = row.handicaps.iter();
    let handicaps =
        handicaps.map(|it| Some(output::one_line(&format!("{}; {}", it.problem, it.remedy))));
    vec![
        row.worker_id.to_string(),
        condition.word().unwrap_or(state).into(),
        format!("{} slots", row.max_slots),
        format!("{} held", row.in_flight_count),
        joined(notes.into_iter().chain(handicaps)),
    ]
}

fn absent_columns(device: &AwayView, label: &str) -> Vec<String> {
    let notes = [
        device
            .condition
            .group
            .as_ref()
            .map(|it| format!("group {it}")),
        device.device_name.as_ref().map(|it| format!("\"{it}\"")),
        device.browser.clone(),
        pause_note(&device.condition),
    ];
    let since = format!("{label} {}", device.last_seen_at);
    vec![device.worker_id.to_string(), since, joined(notes)]
}

fn refusal_columns(refusal: &RefusalView) -> Vec<String> {
    let known = refusal.reason.parse().map(RefusalReason::explanation);
    let notes = [
        Some(known.unwrap_or(&refusal.reason).to_owned()),
        (refusal.count > 1).then(|| format!("{} times", refusal.count)),
        refusal.worker_id.as_ref().map(ToString::to_string),
        refusal.group.as_ref().map(|it| format!("group {it}")),
        (!refusal.detail.is_empty()).then(|| format!("\"{}\"", refusal.detail)),
    ];
    let browser = refusal.browser.as_deref().unwrap_or("Unknown browser");
    let when = format!("refused at {}", refusal.refused_at);
    vec![browser.into(), when, joined(notes)]
}

fn joined(notes: impl IntoIterator<Item = Option<String>>) -> String {
    Vec::from_iter(notes.into_iter().flatten()).join("  ")
}

fn pause_note(condition: &WorkerCondition) -> Option<String> {
    condition
        .pause_description()
        .map(|it| format!("paused {it}"))
}

fn outvoted(jobs: u32) -> Option<String> {
    match jobs {
        0 => None,
        1 => Some("outvoted in a job".into()),
        jobs => Some(format!("outvoted in {jobs} jobs")),
    }
}

pub(super) fn control(args: &WorkerArgs, action: WorkerAction) -> Result<(), Failure> {
    let worker = args.worker.as_deref().ok_or_else(|| {
        Failure::message("Missing WORKER, the name of a worker; `cluster workers` lists them")
    })?;
    let worker: WorkerId = worker.parse().map_err(|_| {
        let worker = output::one_line(worker);
        Failure::message(format!("'{worker}' is not the name of a worker"))
    })?;
    let response = args
        .server
        .client()?
        .control_worker(worker.as_str(), action);
    let state = output::api_name(response.map_err(explained)?.state);
    output::out(&format!("Worker {worker}: {state}"));
    Ok(())
}

fn explained(error: CallError) -> Failure {
    match &error {
        CallError::Rejected { status, .. } if *status == 404 && !error.is_wrong_base_path() => {
            Failure::message(format!("{error} `cluster workers --all` lists them"))
        }
        CallError::Rejected { .. }
        | CallError::InvalidResponse { .. }
        | CallError::Unreachable(_) => error.into(),
    }
}
