//! `cluster workers`, `drain`, `disconnect`, `ban` and `unban`: lists and controls workers.

use sdk::{CallError, WorkerAction};
use serde_json::Value;
use shared::ids::WorkerId;

use crate::connection::settings::ServerArgs;
use crate::listing::{self, ListArgs, text};
use crate::terminal::failure::Failure;
use crate::terminal::output;

#[derive(Debug, clap::Args)]
pub(crate) struct WorkerArgs {
    /// Worker id, as listed by `cluster workers` (required)
    worker: Option<String>,
    #[command(flatten)]
    server: ServerArgs,
}

pub(super) fn list(args: &ListArgs) -> Result<(), Failure> {
    let workers = args.server.client()?.workers()?;
    listing::show(args, "workers", &workers, "/workers", columns);
    let banned = workers["banned"].as_array().filter(|_| !args.is_json());
    for device in banned.into_iter().flatten() {
        let since = format!("banned since {}", text(&device["bannedAt"]));
        let line = [text(&device["workerId"]), &since, &refuted(device)].join("  ");
        output::out(&output::one_line(line.trim_end()));
    }
    Ok(())
}

fn columns(row: &Value) -> Vec<String> {
    let is_limited = row["dataLimitReached"] == true;
    let state = match text(&row["state"]) {
        _ if row["draining"] == true => "draining",
        "idle" if is_limited => "limited",
        state => state,
    };
    let notes = [
        row["group"].as_str().map(|it| format!("group {it}")),
        Some(refuted(row)).filter(|it| !it.is_empty()),
        row["memoryMb"].as_u64().map(|mb| format!("{mb} MB")),
        (row["gpu"] == true).then(|| "GPU".to_owned()),
        is_limited.then(|| "daily data limit reached".to_owned()),
    ];
    vec![
        text(&row["workerId"]).into(),
        state.into(),
        format!("{} slots", row["maxSlots"]),
        format!("{} held", row["inFlightCount"]),
        notes.into_iter().flatten().collect::<Vec<_>>().join("  "),
    ]
}

/// Describes the number of jobs in which a device was outvoted; empty if there are none.
fn refuted(row: &Value) -> String {
    match row["refuted"].as_u64() {
        None | Some(0) => String::new(),
        Some(1) => "outvoted in a job".into(),
        Some(jobs) => format!("outvoted in {jobs} jobs"),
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
    let response: Value = response.map_err(explained)?;
    let state = output::one_line(text(&response["state"]));
    output::out(&format!("Worker {worker}: {state}"));
    Ok(())
}

fn explained(error: CallError) -> Failure {
    let hint = match &error {
        CallError::Rejected { text, .. } if text == "Worker not found." => {
            " `cluster workers` lists those that are connected"
        }
        CallError::Rejected { .. }
        | CallError::InvalidResponse { .. }
        | CallError::Unreachable(_) => {
            return error.into();
        }
    };
    Failure::message(format!("{error}{hint}"))
}
