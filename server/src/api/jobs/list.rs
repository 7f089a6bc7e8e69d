//! The route that lists jobs. Filters are applied to a few short fields of each job (its `JobHeader`), so only the jobs
//! that match are loaded in full.

use std::collections::HashMap;

use axum::Json;
use axum::extract::{Query, State};
use http_api::{ControlState, IsoTime, JobList, JobState, JobStatus, TaskView};
use shared::ids::JobId;
use store::{JobHeader, ListScope, Outcome, StoredJob};

use super::results::flag;
use super::state::{self, Detail};
use crate::api::extract::ApiClient;
use crate::api::paging::{batch_sizes, page_size};
use crate::app::App;
use crate::dispatch::job_status;
use crate::http::problem::ApiError;

/// The maximum number of jobs whose short summaries (`JobHeader`) one database query reads.
const MAX_BATCH: usize = 1_000;
/// The maximum number of jobs that one list request examines while it looks for matches of its filters.
const MAX_SCANNED: usize = 10_000;

#[derive(Debug)]
struct ListQuery {
    status: Option<Wanted>,
    /// Filters by client session: either a session's id, or `none` for the jobs that belong to no session that the
    /// caller can see in the list of scripts.
    session: Option<String>,
    /// The search text, in lower case.
    text: Option<String>,
    /// The requesting key, if only its jobs are wanted.
    owner: Option<String>,
    limit: usize,
    after: Option<JobId>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Wanted {
    Status(JobStatus),
    Control(ControlState),
    Unfinished,
    /// Failed without being cancelled, or with failed shards.
    Errors,
}

impl ListQuery {
    fn read(query: &HashMap<String, String>, client: &ApiClient) -> Result<Self, ApiError> {
        let bad_request = |text: &str| ApiError::BadRequest(text.into());
        let status = match query.get("status").map(String::as_str) {
            None | Some("") => None,
            Some("queued") => Some(Wanted::Status(JobStatus::Queued)),
            Some("running") => Some(Wanted::Status(JobStatus::Running)),
            Some("done") => Some(Wanted::Status(JobStatus::Done)),
            Some("failed") => Some(Wanted::Status(JobStatus::Failed)),
            Some("paused") => Some(Wanted::Control(ControlState::Paused)),
            Some("cancelled") => Some(Wanted::Control(ControlState::Cancelled)),
            Some("errors") => Some(Wanted::Errors),
            Some("unfinished") => Some(Wanted::Unfinished),
            Some(_) => {
                return Err(bad_request(
                    "status must be one of: queued, running, done, failed, paused, cancelled, unfinished, errors.",
                ));
            }
        };
        let after = query.get("after").map(|job| job.parse());
        Ok(Self {
            status,
            session: query.get("session").cloned(),
            text: query.get("q").map(|text| text.trim().to_lowercase()),
            owner: flag(query, "mine")?.then(|| client.owner()),
            limit: page_size(query)?,
            after: after.transpose().map_err(|_| {
                bad_request("after must be the 'next' value of a previous response.")
            })?,
        })
    }

    fn scope(&self) -> ListScope {
        match self.status {
            Some(Wanted::Status(status)) if !status.is_final() => ListScope::Unfinished,
            Some(Wanted::Unfinished | Wanted::Control(ControlState::Paused)) => {
                ListScope::Unfinished
            }
            _ => ListScope::All,
        }
    }

    fn wants_header(&self, header: &JobHeader) -> bool {
        let has_session = match self.session.as_deref() {
            None => true,
            Some("none") => !header.is_in_listed_script,
            Some(wanted) => header.session.is_some_and(|id| id.to_string() == wanted),
        };
        has_session
            && self.owner.as_ref().is_none_or(|it| *it == header.owner)
            && self.text.as_ref().is_none_or(|text| {
                header.name.to_lowercase().contains(text)
                    || header.job.to_string().starts_with(text)
                    || store::key_name(&header.owner)
                        .is_some_and(|key| key.to_lowercase().contains(text))
            })
    }

