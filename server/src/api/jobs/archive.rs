//! Routes that delete and retry jobs.

use std::time::Duration;

use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use http_api::{ControlState, JobCreated};
use shared::ids::JobId;
use store::{JobRemoval, Reopening};

use super::submit::hand_over;
use super::{lookup, missing_inputs};
use crate::api::extract::Submitter;
use crate::api::run_to_completion;
use crate::app::App;
use crate::dispatch::{ReadyJob, job_status};
use crate::http::problem::ApiError;

/// The time that other nodes get to notice a cancellation, which they normally do within a second. One that missed it
/// would go on with shards that a retry has freed.
const NODES_NOTICE: Duration = Duration::from_secs(3);

/// `DELETE /api/jobs/<id>`
pub(crate) async fn remove(
    State(app): State<App>,
    client: Submitter,
    job: Result<Path<String>, PathRejection>,
) -> Result<StatusCode, ApiError> {
    let job = lookup::visible_job(&app, &client, job).await?;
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
    let stored = app.store.job(job).await?.ok_or(ApiError::UnknownJob)?;
    if app.store.receipt(job).await?.is_some() {
        return Err(ApiError::Gone(
            "This job's results are for the program or command that submitted it; run that program again instead."
                .into(),
        ));
    }
    if job_status::doubt(&stored).is_some() {
        return Err(ApiError::Conflict(
            "The job's results are in doubt, and a retry would lack the same; follow its `doubt`, and submit it again.",
        ));
    }
    if stored.can_continue() && app.store.may_be_shared() {
        tokio::time::sleep(NODES_NOTICE).await;
    }
    let claim = app.client_keys.claim_to_submit(stored.owner.clone());
    let permit = app.dispatch.for_key(claim).reserve(&stored.spec).await?;
    run_to_completion(async move {
        let reopened = match app.store.reopen_job(job).await? {
            Reopening::Reopened(reopened) => *reopened,
            Reopening::Unfinished => {
                return Err(ApiError::Conflict("The job has not ended."));
            }
            Reopening::NothingFailed
                if matches!(stored.outcome, Some(store::Outcome::Failed(_))) =>
            {
                return Err(ApiError::Conflict(
                    "A job that failed as a whole cannot be retried; submit it again.",
                ));
            }
            Reopening::NothingFailed
                if matches!(stored.outcome, Some(store::Outcome::Cancelled)) =>
            {
                return Err(ApiError::Conflict(
                    "A cancelled job can be retried only if it keeps each result, as a map does; submit this one again.",
                ));
            }
            Reopening::NothingFailed => {
                return Err(ApiError::Conflict(
                    "Nothing to retry: no item or shard of this job failed.",
                ));
            }
            Reopening::DataGone => {
                missing_inputs::check_job(&app, &stored).await?;
                return Err(ApiError::Conflict(
                    "The job's files were just uploaded again; retry once more.",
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
            note: super::checking::of_unchanged(&app, &stored.spec).map(str::to_owned),
        }))
    })
    .await
}
