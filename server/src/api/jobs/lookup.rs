//! Job lookup: in the scheduler, or in the database once the job has ended.

use axum::extract::Path;
use axum::extract::rejection::PathRejection;
use http_api::JobState;
use shared::ids::JobId;
use store::{Ownership, StoredJob, Viewer};

use super::state::{self, Detail};
use crate::api::extract::ApiClient;
use crate::app::App;
use crate::dispatch::LiveJob;
use crate::http::problem::ApiError;

/// Parses the job id in a path. Routes for API keys use [`visible_job`].
pub(in crate::api) fn job_id(job: Result<Path<String>, PathRejection>) -> Result<JobId, ApiError> {
    let Path(job) = job.map_err(|_| ApiError::UnknownJob)?;
    job.parse().map_err(|_| ApiError::UnknownJob)
}

/// Parses the job id in a path, and treats a job that the client may not see as unknown. A key that may submit
/// may also change every job that it sees.
pub(in crate::api) async fn visible_job(
    app: &App,
    client: &ApiClient,
    job: Result<Path<String>, PathRejection>,
) -> Result<JobId, ApiError> {
    let job = job_id(job)?;
    let is_visible = is_visible(app, &client.viewer(), job).await?;
    is_visible.then_some(job).ok_or(ApiError::UnknownJob)
}

/// Whether `viewer` may see the job. A running job needs no database, which may be unreachable.
pub(in crate::api) async fn is_visible(
    app: &App,
    viewer: &Viewer,
    job: JobId,
) -> Result<bool, ApiError> {
    if *viewer == Viewer::Admin {
        return Ok(true);
    }
    let ownership = match app.dispatch.job(job).await? {
        Some(live) => Some(Ownership {
            is_private: live.spec.access().is_private,
            owner: live.owner,
        }),
        None => app.store.ownership(job).await?,
    };
    Ok(viewer.sees(ownership.as_ref()))
}

/// A job, from the scheduler or the database.
pub(in crate::api) enum Found {
    /// An unfinished job in the scheduler.
    Live(Box<LiveJob>),
    /// A job that only the database has.
    Stored(Box<StoredJob>),
}

/// Asks the scheduler first: a job that it no longer has is finished in the database.
pub(in crate::api) async fn find(app: &App, job: JobId) -> Result<Found, ApiError> {
    if let Some(live) = app.dispatch.job(job).await? {
        return Ok(Found::Live(Box::new(live)));
    }
    let stored = app.store.job(job).await?.ok_or(ApiError::UnknownJob)?;
    if stored.outcome.is_some() && !stored.spec.is_calls() {
        // This fails if nobody has subscribed.
        let _ = app.seen_jobs.send(job);
    }
    Ok(Found::Stored(Box::new(stored)))
}

/// Returns a job's state, without its result.
pub(super) async fn progress(app: &App, job: JobId) -> Result<JobState, ApiError> {
    Ok(match find(app, job).await? {
        Found::Live(live) => state::of_live(job, &live),
        Found::Stored(stored) => state::of_stored(&stored, &app.client_keys, Detail::WithoutResult),
    })
}