    fn wants_status(
        &self,
        (status, control): (JobStatus, ControlState),
        failed_shards: u64,
    ) -> bool {
        self.status.is_none_or(|wanted| match wanted {
            Wanted::Status(wanted) => status == wanted,
            Wanted::Control(wanted) => control == wanted,
            Wanted::Unfinished => !status.is_final(),
            Wanted::Errors => {
                failed_shards > 0
                    || (status == JobStatus::Failed && control != ControlState::Cancelled)
            }
        })
    }
}

/// `GET /api/jobs`
pub(crate) async fn list(
    State(app): State<App>,
    client: ApiClient,
    Query(query): Query<HashMap<String, String>>,
) -> Result<Json<JobList>, ApiError> {
    let query = ListQuery::read(&query, &client)?;
    let (mut jobs, mut after) = (Vec::new(), query.after);
    'batches: for size in batch_sizes(query.limit, MAX_BATCH, MAX_SCANNED) {
        let headers = app
            .store
            .job_headers(client.viewer(), query.scope(), after, size)
            .await?;
        for header in &headers {
            if jobs.len() == query.limit {
                break 'batches;
            }
            after = Some(header.job);
            jobs.extend(entry(&app, &query, header).await?);
        }
        if headers.len() < size {
            after = None;
            break;
        }
    }
    let next = after.map(|job| job.to_string());
    Ok(Json(JobList { jobs, next }))
}

/// Loads a job's entry for the job list. Returns `None` if the job does not match the request's filters.
async fn entry(
    app: &App,
    query: &ListQuery,
    header: &JobHeader,
) -> Result<Option<JobState>, ApiError> {
    if !query.wants_header(header) || !may_have_status(app, query, header).await? {
        return Ok(None);
    }
    // The job may have changed or been deleted since its header was read.
    let Some(stored) = app.store.job(header.job).await? else {
        return Ok(None);
    };
    let state = shown(app, &stored).await?;
    let is_wanted = query.wants_status((state.status, state.control_state), state.failures);
    Ok(is_wanted.then_some(state))
}

/// Cheaply checks a job against the request's status filter, without loading it from the database. Returns false only
/// if the job certainly does not match.
async fn may_have_status(
    app: &App,
    query: &ListQuery,
    header: &JobHeader,
) -> Result<bool, ApiError> {
    if let Some(ending) = header.ending {
        return Ok(query.wants_status(job_status::of_ended(ending), header.failed_shards));
    }
    Ok(app.dispatch.job(header.job).await?.is_none_or(|live| {
        let progress = &live.view.progress;
        let status = job_status::of_running(live.spec.plan(), progress, live.has_workers);
        query.wants_status(status, progress.failed)
    }))
}

/// Builds a job's list entry: its state without the result, plus timestamps and worker count.
async fn shown(app: &App, stored: &StoredJob) -> Result<JobState, ApiError> {
    let live = match stored.outcome {
        None => app.dispatch.job(stored.job).await?,
        Some(_) => None,
    };
    let workers = match (&live, &stored.outcome) {
        (Some(live), _) => live.workers,
        (None, Some(Outcome::Single(_))) => Some(1),
        (None, _) => stored.workers,
    };
    let mut state = match live {
        Some(live) => state::of_live(stored.job, &live),
        None => state::of_stored(stored, &app.client_keys, Detail::WithoutResult),
    };
    state.workers = workers;
    state.failures = match &state.task {
        TaskView::RunJs(task) => task
            .shards
            .map_or(stored.progress.failed_shards, |it| it.failed),
        TaskView::Add { .. } => 0,
    };
    state.failures += stored.record.misses.failed_commands;
    state.found = stored.has_hit().filter(|_| state.status == JobStatus::Done);
    state.partial = None;
    state.created_at = Some(IsoTime(stored.created_at));
    state.updated_at = Some(IsoTime(stored.updated_at));
    Ok(state)
}
