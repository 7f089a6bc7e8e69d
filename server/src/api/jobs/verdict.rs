//! Routes by which a job's submitter reads what the job has lacked, and stores a verdict on that.

use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use http_api::{JobMisses, JobState, JobVerdict};
use shared::ellipsis::truncate;

use super::lookup;
use crate::api::body::JsonBody;
use crate::api::extract::{ApiClient, Submitter};
use crate::app::App;
use crate::dispatch::job_status;
use crate::http::problem::ApiError;

const MAX_DOUBT_CHARS: usize = 1000;

/// `GET /api/jobs/<id>/misses`
pub(crate) async fn misses(
    State(app): State<App>,
    client: ApiClient,
    job: Result<Path<String>, PathRejection>,
) -> Result<Json<JobMisses>, ApiError> {
    let job = lookup::visible_job(&app, &client, job).await?;
    let stored = app.store.job(job).await?.ok_or(ApiError::UnknownJob)?;
    Ok(Json(JobMisses {
        record_id: stored.record.id(),
        questions: job_status::questions(&stored),
        misses: stored.record.misses,
        examples: stored.record.examples,
    }))
}

/// `POST /api/jobs/<id>/verdict`
pub(crate) async fn judge(
    State(app): State<App>,
    client: Submitter,
    job: Result<Path<String>, PathRejection>,
    JsonBody(body): JsonBody,
) -> Result<Json<JobState>, ApiError> {
    let job = lookup::visible_job(&app, &client, job).await?;
    let mut verdict: JobVerdict = serde_json::from_value(body).map_err(|_| {
        ApiError::BadRequest(
            "The body needs a recordId, and may have a doubt; both are strings.".into(),
        )
    })?;
    if let Some(doubt) = &mut verdict.doubt {
        truncate(doubt, MAX_DOUBT_CHARS);
    }
    match app.store.judge(job, verdict).await? {
        true => Ok(Json(lookup::progress(&app, job).await?)),
        false => Err(ApiError::Conflict(
            "The job has not ended, or has lacked more since; read its misses again once it has ended.",
        )),
    }
}
