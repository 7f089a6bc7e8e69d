//! Routes that pause, resume and cancel jobs. They respond once the change is stored.

use std::time::Duration;

use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use http_api::{ControlState, Controlled, JobState, Stopped};
use scheduler::Command;
use shared::ids::{ClientSessionId, JobId};
use store::StoreError;

use super::lookup;
use crate::api::extract::Submitter;
use crate::app::App;
use crate::http::problem::ApiError;

/// Timeout for the change to be stored.
const TIMEOUT: Duration = Duration::from_secs(10);

/// `POST /api/jobs/<id>/pause`
pub(crate) async fn pause(
    State(app): State<App>,
    client: Submitter,
    job: Result<Path<String>, PathRejection>,
) -> Result<Json<Controlled>, ApiError> {
    switch(&app, &client, job, Command::Pause, ControlState::Paused).await
}

/// `POST /api/jobs/<id>/resume`
pub(crate) async fn resume(
    State(app): State<App>,
    client: Submitter,
    job: Result<Path<String>, PathRejection>,
) -> Result<Json<Controlled>, ApiError> {
    switch(&app, &client, job, Command::Resume, ControlState::Running).await
}

/// `POST /api/jobs/<id>/cancel`
pub(crate) async fn cancel(
    State(app): State<App>,
    client: Submitter,
    job: Result<Path<String>, PathRejection>,
) -> Result<Json<Controlled>, ApiError> {
    let state = known(&app, &client, job).await?;
    send_command(&app, &state, Command::Cancel, ControlState::Cancelled).await
}

/// `POST /api/jobs/stop-all`
pub(crate) async fn stop_all(
    State(app): State<App>,
    client: Submitter,
) -> Result<Json<Stopped>, ApiError> {
    let owner = (!client.is_admin()).then(|| client.owner());
    cancel_all(&app, owner, None).await
}

/// Cancels the unfinished jobs of all keys, of one, or of one of its sessions.
pub(crate) async fn cancel_all(
    app: &App,
    owner: Option<String>,
    session: Option<ClientSessionId>,
) -> Result<Json<Stopped>, ApiError> {
    let jobs = app.dispatch.cancel_all(owner, session).await?;
    let mut stopped = 0;
    for job in jobs {
        stopped += match settled(app, job, u64::MAX).await {
            // A client deletes its job of calls as soon as that is cancelled.
            Err(ApiError::UnknownJob) => 1,
            ended => {
                u64::from(ended?.is_some_and(|it| it.control_state == ControlState::Cancelled))
            }
        };
    }
    Ok(Json(Stopped { ok: true, stopped }))
}

async fn switch(
    app: &App,
    client: &Submitter,
    job: Result<Path<String>, PathRejection>,
    command: Command,
    goal: ControlState,
) -> Result<Json<Controlled>, ApiError> {
    let state = known(app, client, job).await?;
    if !state.is_sharded() {
        return Err(ApiError::NOT_SHARDED);
    }
    send_command(app, &state, command, goal).await
}

async fn known(
    app: &App,
    client: &Submitter,
    job: Result<Path<String>, PathRejection>,
) -> Result<JobState, ApiError> {
    let state = match lookup::visible_job(app, client, job).await {
        Ok(job) => lookup::progress(app, job).await,
        Err(error) => Err(error),
    };
    match state {
        Err(ApiError::UnknownJob) => Err(ApiError::Control("job_not_found")),
        state => state,
    }
}

async fn send_command(
    app: &App,
    state: &JobState,
    command: Command,
    goal: ControlState,
) -> Result<Json<Controlled>, ApiError> {
    let job_id = state.job_id;
    if let Some(seq) = app.dispatch.control(job_id, command).await?
        && let reached = settled(app, job_id, seq).await?
        && reached.is_none_or(|ended| ended.control_state == goal)
    {
        return Ok(Json(Controlled {
            ok: true,
            job_id,
            control_state: goal,
        }));
    }
    Err(ApiError::Control("terminal"))
}

/// Waits until a job's delta `seq` is stored or the job has ended, and returns the outcome.
///
/// The job's visible state proves nothing about this request: it may match because an earlier request is not stored
/// yet.
pub(super) async fn settled(app: &App, job: JobId, seq: u64) -> Result<Option<JobState>, ApiError> {
    let reached = tokio::time::timeout(TIMEOUT, reached(app, job, seq)).await;
    if reached.unwrap_or(Err(StoreError::Slow.into()))? {
        return Ok(None);
    }
    lookup::progress(app, job).await.map(Some)
}

/// Waits until delta `seq` is stored. Returns false if the job ends first.
async fn reached(app: &App, job: JobId, seq: u64) -> Result<bool, ApiError> {
    let mut watch = app.dispatch.watch(job).await?;
    loop {
        let Some(live) = app.dispatch.job(job).await? else {
            return Ok(false);
        };
        if live.view.stored_seq >= seq {
            return Ok(true);
        }
        // A running job has no watch only when the server is shutting down.
        let open = watch.as_mut().ok_or(StoreError::Closed)?;
        if open.changed().await.is_err() {
            watch = None;
        }
    }
}
