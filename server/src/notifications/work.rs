//! The jobs and scripts that notifications are about: which are unfinished, and what may be said of each.

use std::collections::BTreeMap;

use anyhow::Result;
use http_api::{JobOutcome, ScriptReport, SessionStatus};
use shared::caption::Caption;
use shared::ids::{ClientSessionId, JobId};
use shared::time::UnixMillis;
use store::{ListScope, ReportDetail, StoredJob, StoredSession, Viewer, key_name};

use crate::api::session_view;
use crate::app::App;
use crate::dispatch::job_status;

/// The most rows that one database query reads.
const BATCH: usize = 500;
/// Length of the start of an id that stands for it, as in the dashboard's search.
const SHORT_ID_CHARS: usize = 8;

/// A script, which stands for all its jobs, or a job outside any script.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Work {
    Job(JobId),
    Script(ClientSessionId),
}

/// All that a notification may reveal. It has no result, and no error message, which may quote data.
#[derive(Debug)]
pub(super) struct Summary {
    /// For example `Job "hunt" by ada`.
    pub title: String,
    /// For example `is done`; `None` while the work is unfinished.
    pub ending: Option<&'static str>,
    /// For example `12 of 40 shards completed, 1 failed`.
    pub counts: String,
    pub created_at: UnixMillis,
    pub updated_at: UnixMillis,
}

/// Lists the unfinished work, each with its oldest unfinished job. A script has none between its calls.
pub(super) async fn unfinished(app: &App) -> Result<BTreeMap<Work, Option<JobId>>> {
    let (store, scope) = (&app.store, ListScope::Unfinished);
    let mut all = BTreeMap::new();
    let mut after = None;
    loop {
        let batch = store.sessions(Viewer::Admin, scope, after, BATCH).await?;
        let rows = batch.iter().map(session_view::row);
        let running = rows.filter(|row| script_ending(row).is_none());
        all.extend(running.map(|row| (Work::Script(row.id), None)));
        after = batch.get(BATCH - 1).map(|it| (it.created_at, it.id));
        if after.is_none() {
            break;
        }
    }
    let mut after = None;
    loop {
        let batch = store
            .job_headers(Viewer::Admin, scope, after, BATCH)
            .await?;
        for header in &batch {
            let script = header.session.filter(|_| header.is_in_listed_script);
            let work = script.map_or(Work::Job(header.job), Work::Script);
            all.insert(work, Some(header.job));
        }
        after = batch.get(BATCH - 1).map(|it| it.job);
        if after.is_none() {
            return Ok(all);
        }
    }
}

/// Whether a job should be running, but no device can take it.
pub(super) async fn lacks_device(app: &App, job: JobId) -> Result<bool> {
    let live = app.dispatch.job(job).await?;
    Ok(live.is_some_and(|it| it.condition.lacks_device()))
}

/// Returns `None` if the work has been deleted.
pub(super) async fn summary(app: &App, work: Work) -> Result<Option<Summary>> {
    Ok(match work {
        Work::Job(job) => app.store.job(job).await?.map(|it| of_job(app, &it)),
        Work::Script(id) => {
            let session = app.store.session(Viewer::Admin, id, ReportDetail::Summary);
            let session = session.await?;
            session.map(|it| of_script(app, &it))
        }
    })
}

fn of_job(app: &App, job: &StoredJob) -> Summary {
    let name = job.spec.program().map(|it| it.name.as_str());
    let name = name.filter(|_| !job.spec.access().is_private);
    let progress = job.shown_progress();
    let total = job.spec.plan().total_shards();
    let outcome = job_status::outcome_of_stored(job);
    let (completed, failed) = (progress.completed, progress.failed_shards);
    Summary {
        title: title("Job", name, &job.job.to_string()) + &submitter(app, &job.owner),
        ending: outcome.map(ending),
        counts: format!("{completed} of {total} shards completed, {failed} failed"),
        created_at: job.created_at,
        updated_at: job.updated_at,
    }
}

fn of_script(app: &App, session: &StoredSession) -> Summary {
    let script = &session_view::row(session);
    let name = (!session.is_private).then_some(script.name.as_str());
    let calls = script.calls;
    Summary {
        title: title("Script", name, &script.id.to_string()) + &submitter(app, &session.owner),
        ending: script_ending(script),
        counts: format!(
            "{} of {} calls done, {} raised",
            calls.done, calls.submitted, calls.raised
        ),
        created_at: script.created_at.0,
        updated_at: script.updated_at.0,
    }
}

fn script_ending(script: &ScriptReport) -> Option<&'static str> {
    match script.status {
        SessionStatus::Lost => Some("has stopped reporting"),
        SessionStatus::Running
        | SessionStatus::Idle
        | SessionStatus::Done
        | SessionStatus::Cancelled => script.condition.outcome.map(ending),
    }
}

const fn ending(outcome: JobOutcome) -> &'static str {
    match outcome {
        JobOutcome::Result => "is done",
        JobOutcome::Hit => "has found a hit",
        JobOutcome::NoHit => "has found nothing",
        JobOutcome::PartlyFailed => "has partly failed",
        JobOutcome::Error => "has failed",
        JobOutcome::Doubted => "has results that are in doubt",
        JobOutcome::Cancelled => "was cancelled",
        JobOutcome::Unknown => "has ended",
    }
}

/// Names the key of `owner`, unless that is `CLIENT_API_KEY`.
fn submitter(app: &App, owner: &str) -> String {
    match key_name(owner) {
        Some(name) if app.client_keys.is_removed(owner) => format!(" by the removed key {name}"),
        Some(name) => format!(" by {name}"),
        None => String::new(),
    }
}

fn title(kind: &str, name: Option<&str>, id: &str) -> String {
    match name.filter(|name| !name.is_empty()) {
        Some(name) => format!(
            "{kind} \"{}\"",
            Caption::<120>::truncated(name.into()).as_str()
        ),
        None => format!("{kind} {id:.SHORT_ID_CHARS$}"),
    }
}
