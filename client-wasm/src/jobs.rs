//! The rows of a job list: jobs, and scripts, which stand for all of their jobs.

#[cfg(test)]
mod tests;

use http_api::{
    ControlState, JobCondition, JobList, JobOutcome, JobState, JobStatus, ReducerView, RunJsTask,
    ScriptReport, SessionList, SessionStatus, TaskView, WaitReason,
};
use shared::reduce::Parameter;
use shared::time::UnixMillis;

use crate::format::{self, counted, grouped, joined, undirected};
use crate::route::Route;
use crate::status_text;

#[derive(Debug, Clone, Default, PartialEq)]
pub struct Row {
    /// The API's path of the job or script, which also identifies the row.
    pub path: String,
    pub route: Route,
    /// The form that runs the job again, if it has a program of its own.
    pub copy: Option<Route>,
    pub name: String,
    pub state: &'static str,
    /// The name of the key that submitted it.
    pub owner: Option<String>,
    /// The reducer and the restrictions.
    pub details: String,
    /// The warnings, and the reason for waiting or the time left; or the reason why the results do not count.
    pub outlook: String,
    /// The finished part of unfinished work, from 0 to 1.
    pub progress: Option<f64>,
    pub counts: String,
    pub has_failures: bool,
    /// A script's calls that raised an exception.
    pub raised: u64,
    /// Finished shards whose results a cancellation would discard.
    pub shards_at_stake: u64,
    /// Whether each result is kept, so that a retry can continue the job after a cancellation.
    pub keeps_results: bool,
    pub devices: Option<u64>,
    pub age_ms: u64,
    pub unchanged_ms: u64,
    pub took_ms: u64,
    pub actions: Vec<Action>,
}

/// An action on the selected rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    Pause,
    Resume,
    Cancel,
    Retry,
    Delete,
}

impl Action {
    pub const ALL: [Self; 5] = [
        Self::Pause,
        Self::Resume,
        Self::Cancel,
        Self::Retry,
        Self::Delete,
    ];

    /// Returns the action's name in the API, and its label.
    pub const fn names(self) -> [&'static str; 2] {
        match self {
            Self::Pause => ["pause", "Pause"],
            Self::Resume => ["resume", "Resume"],
            Self::Cancel => ["cancel", "Cancel"],
            Self::Retry => ["retry", "Retry failed shards"],
            Self::Delete => ["delete", "Delete"],
        }
    }

    /// Describes the loss that the user must confirm; `None` if the action loses nothing.
    pub fn warning(self, rows: &[Row]) -> Option<String> {
        match (self, rows.iter().map(|it| it.shards_at_stake).sum()) {
            (Self::Cancel, _) if rows.iter().all(|it| it.keeps_results) => {
                Some("Finished results are kept, and a job's page can run the rest later.".into())
            }
            (Self::Cancel, 0) => Some("A cancelled job cannot be resumed.".into()),
            (Self::Cancel, done) => Some(format!(
                "A cancelled job cannot be resumed. {} will give no result.",
                counted(done, "finished shard")
            )),
            (Self::Delete, _) if rows.len() == 1 => Some("Its results are deleted as well.".into()),
            (Self::Delete, _) => Some("Their results are deleted as well.".into()),
            (Self::Pause | Self::Resume | Self::Retry, _) => None,
        }
    }
}

/// One page of both lists, newest first.
#[derive(Debug)]
pub struct Page {
    pub rows: Vec<Row>,
    /// The cursor of the next page; see [`cursors`].
    pub next: Option<String>,
}

/// Splits a page's cursor into those of the jobs and of the scripts.
pub fn cursors(after: &str) -> (&str, &str) {
    after.split_once('_').unwrap_or((after, ""))
}

