//! `cluster jobs`, `watch`, `pause`, `resume`, `cancel`, `delete` and `stop-all`: lists and controls jobs.

use std::io::IsTerminal;

use http_api::{
    IsoTime, JobCondition, JobOutcome, ScriptReport, SessionList, SessionStatus, VerdictState,
};
use sdk::views::{JobMetricsView, JobView};
use sdk::{CallError, JobAction};

use crate::connection::job_names::{JobArgs, Namesakes};
use crate::connection::search;
use crate::connection::settings::ServerArgs;
use crate::flags;
use crate::job::waiting::{self, Wait};
use crate::listing::{self, ListArgs};
use crate::scripts;
use crate::terminal::failure::Failure;
use crate::terminal::key_column::KeyColumn;
use crate::terminal::output;

#[derive(Debug, clap::Args)]
#[command(mut_args = flags::optional_value)]
pub(crate) struct JobsArgs {
    /// Filter by status: queued, running, done, failed, paused, cancelled, unfinished or errors (newest first)
    #[arg(long)]
    status: Option<String>,
    /// Filter by a part of the name of the job or of its key (newest first)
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
    let list_scripts = || match args.list.is_json() {
        true => Ok(SessionList::default()),
        false => search::scripts(&client, &filters),
    };
    // Programs that read the list still get every job.
    let is_folded = |all: &[ScriptReport], job: &str| {
        std::io::stdout().is_terminal() && scripts::have_job(all, job)
    };
    let noun = |all: &[ScriptReport]| {
        if all.is_empty() || !std::io::stdout().is_terminal() {
            "jobs"
        } else {
            "jobs outside scripts"
        }
    };
    let (scripts, keys) = if filters.is_empty() {
        let (mut metrics, scripts) = (client.job_metrics()?, list_scripts()?.sessions);
        let jobs = &mut metrics.parsed.runtime.jobs;
        jobs.retain(|it| !is_folded(&scripts, &it.job_id));
        let keys = KeyColumn::of(jobs.iter().map(|it| &it.key), &scripts);
        let columns = |job: &JobMetricsView| metrics_columns(job, keys);
        listing::show(&args.list, noun(&scripts), &metrics.json, jobs, columns);
        (scripts, keys)
    } else {
        let (mut list, scripts) = (search::jobs(&client, &filters)?, list_scripts()?);
        let has_older = list.parsed.next.is_some() || scripts.next.is_some();
        let scripts = scripts.sessions;
        let jobs = &mut list.parsed.jobs;
        jobs.retain(|it| !is_folded(&scripts, &it.job_id));
        let keys = KeyColumn::of(jobs.iter().map(|it| &it.key), &scripts);
        let columns = |job: &JobView| list_columns(job, keys);
        listing::show(&args.list, noun(&scripts), &list.json, jobs, columns);
        if has_older {
            output::err("Note: only the newest are listed; --status and --search narrow them down");
        }
        (scripts, keys)
    };
    if !scripts.is_empty() {
        output::out(&format!("\n{}", scripts::table(&scripts, keys).join("\n")));
    }
    Ok(())
}

pub(super) fn watch(args: &WatchArgs) -> Result<(), Failure> {
    let (client, job) = args.target.resolve(Namesakes::Newest)?;
    waiting::follow(&client, &job, Wait::to_the_end(args.json))
}

pub(super) fn delete(args: &JobArgs) -> Result<(), Failure> {
    let (client, job) = args.resolve(Namesakes::Refuse)?;
    client.delete_job(&job)?;
    output::out(&format!("Job {job}: deleted"));
    Ok(())
}

pub(super) fn stop_all(server: &ServerArgs) -> Result<(), Failure> {
    let response = server.client()?.stop_all()?;
    output::out(&format!("Stopped jobs: {}", response.stopped));
    Ok(())
}

