//! Client view of a job's state: from the scheduler while it runs, from the database afterwards.

use http_api::{
    AggregateView, Checked, ControlState, ItemsResult, JobCondition, JobState, JobStatus,
    ReducedResult, RunEnvelope, TaskView, hints, unit_name,
};
use scheduler::{Ending, JobProgress};
use serde_json::value::{RawValue, to_raw_value};
use shared::browser::Incompatibility;
use shared::ids::JobId;
use shared::job::{JobSpec, OnShardError, RunJs};
use shared::plan::Plan;
use shared::reduce::{Parameter, Reducer, ReducerState};
use shared::wire::ShardResult;
use store::{Outcome, Progress, StoredJob, key_name};

use crate::auth::client_keys::ClientKeys;
use crate::dispatch::{LiveJob, job_status};

/// The level of detail of a job state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Detail {
    Whole,
    /// The result, which may be large, is left out.
    WithoutResult,
}

/// The `error` of a cancelled job.
const STOPPED: &str = "stopped_by_client";

/// Builds the state of a job in the scheduler.
pub(super) fn of_live(job: JobId, live: &LiveJob) -> JobState {
    let JobProgress {
        completed, failed, ..
    } = live.view.progress;
    let plan = live.spec.plan();
    let (status, control) = job_status::of_running(plan, &live.view.progress, live.has_workers);
    let mut state = unfinished(job, &live.spec, completed, failed, control);
    state.key = key_name(&live.owner);
    state.session_id = live
        .spec
        .calls_session(&live.owner)
        .map(|it| it.to_string());
    state.status = status;
    state.partial = partial(&live.spec, &live.view.reducer_state, completed);
    state.checks = live.view.checked.clone();
    state.notes = notes(&live.spec, &live.view.incompatible, failed);
    state
        .notes
        .extend(state.checks.as_deref().and_then(Checked::stop_note));
    state.condition = live.condition;
    if live.condition.stalled {
        state.notes.push(JobCondition::STALLED.to_owned());
    }
    state
        .notes
        .extend(live.view.abandoned_load.as_deref().map(abandoned_load_note));
    state.loading = live.loading();
    state.progress = live.progress();
    state.time_left_ms = live.time_left_ms();
    state.waiting = live.waiting();
    // A job that waits for more devices gives the example in its reason.
    if state.waiting.is_none() {
        state.notes.extend(difference_note(state.checks.as_deref()));
    }
    state
}

pub(super) fn ending(stored: &StoredJob) -> Option<Ending> {
    stored.outcome.as_ref().map(Outcome::ending)
}

/// Builds the state of a job from its database row.
pub(super) fn of_stored(stored: &StoredJob, keys: &ClientKeys, detail: Detail) -> JobState {
    let progress = stored.shown_progress();
    let Progress {
        completed,
        failed_shards,
        is_paused,
        ..
    } = progress;
    let (status, control) = match ending(stored) {
        None => (
            JobStatus::unfinished(stored.spec.plan(), false),
            job_status::control_state(is_paused),
        ),
        Some(ending) => job_status::of_ended(ending),
    };
    let mut state = unfinished(stored.job, &stored.spec, completed, failed_shards, control);
    state.key = key_name(&stored.owner);
    state.session_id = stored
        .spec
        .calls_session(&stored.owner)
        .map(|it| it.to_string());
    state.status = status;
    let is_key_removed = keys.is_removed(&stored.owner);
    state.condition = job_status::condition_of_stored(stored, is_key_removed);
    state.doubt = job_status::doubt(stored);
    state.notes = notes(&stored.spec, &stored.incompatible, failed_shards);
    state.notes.extend(skipped_rows_note(stored));
    state.notes.extend(missing_item_note(stored));
    state.notes.extend(difference_note(stored.checked.as_ref()));
    state
        .notes
        .extend(stored.checked.as_ref().and_then(Checked::stop_note));
    state.checks = stored.checked.clone().map(Box::new);
    if let (Some(checks), Some(_)) = (&mut state.checks, &stored.outcome) {
        checks.waiting = 0;
    }
    let is_whole = detail == Detail::Whole;
    match &stored.outcome {
        None => {}
        Some(Outcome::Single(result)) => {
            state.result = is_whole.then(|| single(&stored.spec, result));
        }
        Some(Outcome::Reduced) if has_items(&stored.spec) => {
            state.result = is_whole.then(|| items_result(stored));
        }
        Some(Outcome::Reduced) => {
            state.result = stored.spec.reducer().filter(|_| is_whole).map(|reducer| {
                let folded = stored.progress.reducer_state.clone().unwrap_or_default();
                let Progress { skipped, .. } = &progress;
                let count = u64::try_from(skipped.len()).unwrap_or(u64::MAX);
                reduced(reducer, stored.spec.plan(), &folded, completed)
                    .with_skipped(skipped.iter(), count)
                    .into()
            });
        }
        Some(Outcome::Failed(text)) => without_result(&mut state, stored, text),
        Some(Outcome::Cancelled | Outcome::Abandoned) => {
            without_result(&mut state, stored, STOPPED)
        }
    }
    state
}

