//! Routes that list, delete and retry jobs.

use std::collections::HashMap;
use std::collections::hash_map::Entry;

use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, Query, State};
use axum::http::StatusCode;
use shared::api::{ControlState, IsoTime, JobCreated, JobList, JobState, JobStatus, TaskView};
use shared::ids::JobId;
use store::{JobRemoval, Outcome, Reopening, StoredJob};

use super::lookup;
use super::state::{self, Detail};
use super::submit::hand_over;
use crate::api::extract::{ApiClient, Submitter};
use crate::api::run_to_completion;
use crate::app::App;
use crate::dispatch::ReadyJob;
use crate::http::problem::ApiError;

/// Default and maximum page size.
const LIMITS: (usize, usize) = (50, 500);
/// Maximum jobs scanned per request; a search for a rare job then gets a cursor to continue with.
const MAX_LOOKED_AT: usize = 10_000;
/// Jobs loaded at a time, each with a program of up to 4 MiB.
const READ_AT_ONCE: usize = 20;

#[derive(Debug)]
struct ListQuery {
    status: Option<Wanted>,
    /// The search text, in lower case.
    text: Option<String>,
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
    fn read(query: &HashMap<String, String>) -> Result<Self, ApiError> {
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
            text: query.get("q").map(|text| text.trim().to_lowercase()),
            limit: page_size(query)?,
            after: after.transpose().map_err(|_| {
                bad_request("after must be the 'next' value of a previous response.")
            })?,
        })
    }

    fn wants(&self, state: &JobState, name: &str) -> bool {
        let is_status = self.status.is_none_or(|wanted| match wanted {
            Wanted::Status(status) => state.status == status,
            Wanted::Control(control) => state.control_state == control,
            Wanted::Unfinished => !state.status.is_final(),
            Wanted::Errors => has_errors(state),
        });
        is_status
            && self.text.as_ref().is_none_or(|text| {
                name.to_lowercase().contains(text) || state.job_id.to_string().starts_with(text)
            })
    }
}

pub(crate) fn page_size(query: &HashMap<String, String>) -> Result<usize, ApiError> {
    match query.get("limit").map(|text| text.parse::<usize>()) {
        None => Ok(LIMITS.0),
        Some(Ok(limit @ 1..)) => Ok(limit.min(LIMITS.1)),
        Some(_) => Err(ApiError::BadRequest(
            "limit must be a positive integer.".into(),
        )),
    }
}

fn has_errors(state: &JobState) -> bool {
    let has_failed =
        state.status == JobStatus::Failed && state.control_state != ControlState::Cancelled;
    has_failed
        || matches!(&state.task, TaskView::RunJs(task) if task.shards.is_some_and(|it| it.failed > 0))
}

/// `GET /api/jobs`
pub(crate) async fn list(
    State(app): State<App>,
    client: ApiClient,
    Query(query): Query<HashMap<String, String>>,
) -> Result<Json<JobList>, ApiError> {
    let params = ListQuery::read(&query)?;
    let (mut jobs, mut after, mut looked_at) = (Vec::new(), params.after, 0);
    let mut is_unlisted = HashMap::new();
    loop {
        let most = params.limit.min(READ_AT_ONCE);
        let page = app.store.jobs(client.viewer(), after, most).await?;
        let is_last = page.len() < most;
        looked_at += page.len();
        for stored in page {
            if jobs.len() == params.limit {
                return Ok(Json(JobList {
                    jobs,
                    next: after.map(|job| job.to_string()),
                }));
            }
            after = Some(stored.job);
            let session = stored.spec.calls_session(&stored.owner);
            let is_wanted = match (query.get("session").map(String::as_str), session) {
                (None, _) | (Some("none"), None) => true,
                (Some("none"), Some(id)) => match is_unlisted.entry(id) {
                    Entry::Occupied(known) => *known.get(),
                    Entry::Vacant(new) => {
                        *new.insert(app.store.session(client.viewer(), id).await?.is_none())
                    }
                },
                (Some(wanted), id) => id.is_some_and(|it| it.to_string() == wanted),
            };
            if !is_wanted {
                continue;
            }
            let state = shown(&app, &stored).await?;
            let name = stored.spec.program().map_or("", |program| &program.name);
            if params.wants(&state, name) {
                jobs.push(state);
            }
        }
        if is_last || looked_at >= MAX_LOOKED_AT {
            let next = after.filter(|_| !is_last).map(|job| job.to_string());
            return Ok(Json(JobList { jobs, next }));
        }
    }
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
        None => state::of_stored(stored, Detail::WithoutResult),
    };
    state.workers = workers;
    state.partial = None;
    state.created_at = Some(IsoTime(stored.created_at));
    state.updated_at = Some(IsoTime(stored.updated_at));
    Ok(state)
}

/// `DELETE /api/jobs/<id>`
pub(crate) async fn remove(
    State(app): State<App>,
    client: Submitter,
    job: Result<Path<String>, PathRejection>,
) -> Result<StatusCode, ApiError> {
    let job = lookup::visible_job(&app, &client, job).await?;
    lookup::check_owner(&app, &client, job).await?;
    delete(app, job).await?;
    Ok(StatusCode::NO_CONTENT)
}

pub(super) async fn delete(app: App, job: JobId) -> Result<(), ApiError> {
    run_to_completion(async move {
        match app.storage.remove_job(job).await? {
            JobRemoval::Removed(stored, _) => {
                app.dispatch.drop_events(job).await;
                Ok(app.dispatch.forget(&stored).await?)
            }
            JobRemoval::Unfinished => Err(ApiError::Conflict(
                "The job has not ended; cancel it first.",
            )),
            JobRemoval::Unknown => Err(ApiError::UnknownJob),
        }
    })
    .await
}

/// `POST /api/jobs/<id>/retry`
pub(crate) async fn retry(
    State(app): State<App>,
    client: Submitter,
    job: Result<Path<String>, PathRejection>,
) -> Result<Json<JobCreated>, ApiError> {
    let job = lookup::visible_job(&app, &client, job).await?;
    lookup::check_owner(&app, &client, job).await?;
    let stored = app.store.job(job).await?.ok_or(ApiError::UnknownJob)?;
    if app.store.receipt(job).await?.is_some() {
        return Err(ApiError::Gone(
            "This job holds function calls from a client program; run that program again instead.",
        ));
    }
    let claim = app.client_keys.claim_to_submit(stored.owner.clone());
    let permit = app.dispatch.for_key(claim).reserve(&stored.spec).await?;
    run_to_completion(async move {
        let reopened = match app.store.reopen_job(job).await? {
            Reopening::Reopened(reopened) => *reopened,
            Reopening::Unfinished => {
                return Err(ApiError::Conflict("The job has not ended."));
            }
            Reopening::NothingFailed => {
                return Err(ApiError::Conflict(
                    "Nothing to retry: no item or shard of this job failed.",
                ));
            }
            Reopening::DataGone => {
                return Err(ApiError::Gone(
                    "The job's data was deleted; upload it again and submit a new job.",
                ));
            }
            Reopening::Unknown => return Err(ApiError::UnknownJob),
        };
        app.dispatch.forget(&stored).await?;
        let plan = stored.spec.plan();
        let status = hand_over(&app, permit, ReadyJob::reopened(reopened), plan).await;
        Ok(Json(JobCreated {
            job_id: job,
            status,
            control_state: ControlState::Running,
            execution_model: plan.into(),
            note: None,
        }))
    })
    .await
}
