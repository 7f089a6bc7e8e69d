//! Waits for a job to end, for the commands `run`, `map` and `results`.

use std::sync::Arc;
use std::thread;

use http_api::{ControlState, ItemError, JobShards, JobState, JobStatus, ShardFailure, TaskView};
use sdk::Client;
use shared::wire::FailureKind;

use crate::connection::outage::POLL_FOREVER;
use crate::connection::settings;
use crate::job::blocked::BlockedNotice;
use crate::job::live_output::LiveOutput;
use crate::job::polling::{self, OnOutage};
use crate::job::{advice, node_only};
use crate::terminal::failure::{Failure, Reason};
use crate::terminal::output;
use crate::terminal::progress::Progress;

/// This many failures before any success suggest a mistake in the program.
const MIN_ALIKE: u64 = 3;

/// Waits for a job to end, showing progress in `unit`s. Returns its final state and the output shown meanwhile.
pub(crate) fn until_ended(
    client: &Client,
    job: &str,
    unit: &'static str,
) -> Result<(JobState, LiveOutput), Failure> {
    let progress = Arc::new(Progress::of(unit));
    let live = LiveOutput::new(client, job, &progress);
    let ended = watch(client, job, &progress, &live, OnOutage::Report);
    progress.clear();
    let state = ended?.ok_or_else(|| Failure::message("The job does not end"))?;
    live.finish();
    Ok((state, live))
}

/// Fails for a job that has ended without a result.
pub(crate) fn check_status(state: &JobState) -> Result<(), Failure> {
    if state.status != JobStatus::Failed {
        return Ok(());
    }
    if state.control_state == ControlState::Cancelled {
        let text = format!("Job {} was cancelled", state.job_id);
        return Err(Failure::WithReason(Reason::Cancelled, text));
    }
    let why = state.error.as_deref().unwrap_or("unknown");
    let failure = state.failure.as_deref();
    let kind = failure.map_or_default(|it| it.kind);
    let hint = match &state.task {
        TaskView::RunJs(task)
            if kind == FailureKind::NotNumeric
                && let Some(reducer) = &task.reducer =>
        {
            format!("\nNote: {}", advice::for_missing_number(reducer))
        }
        TaskView::RunJs(_) | TaskView::Add { .. } => advice::note(kind),
    };
    Err(Failure::WithReason(
        Reason::JobFailed,
        advice::file_prefix(state, kind) + &failed(why, failure, state.unit()) + &hint,
    ))
}

/// Words a job's `error`, beginning with the program's own if that ended the job.
pub(super) fn failed(error: &str, failure: Option<&ShardFailure>, unit: &str) -> String {
    match failure.and_then(|it| Some((it.message.as_ref()?, it))) {
        Some((message, failure)) => format!(
            "Job failed: {}\nNote: {}",
            output::one_line(message),
            failure.consequence(unit)
        ),
        None => format!("Job failed: {}", output::one_line(error)),
    }
}

/// Formats an item's error on one line.
pub(crate) fn reason(error: &ItemError) -> String {
    if let Some(text) = node_only::explained(&error.message, error.stack.as_deref()) {
        return output::one_line(&text);
    }
    let line = error.line;
    let position = line.map_or_else(String::new, |line| format!(" (line {line})"));
    let origin = node_only::origin(&error.message, error.stack.as_deref());
    output::one_line(&format!(
        "{}: {}{position}{origin}",
        error.kind, error.message
    ))
}

/// Shows a job's progress from a background thread, while the caller reads its results.
pub(crate) fn show_progress(client: &Client, job: &str, progress: &Arc<Progress>) -> LiveOutput {
    let live = LiveOutput::new(client, job, progress);
    let shown = live.clone();
    let (client, job, progress) = (client.clone(), job.to_owned(), Arc::clone(progress));
    thread::spawn(move || watch(&client, &job, &progress, &shown, OnOutage::Ignore));
    live
}

/// Returns a note with the error that most of a job's failures so far have.
fn common_error(client: &Client, job: &str) -> Option<String> {
    let shards: JobShards = client.get(&format!("/api/jobs/{job}/shards")).ok()?;
    let error = shards.tally?.errors.into_iter().max_by_key(|it| it.count)?;
    let line = error
        .line
        .map_or_else(String::new, |line| format!(" (line {line})"));
    let server = settings::same_server(client.host());
    Some(format!(
        "Note: everything has failed so far: {}{line}. The job goes on; `cluster cancel {job}{server}` ends it",
        error.message
    ))
}

fn watch(
    client: &Client,
    job: &str,
    progress: &Progress,
    live: &LiveOutput,
    on_outage: OnOutage,
) -> Result<Option<JobState>, Failure> {
    let mut blocked = BlockedNotice::default();
    let (mut is_explained, mut is_warned) = (false, false);
    let options = (POLL_FOREVER, on_outage);
    polling::until_ended(client, job, options, progress, |state: &JobState| {
        let condition = state.condition;
        blocked.report(progress, condition, state.waiting.as_deref(), &state.notes);
        progress.describe(condition, state.word());
        live.start(state);
        if let TaskView::RunJs(task) = &state.task {
            let failing = task
                .shards
                .filter(|it| it.failed > 0 && !state.status.is_final());
            if let Some(shards) = failing {
                if !is_explained {
                    is_explained = true;
                    let first = client.first_failure(job).ok().flatten();
                    if let Some(error) = first.and_then(|line| line.error) {
                        progress.explain(reason(&error));
                    }
                }
                if !is_warned && shards.failed == shards.completed && shards.failed >= MIN_ALIKE {
                    is_warned = true;
                    if let Some(note) = common_error(client, job) {
                        progress.suspend(|| output::err(&output::one_line(&note)));
                    }
                }
            }
            progress.advance(task.shards, state.progress);
        }
    })
}
