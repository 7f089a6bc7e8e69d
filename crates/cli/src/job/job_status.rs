//! Job status polling for `run`, `map` and `results`.

use std::sync::Arc;
use std::thread;

use sdk::{CallError, Client};
use shared::api::{ControlState, ItemError, JobState, JobStatus, TaskView};

use crate::connection::outage::{Outage, POLL_FOREVER};
use crate::job::blocked::{BlockedNotice, PAUSED};
use crate::job::live_output::LiveOutput;
use crate::job::node_only;
use crate::terminal::failure::{Failure, Reason};
use crate::terminal::output;
use crate::terminal::progress::Progress;

/// Waits for a job to end, showing progress in `unit`s. Returns its final state and the output shown meanwhile.
pub(crate) fn until_ended(
    client: &Client,
    job: &str,
    unit: &'static str,
) -> Result<(JobState, LiveOutput), Failure> {
    let progress = Arc::new(Progress::of(unit));
    let live = LiveOutput::new(client, job, &progress);
    let mut outage = Outage::default();
    let ended = watch(client, job, &progress, &live, |response| {
        outage.observe(client, &progress, response);
    });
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
    let why = output::one_line(state.error.as_deref().unwrap_or("unknown"));
    let hint = match why.contains(" reducer field '")
        && !why.contains(" had failed with exit code ")
    {
        true => {
            "\nNote: name what the program returns, like `--reducer sum:FIELD`, or keep the result of each shard with \
             `--reducer collect`; without the option `hits` and `samples` are added up"
        }
        false => "",
    };
    Err(Failure::WithReason(
        Reason::JobFailed,
        format!("Job failed: {why}{hint}"),
    ))
}

/// Formats an item's error on one line.
pub(crate) fn reason(error: &ItemError) -> String {
    if let Some(text) = node_only::explained(&error.message, error.stack.as_deref()) {
        return output::one_line(&text);
    }
    let line = error.line;
    let position = line.map_or_else(String::new, |line| format!(" (line {line})"));
    let origin = node_only::origin(error.stack.as_deref());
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
    // Errors are ignored here, because reading the results reports server problems.
    thread::spawn(move || watch(&client, &job, &progress, &shown, |_| ()));
    live
}

fn watch(
    client: &Client,
    job: &str,
    progress: &Progress,
    live: &LiveOutput,
    mut observe: impl FnMut(Result<(), &CallError>),
) -> Result<Option<JobState>, Failure> {
    let mut blocked = BlockedNotice::default();
    let mut is_explained = false;
    client.watch(job, POLL_FOREVER, |state: Result<&JobState, &CallError>| {
        observe(state.map(drop));
        let Ok(state) = state else { return Ok(false) };
        let is_paused = state.control_state == ControlState::Paused;
        let waiting = state.waiting.as_deref().or(is_paused.then_some(PAUSED));
        blocked.report(waiting, state.loading.is_some(), progress);
        live.start(state);
        if waiting.is_some() {
            progress.reset_estimate();
        }
        if let TaskView::RunJs(task) = &state.task {
            let has_failures = task.shards.is_some_and(|shards| shards.failed > 0);
            if has_failures && !is_explained && !state.status.is_final() {
                is_explained = true;
                let first = client.first_failure(job).ok().flatten();
                if let Some(error) = first.and_then(|line| line.error) {
                    progress.explain(reason(&error));
                }
            }
            progress.advance(task.shards, state.progress);
        }
        Ok(state.status.is_final())
    })
}