impl Page {
    /// Merges the responses for the cursor `after`. `now` is the server's time.
    pub fn merge(
        jobs: &JobList,
        scripts: &SessionList,
        after: &str,
        limit: usize,
        now: UnixMillis,
    ) -> Self {
        let (mut after_job, mut after_script) =
            (cursors(after).0.to_owned(), cursors(after).1.to_owned());
        let (mut jobs_left, mut scripts_left) = (
            jobs.jobs.iter().peekable(),
            scripts.sessions.iter().peekable(),
        );
        let mut rows = Vec::new();
        while rows.len() < limit {
            let newest_script = scripts_left.peek().map(|it| it.created_at);
            if let Some(job) = jobs_left.next_if(|it| it.created_at >= newest_script) {
                after_job = job.job_id.to_string();
                rows.push(job_row(job, now));
            } else if let Some(script) = scripts_left.next() {
                after_script = format!("{}-{}", script.created_at.0.0, script.id);
                rows.push(script_row(script, now));
            } else {
                break;
            }
        }
        let has_more = jobs_left.len() + scripts_left.len() > 0
            || jobs.next.is_some()
            || scripts.next.is_some();
        // A search may have scanned past its last match, so the server's cursor is preferred.
        let after_job = jobs
            .next
            .clone()
            .filter(|_| jobs_left.len() == 0)
            .unwrap_or(after_job);
        let after_script = scripts
            .next
            .clone()
            .filter(|_| scripts_left.len() == 0)
            .unwrap_or(after_script);
        Self {
            rows,
            next: has_more.then(|| format!("{after_job}_{after_script}")),
        }
    }
}

fn job_row(job: &JobState, now: UnixMillis) -> Row {
    let (task, name) = match &job.task {
        TaskView::Add { a, b } => (None, Some(format!("{a} + {b}"))),
        TaskView::RunJs(task) => (Some(&**task), task.name.as_deref().map(undirected)),
    };
    let (id, shards) = (job.job_id, task.and_then(|it| it.shards));
    let (completed, failed) = shards.map_or((0, 0), |it| (it.completed, it.failed));
    let has_items = task.is_some_and(|it| it.items.is_some());
    let (is_over, is_paused) = (
        job.status.is_final(),
        job.control_state == ControlState::Paused,
    );
    let (condition, state) = (job.condition, job.word());
    let counts = shards.map(|it| {
        let all = counted(it.total, job.unit());
        format!(
            "{} of {all}{}",
            grouped(completed.saturating_sub(failed)),
            further_count(failed, "failed")
        )
    });
    let applies = |action: &Action| match action {
        Action::Pause => !is_over && !is_paused && job.is_sharded(),
        Action::Resume => !is_over && is_paused,
        Action::Cancel => !is_over,
        Action::Retry => job.status == JobStatus::Done && failed > 0 && job.session_id.is_none(),
        Action::Delete => is_over,
    };
    let [created, updated] = [job.created_at, job.updated_at].map(|it| it.map_or(now, |it| it.0));
    let reducer_view = task.and_then(|it| it.reducer.as_ref());
    let keeps_results =
        reducer_view.is_some_and(|it| it.name == "collect") && job.session_id.is_none();
    let reducer = reducer_view.map_or_default(reducer);
    Row {
        path: format!("api/jobs/{id}"),
        route: Route::Job(id),
        copy: (task.is_some() && job.session_id.is_none()).then_some(Route::CloneJob(id)),
        name: name.unwrap_or_else(|| format!("Job {:.8}", id.to_string())),
        state,
        owner: owner(job.key.as_deref(), condition),
        details: joined(&[&undirected(&reducer), &task.map_or_default(access)]),
        outlook: match &job.doubt {
            Some(doubt) => undirected(doubt),
            None => outlook(condition, job.waiting.as_deref(), job.time_left_ms),
        },
        progress: job
            .progress
            .or(shards.map(|it| completed as f64 / it.total.max(1) as f64))
            .filter(|_| !is_over),
        counts: counts
            .or((job.failures > 0).then(|| "1 run failed".into()))
            .unwrap_or_default(),
        has_failures: failed > 0
            || job.doubt.is_some()
            || condition.outcome == Some(JobOutcome::Error),
        shards_at_stake: if has_items { 0 } else { completed },
        keeps_results,
        devices: job.workers,
        actions: Action::ALL.into_iter().filter(applies).collect(),
        ..timed(created, updated, !is_over, now)
    }
}

