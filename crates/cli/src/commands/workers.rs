//! `cluster workers`, `drain`, `disconnect`, `ban` and `unban`: who works here, and who may.

use clap::Command;
use sdk::{CallError, WorkerAction};
use serde_json::Value;
use shared::ids::WorkerId;

use crate::entry::{Entry, named, with_server};
use crate::failure::Failure;
use crate::listing::{self, text};
use crate::typed::Typed;
use crate::{output, settings};

pub(super) const WORKERS: Entry = Entry {
    define: || {
        listing::command("workers", "Lists the workers that are connected")
            .after_help("Example: cluster workers")
    },
    run: |args| {
        let workers = settings::server(args)?.workers()?;
        listing::show(args, &workers, "/workers", columns);
        let banned = workers["banned"].as_array();
        for device in banned
            .into_iter()
            .flatten()
            .filter(|_| !args.is_set("json"))
        {
            let since = format!("banned since {}", text(&device["bannedAt"]));
            let line = [text(&device["workerId"]), &since, &refuted(device)].join("  ");
            output::out(&output::one_line(line.trim_end()));
        }
        Ok(())
    },
};

pub(super) const DRAIN: Entry = Entry {
    define: || {
        order(
            WorkerAction::Drain,
            "Disconnects a worker after what it runs",
        )
    },
    run: |args| tell(args, WorkerAction::Drain),
};

pub(super) const DISCONNECT: Entry = Entry {
    define: || {
        order(
            WorkerAction::Disconnect,
            "Ends the session of a worker, which may join again by an invite",
        )
    },
    run: |args| tell(args, WorkerAction::Disconnect),
};

pub(super) const BAN: Entry = Entry {
    define: || {
        order(
            WorkerAction::Ban,
            "Disconnects a worker and lets its browser in no more",
        )
    },
    run: |args| tell(args, WorkerAction::Ban),
};

pub(super) const UNBAN: Entry = Entry {
    define: || order(WorkerAction::Unban, "Lets a banned worker join again"),
    run: |args| tell(args, WorkerAction::Unban),
};

fn columns(row: &Value) -> Vec<String> {
    let is_draining = row["draining"] == true;
    let state = if is_draining {
        "draining"
    } else {
        text(&row["state"])
    };
    vec![
        text(&row["workerId"]).into(),
        state.into(),
        format!("{} slots", row["maxSlots"]),
        format!("{} held", row["inFlightCount"]),
        refuted(row),
    ]
}

/// In how many jobs other devices have refuted one.
fn refuted(row: &Value) -> String {
    match row["refuted"].as_u64() {
        None | Some(0) => String::new(),
        Some(1) => "refuted in a job".into(),
        Some(jobs) => format!("refuted in {jobs} jobs"),
    }
}

fn order(order: WorkerAction, about: &'static str) -> Command {
    let help = "Its name, as `cluster workers` lists it (required)";
    let command = Command::new(order.to_string()).about(about);
    with_server(command.arg(named("worker", "WORKER", help)))
        .after_help(format!("Example: cluster {order} worker-ab12cd"))
}

fn tell(args: &Typed, order: WorkerAction) -> Result<(), Failure> {
    let worker = args.flag("worker").ok_or_else(|| {
        Failure::message("Missing WORKER, the name of a worker; `cluster workers` lists them")
    })?;
    let worker: WorkerId = worker.parse().map_err(|_| {
        let worker = output::one_line(worker);
        Failure::message(format!("'{worker}' is not the name of a worker"))
    })?;
    let answer = settings::server(args)?.control_worker(worker.as_str(), order);
    let answer: Value = answer.map_err(explained)?;
    let state = output::one_line(text(&answer["state"]));
    output::out(&format!("Worker {worker}: {state}"));
    Ok(())
}

fn explained(error: CallError) -> Failure {
    let hint = match &error {
        CallError::Refused { text, .. } if text == "Worker not found." => {
            " `cluster workers` lists those that are connected"
        }
        CallError::Refused { .. } | CallError::NotUnderstood { .. } | CallError::Unreachable(_) => {
            return error.into();
        }
    };
    Failure::message(format!("{error}{hint}"))
}
