//! A script as clients see it: the sum of the last reports of its session's clients.

use std::collections::HashSet;

use http_api::{
    CallCounts, CallException, IsoTime, JobCondition, JobOutcome, MAX_EXCEPTION_JOBS,
    MAX_SESSION_ENTRIES, ScriptReport, SessionReport, SessionStatus, SessionView,
};
use store::{SCRIPT_IDLE_MS, StoredReport, StoredSession, key_name};

use crate::app::App;
use crate::http::problem::ApiError;

/// Clients report every 10 s while they have open calls. In milliseconds.
const LOST_MS: u64 = 60_000;

/// Builds a client session's entry for the list of scripts. The summaries of its clients' progress reports suffice for
/// this.
pub(crate) fn row(session: &StoredSession) -> ScriptReport {
    sum(session).row
}

/// Builds the detailed view of a client session from its clients' complete progress reports. These may total 16 MiB, so
/// they are parsed on a blocking thread.
pub(super) async fn view(session: StoredSession) -> Result<SessionView, ApiError> {
    let view = tokio::task::spawn_blocking(move || sum(&session));
    view.await.map_err(|_| ApiError::Internal)
}

/// Gives each running script the condition of its unfinished jobs, which only the scheduler knows.
pub(super) async fn add_conditions(app: &App, rows: &mut [ScriptReport]) -> Result<(), ApiError> {
    let running = rows.iter().filter(|it| it.status == SessionStatus::Running);
    let scripts: HashSet<_> = running.map(|it| it.id.script()).collect();
    if scripts.is_empty() {
        return Ok(());
    }
    let conditions = app.dispatch.script_conditions(scripts).await?;
    for row in rows {
        if let Some(condition) = conditions.get(&row.id.script()) {
            row.condition = *condition;
        }
    }
    Ok(())
}

fn sum(session: &StoredSession) -> SessionView {
    let mut view = SessionView {
        row: ScriptReport {
            id: session.id,
            name: String::new(),
            status: SessionStatus::Done,
            condition: JobCondition::default(),
            calls: CallCounts::default(),
            time_left_ms: None,
            key: key_name(&session.owner),
            created_at: IsoTime(session.created_at),
            updated_at: IsoTime(session.created_at),
        },
        functions: Vec::new(),
        exceptions: Vec::new(),
    };
    for stored in &session.reports {
        if let Ok(report) = serde_json::from_slice::<SessionReport>(&stored.data) {
            // Show the estimated remaining time even if the client has stopped sending progress reports, as long as the
            // session has an unfinished job. The workers continue to run that job.
            if session.has_unfinished_job || status(stored, &report) == SessionStatus::Running {
                let left_ms = report
                    .time_left_ms
                    .and_then(|ms| ms.checked_sub(stored.age_ms));
                view.row.time_left_ms = view.row.time_left_ms.max(left_ms);
            }
            add(&mut view, stored, report, session.has_unfinished_job);
        }
        view.functions.truncate(MAX_SESSION_ENTRIES);
        view.exceptions.truncate(MAX_SESSION_ENTRIES);
    }
    // A session with an unfinished job counts as running, whatever its clients have reported. Lists show the session
    // instead of its jobs, so that job would otherwise seem to have ended.
    if session.has_unfinished_job {
        view.row.status = SessionStatus::Running;
    }
    let calls = view.row.calls;
    view.row.condition.outcome = match view.row.status {
        SessionStatus::Done => Some(JobOutcome::of_counts(calls.done, calls.raised)),
        SessionStatus::Cancelled => Some(JobOutcome::Cancelled),
        SessionStatus::Running | SessionStatus::Idle | SessionStatus::Lost => None,
    };
    view
}

fn add(
    view: &mut SessionView,
    stored: &StoredReport,
    report: SessionReport,
    has_unfinished_job: bool,
) {
    let (row, status) = (&mut view.row, status(stored, &report));
    if row.status != SessionStatus::Running {
        row.status = status;
    }
    row.name = report.name.as_str().into();
    row.updated_at.0 = row.updated_at.0.max(stored.updated_at);
    for mut function in report.functions {
        if status != SessionStatus::Running {
            function.calls.running = 0;
        }
        // Once a client is no longer running, its unfinished function calls count as cancelled. The exception is a
        // client that has only lost contact while the session has an unfinished job, because workers may still finish
        // its calls.
        if status != SessionStatus::Running
            && !(status == SessionStatus::Lost && has_unfinished_job)
        {
            function.calls.cancelled += function.calls.open();
        }
        row.calls.add(function.calls);
        match view
            .functions
            .iter_mut()
            .find(|it| it.name == function.name)
        {
            Some(known) => known.calls.add(function.calls),
            None => view.functions.push(function),
        }
    }
    for mut new in report.exceptions {
        // Limit the job ids that are listed for each exception. Earlier releases stored clients' progress reports
        // without this limit.
        new.jobs.truncate(MAX_EXCEPTION_JOBS);
        let is_same = |it: &&mut CallException| {
            (&it.function, &it.kind, &it.file, it.line)
                == (&new.function, &new.kind, &new.file, new.line)
        };
        match view.exceptions.iter_mut().find(is_same) {
            Some(known) => {
                known.count = known.count.saturating_add(new.count);
                known.jobs.extend(new.jobs);
            }
            None => view.exceptions.push(new),
        }
    }
}

fn status(stored: &StoredReport, report: &SessionReport) -> SessionStatus {
    match report.functions.iter().any(|it| it.calls.open() > 0) {
        _ if stored.is_cancelled || report.interrupted => SessionStatus::Cancelled,
        true if stored.age_ms < LOST_MS => SessionStatus::Running,
        true => SessionStatus::Lost,
        false if stored.age_ms < SCRIPT_IDLE_MS && !report.closed => SessionStatus::Idle,
        false => SessionStatus::Done,
    }
}