fn list_columns(job: &JobView, keys: KeyColumn) -> Vec<String> {
    vec![
        job.job_id.clone(),
        job.status.word(job.control_state).to_owned(),
        shards_cell(job.task.shards.map(|it| (it.completed, it.total))),
        since_cell(job.created_at),
        job.task.name.clone().unwrap_or_default(),
        keys.labelled_cell(job.key.as_deref()),
        listing::time_left_cell(job.time_left_ms),
        failures_cell(job.task.shards.map(|it| it.failed), job.failures > 0),
        condition_cell(job.condition),
    ]
}

fn metrics_columns(job: &JobMetricsView, keys: KeyColumn) -> Vec<String> {
    vec![
        job.job_id.clone(),
        job.status.word(job.control_state).to_owned(),
        shards_cell(job.completed_shards.zip(job.total_shards)),
        since_cell(Some(job.created_at)),
        listing::time_left_cell(job.time_left_ms),
        job.name.clone().unwrap_or_default(),
        failures_cell(job.failed_shards, job.threw),
        condition_cell(job.condition),
        keys.labelled_cell(job.key.as_deref()),
    ]
}

fn shards_cell(shards: Option<(u64, u64)>) -> String {
    match shards {
        None => "as a whole".into(),
        Some((completed, total)) => format!("{completed}/{total} shards"),
    }
}

/// `shards` is `None` for a single run.
fn failures_cell(shards: Option<u64>, threw: bool) -> String {
    match shards {
        Some(failed @ 1..) => format!("{failed} failed"),
        None if threw => "failed with an error".into(),
        Some(0) | None => String::new(),
    }
}

/// Returns what the other cells leave out. Programs read the list, so its second column keeps the words of the API.
fn condition_cell(condition: JobCondition) -> String {
    let is_rejected = condition.verdict == Some(VerdictState::Rejected);
    let is_telling = |it: &_| is_rejected || matches!(it, JobOutcome::Hit | JobOutcome::NoHit);
    let outcome = condition.outcome.filter(is_telling);
    let word = outcome.and_then(JobOutcome::word).map(str::to_owned);
    Vec::from_iter(word.into_iter().chain(condition.remarks())).join("; ")
}

fn since_cell(created_at: Option<IsoTime>) -> String {
    format!("since {}", created_at.map_or_default(String::from))
}

pub(super) fn control(mut args: ControlArgs, action: JobAction) -> Result<(), Failure> {
    args.target.job = args.target.job.or(args.job_id);
    let (client, job) = args.target.resolve(match action {
        JobAction::Cancel => Namesakes::Refuse,
        JobAction::Pause | JobAction::Resume => Namesakes::Newest,
    })?;
    let job = job.as_str();
    if let Some(script) = scripts::find(&client, job)? {
        return match (action, script.row.status) {
            (_, SessionStatus::Done) => Err(Failure::message("The script has ended already")),
            (JobAction::Pause | JobAction::Resume, _) => Err(Failure::message(
                "A script cannot be paused; `cluster cancel` ends it",
            )),
            (JobAction::Cancel, _) => {
                client.cancel_session(script.row.id)?;
                output::out(&format!("Script {job}: cancelled"));
                Ok(())
            }
        };
    }
    let response = client.control_job(job, action);
    let response = response.map_err(|error| explained(error, job))?;
    let state = output::api_name(response.control_state);
    output::out(&format!("Job {job}: {state}"));
    Ok(())
}

/// Appends an explanation to the API's error codes.
fn explained(error: CallError, job: &str) -> Failure {
    let CallError::Rejected { text: code, .. } = &error else {
        return error.into();
    };
    let meaning = match code.as_str() {
        "terminal" => "the job has ended already".to_owned(),
        "job_not_found" => format!("the server knows no job {job}"),
        "not_sharded" => format!(
            "a single run cannot be paused. Let it finish, or end it with `cluster cancel {job}` and submit it \
             again later. Jobs with --units, and those of `cluster map`, can be paused"
        ),
        _ => return error.into(),
    };
    Failure::message(format!("{code}: {meaning}"))
}
