//! `cluster jobs`, `watch`, `pause`, `resume`, `cancel` and `stop-all`: lists and controls jobs.

use sdk::{CallError, JobAction};
use serde_json::Value;

use crate::connection::settings;
use crate::connection::settings::{JobArgs, ServerArgs};
use crate::flags;
use crate::job::waiting::{self, Wait};
use crate::listing::{self, ListArgs, text};
use crate::terminal::failure::Failure;
use crate::terminal::output;

#[derive(Debug, clap::Args)]
#[command(mut_args = flags::optional_value)]
pub(crate) struct JobsArgs {
    /// Filter by status: queued, running, done, failed, paused, cancelled or unfinished (newest first)
    #[arg(long)]
    status: Option<String>,
    /// Filter by a part of the job name (newest first)
    #[arg(long, value_name = "TEXT")]
    search: Option<String>,
    #[command(flatten)]
    list: ListArgs,
}

#[derive(Debug, clap::Args)]
pub(crate) struct WatchArgs {
    /// Print only the job's final state, as JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    target: JobArgs,
}

#[derive(Debug, clap::Args)]
#[command(mut_args = flags::optional_value)]
pub(crate) struct ControlArgs {
    /// Job id, as an alternative to JOB
    #[arg(long, value_name = "JOB")]
    job_id: Option<String>,
    #[command(flatten)]
    target: JobArgs,
}

pub(super) fn list(args: &JobsArgs) -> Result<(), Failure> {
    let client = args.list.server.client()?;
    let filters: Vec<_> = [("status", &args.status), ("q", &args.search)]
        .into_iter()
        .filter_map(|(name, value)| Some((name, value.as_deref()?)))
        .collect();
    if filters.is_empty() {
        listing::show(
            &args.list,
            "jobs",
            &client.metrics()?,
            "/runtime/jobs",
            columns,
        );
    } else {
        let list: Value = client.jobs(&filters)?;
        listing::show(&args.list, "jobs", &list, "/jobs", columns_with_name);
        if list["next"].is_string() {
            output::err("Note: only the newest are listed; --status and --search narrow them down");
        }
    }
    Ok(())
}

pub(super) fn watch(args: &WatchArgs) -> Result<(), Failure> {
    let job = args.target.id()?;
    waiting::follow(
        &args.target.server.client()?,
        job,
        Wait::to_the_end(args.json),
    )
}

pub(super) fn stop_all(server: &ServerArgs) -> Result<(), Failure> {
    let response: Value = server.client()?.stop_all()?;
    output::out(&format!("Stopped jobs: {}", response["stopped"]));
    Ok(())
}

/// Formats a row of the job list, which has its shard counts under `task.shards`, unlike a row of the metrics.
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

pub(super) fn control(args: &ControlArgs, action: JobAction) -> Result<(), Failure> {
    let job = settings::job_id(args.target.job.as_deref().or(args.job_id.as_deref()))?;
    let response = args.target.server.client()?.control_job(job, action);
    let response: Value = response.map_err(|error| explained(error, job))?;
    let state = output::one_line(response["controlState"].as_str().unwrap_or("unknown"));
    output::out(&format!("Job {job}: {state}"));
    Ok(())
}

/// Appends an explanation to the API's error codes.
fn explained(error: CallError, job: &str) -> Failure {
    let meaning = match &error {
        CallError::Rejected { text, .. } => match text.as_str() {
            "terminal" => "the job has ended already".to_owned(),
            "job_not_found" => format!("the server knows no job {job}"),
            "not_sharded" => "only a sharded job can be paused; `cluster cancel` ends any".into(),
            _ => return error.into(),
        },
        CallError::InvalidResponse { .. } | CallError::Unreachable(_) => return error.into(),
    };
    Failure::message(format!("{error}: {meaning}"))
}