/// Builds [`JobState::notes`]. An error row, or the `skippedShards` of an aggregate, needs none about its failed shard.
fn notes(spec: &JobSpec, incompatible: &[Incompatibility], failed: u64) -> Vec<String> {
    let unit = unit_name(spec.has_dataset());
    let is_aggregate = spec
        .reducer()
        .is_some_and(|it| !it.keeps_rows() && !it.selects());
    let treatment = match spec.policy().on_shard_error {
        OnShardError::Fold => Some("folded in without a value"),
        OnShardError::Record => Some("left out"),
        OnShardError::Skip | OnShardError::Fail => None,
    };
    let incomplete = treatment.filter(|_| is_aggregate && failed > 0).map(|treatment| {
        let total = spec.plan().total_shards();
        format!("the aggregate is incomplete: {failed} of {total} {unit}s failed, and were {treatment}")
    });
    let selects = spec.reducer().is_some_and(Reducer::selects);
    let left_out = (failed > 0 && selects).then(|| match failed {
        1 => format!("the answer may be in the {unit} that failed"),
        _ => format!("the answer may be among the {failed} {unit}s that failed"),
    });
    let browsers = incompatible.iter().map(ToString::to_string);
    browsers.chain(incomplete).chain(left_out).collect()
}

fn abandoned_load_note(error: &str) -> String {
    format!(
        "{}. {error}. The job goes on; if its devices need longer, give it a time limit above that with --timeout-ms, or load less",
        JobCondition::LOAD_ABANDONED
    )
}

fn difference_note(checked: Option<&Checked>) -> Option<String> {
    let example = checked?.browser_difference.as_ref()?;
    let consequence = match checked?.is_unrepeatable {
        true => "",
        false => " The majority decides, and outvoted devices leave the job without a strike.",
    };
    Some(format!(
        "devices with different browser engines, processors or settings returned different results, such as {example}.{consequence} To make them agree: {}",
        Checked::REMEDY
    ))
}

/// Skipped shards have no row, so nothing else in a job's collected results says that they lack some.
fn skipped_rows_note(stored: &StoredJob) -> Option<String> {
    let keeps_rows = stored.spec.reducer()?.keeps_rows();
    let Progress { skipped, .. } = &stored.progress;
    let first = (skipped.first()).filter(|_| keeps_rows && stored.outcome.is_some())?;
    let unit = unit_name(stored.spec.has_dataset());
    Some(match skipped.len() {
        1 => format!("the results leave out {unit} {first}, which failed"),
        count => format!(
            "the results leave out {count} {unit}s that failed, of which the first is {unit} {first}"
        ),
    })
}