fn script_row(script: &ScriptReport, now: UnixMillis) -> Row {
    let (calls, is_running) = (script.calls, script.status == SessionStatus::Running);
    let (plain, actions) = match script.status {
        SessionStatus::Running => ("running", vec![Action::Cancel]),
        SessionStatus::Idle => ("idle", vec![Action::Cancel, Action::Delete]),
        SessionStatus::Lost => ("lost", vec![Action::Cancel, Action::Delete]),
        SessionStatus::Done => ("done", vec![Action::Delete]),
        SessionStatus::Cancelled => ("cancelled", vec![Action::Delete]),
    };
    // An idle script may never make another call, so its failures are shown as if it had ended.
    let state = match script.status == SessionStatus::Idle && calls.raised > 0 {
        true => JobOutcome::of_counts(calls.done, calls.raised).word(),
        false => script.condition.word(),
    };
    let others = further_count(calls.running, "running") + &further_count(calls.raised, "raised");
    Row {
        path: format!("api/sessions/{}", script.id),
        route: Route::Script(script.id),
        name: undirected(&script.name),
        state: state.unwrap_or(plain),
        owner: owner(script.key.as_deref(), script.condition),
        details: "script".into(),
        outlook: outlook(script.condition, None, script.time_left_ms),
        progress: is_running.then(|| {
            calls.done.saturating_add(calls.raised) as f64 / calls.submitted.max(1) as f64
        }),
        counts: format!(
            "{} of {}{others}",
            grouped(calls.done),
            counted(calls.submitted, "call")
        ),
        has_failures: calls.raised > 0,
        raised: calls.raised,
        actions,
        ..timed(script.created_at.0, script.updated_at.0, is_running, now)
    }
}

fn owner(key: Option<&str>, condition: JobCondition) -> Option<String> {
    key.map(|name| status_text::key(name, condition))
}

fn outlook(condition: JobCondition, waiting: Option<&str>, time_left_ms: Option<u64>) -> String {
    let reason = condition.waits_for.filter(|it| *it != WaitReason::Resume);
    let reason = reason.map(|it| status_text::waiting(it, waiting));
    // The key's cell says that it was removed.
    let warnings = JobCondition {
        key_removed: false,
        ..condition
    };
    let mut parts = warnings.warnings();
    parts.extend(reason.or(time_left_ms.map(format::left)));
    parts.join(" · ")
}

fn timed(created: UnixMillis, updated: UnixMillis, is_running: bool, now: UnixMillis) -> Row {
    Row {
        age_ms: now.since(created),
        unchanged_ms: now.since(updated),
        took_ms: if is_running { now } else { updated }.since(created),
        ..Row::default()
    }
}

fn further_count(count: u64, word: &str) -> String {
    match count {
        0 => String::new(),
        _ => format!(", {} {word}", grouped(count)),
    }
}

/// Describes a reducer: `sum of hits, samples`.
pub fn reducer(reducer: &ReducerView) -> String {
    match (
        reducer.name.as_str(),
        reducer.parameters.get("fields"),
        reducer.text("field"),
    ) {
        ("collect", ..) => String::new(),
        ("first", ..) => "first hit".into(),
        (name @ ("top" | "bottom"), _, Some(field)) => format!("{name} by {field}"),
        (name, Some(Parameter::Texts(fields)), _) => format!("{name} of {}", fields.join(", ")),
        (name, _, Some(field)) => format!("{name} of {field}"),
        (name, ..) => name.into(),
    }
}

fn access(task: &RunJsTask) -> String {
    let audience = match &task.group {
        Some(group) => format!("group {group}"),
        None if task.private => "private".into(),
        None => String::new(),
    };
    let verifier = task
        .verify_on
        .as_ref()
        .map(|it| format!("verified on {it}"));
    joined(&[&audience, &verifier.unwrap_or_default()])
}
