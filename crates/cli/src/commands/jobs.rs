//! `cluster jobs`, `watch`, `pause`, `resume`, `cancel` and `stop-all`: what jobs there are, how they go on, and
//! what their owner may tell them.

use clap::Command;
use sdk::{CallError, JobAction};
use serde_json::Value;

use crate::entry::{Entry, flag, named, with_server};
use crate::failure::Failure;
use crate::listing::{self, text};
use crate::settings::{JOB_HELP, SOME_JOB};
use crate::typed::Typed;
use crate::waiting::{self, Wait};
use crate::{output, settings};

/// Not all that the server has, but those that it tells of.
pub(super) const JOBS: Entry = Entry {
    define: || {
        listing::command("jobs", "Lists jobs, those that changed last in front")
            .arg(flag(
                "status",
                "Only those that are queued, running, done, failed, paused, cancelled or unfinished; the newest in front",
            ))
            .arg(flag("search", "Only those whose name has this text; the newest in front"))
            .after_help("Example: cluster jobs --status failed")
    },
    run: |args| {
        let client = settings::server(args)?;
        let filters = [("status", args.flag("status")), ("q", args.flag("search"))];
        let filters = filters
            .iter()
            .filter_map(|(name, value)| Some((*name, (*value)?)));
        let filters: Vec<_> = filters.collect();
        if filters.is_empty() {
            listing::show(args, &client.metrics()?, "/runtime/jobs", columns);
        } else {
            let list: Value = client.jobs(&filters)?;
            listing::show(args, &list, "/jobs", columns_with_name);
            if list["next"].is_string() {
                output::err(
                    "Note: only the newest are listed; --status and --search narrow them down",
                );
            }
        }
        Ok(())
    },
};

pub(super) const WATCH: Entry = Entry {
    define: || {
        let about = "Shows how a job goes on that was submitted before, and its result";
        with_server(waiting::with_json(Command::new("watch").about(about)))
            .arg(named("job", "JOB", JOB_HELP))
            .after_help(format!("Example: cluster watch {SOME_JOB}"))
    },
    run: |args| {
        let job = settings::job(args)?;
        waiting::follow(&settings::server(args)?, job, Wait::to_the_end(args))
    },
};

pub(super) const PAUSE: Entry = Entry {
    define: || order(JobAction::Pause, "Hands out no more shards of a job"),
    run: |args| tell(args, JobAction::Pause),
};

pub(super) const RESUME: Entry = Entry {
    define: || order(JobAction::Resume, "Hands out shards of a paused job again"),
    run: |args| tell(args, JobAction::Resume),
};

pub(super) const CANCEL: Entry = Entry {
    define: || order(JobAction::Cancel, "Ends a job without a result"),
    run: |args| tell(args, JobAction::Cancel),
};

pub(super) const STOP_ALL: Entry = Entry {
    define: || {
        with_server(Command::new("stop-all").about("Cancels every job that has not ended"))
            .after_help("Example: cluster stop-all")
    },
    run: |args| {
        let answer: Value = settings::server(args)?.stop_all()?;
        output::out(&format!("Stopped jobs: {}", answer["stopped"]));
        Ok(())
    },
};

/// Of a job's state, which has its shards elsewhere.
fn columns_with_name(state: &Value) -> Vec<String> {
    let (mut row, shards) = (state.clone(), &state["task"]["shards"]);
    row["totalShards"] = shards["total"].clone();
    row["completedShards"] = shards["completed"].clone();
    let mut columns = columns(&row);
    columns.push(text(&state["task"]["name"]).into());
    columns.push(
        state["key"]
            .as_str()
            .map_or_else(String::new, |key| format!("by {key}")),
    );
    columns
}

fn columns(row: &Value) -> Vec<String> {
    let state = match text(&row["controlState"]) {
        "" | "running" => text(&row["status"]),
        paused_or_cancelled => paused_or_cancelled,
    };
    let shards = match row["totalShards"].as_u64() {
        None => "as a whole".into(),
        Some(total) => format!("{}/{total} shards", row["completedShards"]),
    };
    vec![
        text(&row["jobId"]).into(),
        state.into(),
        shards,
        format!("since {}", text(&row["createdAt"])),
    ]
}

fn order(order: JobAction, about: &'static str) -> Command {
    with_server(Command::new(order.to_string()).about(about))
        .arg(named("job", "JOB", JOB_HELP))
        .arg(flag("job-id", "The same as a flag"))
        .after_help(format!("Example: cluster {order} {SOME_JOB}"))
}

fn tell(args: &Typed, order: JobAction) -> Result<(), Failure> {
    let job = settings::job(args)?;
    let answer = settings::server(args)?.control_job(job, order);
    let answer: Value = answer.map_err(|error| explained(error, job))?;
    let state = output::one_line(answer["controlState"].as_str().unwrap_or("unknown"));
    output::out(&format!("Job {job}: {state}"));
    Ok(())
}

/// The contract has words for programs; people get what they mean beside them.
fn explained(error: CallError, job: &str) -> Failure {
    let meaning = match &error {
        CallError::Refused { text, .. } => match text.as_str() {
            "terminal" => "the job has ended already".to_owned(),
            "job_not_found" => format!("the server knows no job {job}"),
            "not_sharded" => {
                "only a job that is cut into shards can be paused; `cluster cancel` ends any".into()
            }
            _ => return error.into(),
        },
        CallError::NotUnderstood { .. } | CallError::Unreachable(_) => return error.into(),
    };
    Failure::message(format!("{error}: {meaning}"))
}