fn missing_item_note(stored: &StoredJob) -> Option<String> {
    stored.spec.program()?.data?;
    let max_bytes = stored.spec.reducer()?.max_selected_bytes()?;
    let mut selected = stored.progress.reducer_state.as_ref()?.selected().iter();
    let index = selected.find(|it| it.item().is_none())?.shard();
    Some(format!(
        "the aggregate omits items of more than {max_bytes} bytes, such as item {index}; look them up by their index"
    ))
}

/// Returns whether the job keeps per-item results, which clients fetch from `/results` instead of the job's state.
fn has_items(spec: &JobSpec) -> bool {
    let program = spec
        .program()
        .filter(|program| program.item_totals().is_some());
    program.is_some_and(|program| program.run.keeps_rows())
}

/// Returns the script of a job whose collected rows are included in its result.
pub(super) fn collecting(spec: &JobSpec) -> Option<&RunJs> {
    spec.script()
        .filter(|run| run.keeps_rows() && !has_items(spec))
}

fn items_result(stored: &StoredJob) -> Box<RawValue> {
    let result = ItemsResult {
        items: stored.progress.completed,
        failed: stored.progress.failed_shards,
        results: format!("/api/jobs/{}/results", stored.job),
    };
    to_raw_value(&result).expect("numbers and a string serialise to JSON")
}

/// Adds the partial result of a job that ended early, which its owner may still want.
fn without_result(state: &mut JobState, stored: &StoredJob, error: &str) {
    let Progress {
        completed,
        reducer_state,
        ..
    } = &stored.progress;
    state.error = Some(error.into());
    state.error_message = (stored.failure.as_ref()).and_then(|it| it.describe(state.unit()));
    state.failure.clone_from(&stored.failure);
    state.partial = reducer_state
        .as_ref()
        .and_then(|folded| partial(&stored.spec, folded, *completed));
}

fn unfinished(
    job: JobId,
    spec: &JobSpec,
    completed: u64,
    failed: u64,
    control_state: ControlState,
) -> JobState {
    JobState {
        job_id: job,
        status: JobStatus::unfinished(spec.plan(), false),
        control_state,
        execution_model: spec.plan().into(),
        task: TaskView::new(spec, control_state, completed, failed),
        result: None,
        error: None,
        error_message: None,
        failure: None,
        doubt: None,
        partial: None,
        condition: Default::default(),
        waiting: None,
        loading: None,
        progress: None,
        time_left_ms: None,
        checks: None,
        notes: Vec::new(),
        key: None,
        session_id: None,
        created_at: None,
        updated_at: None,
        workers: None,
        failures: 0,
        found: None,
    }
}

/// Renders the result of a single run: the sum of an `add` job, or the envelope of a script.
fn single(spec: &JobSpec, result: &ShardResult) -> Box<RawValue> {
    if let JobSpec::Add(operands) = spec {
        let sum = operands.a + operands.b;
        return RawValue::from_string(sum.to_string()).expect("an integer is JSON");
    }
    let run = spec
        .script()
        .expect("every job other than add has a script");
    let mut envelope = RunEnvelope::new(result, &run.args, run.timeout_ms);
    let hints = hints(spec, &envelope);
    envelope.notes.extend(hints);
    envelope.into()
}

/// Returns the partial result of a job, or `None` for one that collects all results.
fn partial(spec: &JobSpec, folded: &ReducerState, completed: u64) -> Option<ReducedResult> {
    let reducer = spec.reducer().filter(|reducer| !reducer.keeps_rows())?;
    Some(reduced(reducer, spec.plan(), folded, completed))
}

fn reduced(reducer: &Reducer, plan: Plan, folded: &ReducerState, completed: u64) -> ReducedResult {
    let mut result = ReducedResult::new(reducer, folded, completed, plan.total_shards());
    // Over plain numbers, `*` also finds the fields of the runs themselves, which sort before the program's value.
    if matches!(result.reducer.parameters.get("fields"), Some(Parameter::Texts(it)) if *it == ["*"])
        && let AggregateView::Numbers(numbers) = &mut result.aggregate
    {
        numbers.0.sort_by_key(|(name, _)| name != "returnValue");
    }
    result
}
