//! Route for function calls: one request submits a job with inline items, and its response streams the results.
//!
//! The server keeps no state for a session. A client that reconnects names the jobs to follow, and where it stopped.

mod results;

use std::collections::BTreeMap;
use std::time::Duration;

use axum::extract::{Request, State};
use axum::http::header;
use axum::response::{IntoResponse, Response};
use futures_util::{StreamExt, TryStreamExt, stream};
use scheduler::Command;
use serde_json::value::RawValue;
use serde_json::{Value, json};
use shared::api::{CALLS_CONTENT_TYPE, CallsRequest, JobCreated};
use shared::ids::{Digest32, JobId};
use shared::job::{InlineItems, ProgramRequest};

use super::{archive, control, run};
use crate::api::body;
use crate::api::extract::Submitter;
use crate::api::idempotency::{Attempt, Origin};
use crate::app::App;
use crate::http::problem::ApiError;

const MAX_BODY_BYTES: usize = 8 << 20;
const MAX_ITEMS: usize = 100_000;

/// Jobs that one request may follow.
const MAX_FOLLOWED: usize = 256;

/// Jobs that one request may release.
const MAX_RELEASED: usize = 4096;

/// Deletions wait for the next multiple of this, so that they share a commit and rarely delay a call.
const RELEASE_TICK_MS: u64 = 500;

/// `POST /api/calls`
pub(crate) async fn calls(
    State(app): State<App>,
    client: Submitter,
    request: Request,
) -> Result<Response, ApiError> {
    let attempt = Attempt::begin(&app, &client, &request).await?;
    let body = body::read(request, MAX_BODY_BYTES).await?;
    let request: CallsRequest = serde_json::from_slice(&body).map_err(malformed)?;
    if request.follow.len() > MAX_FOLLOWED || request.release.len() > MAX_RELEASED {
        return Err(ApiError::BadRequest(format!(
            "One request may follow {MAX_FOLLOWED} jobs and release {MAX_RELEASED}; send the others in another."
        )));
    }
    let follow = request
        .follow
        .iter()
        .map(|(job, after)| Ok((job_id(job)?, *after)));
    let mut follow = follow.collect::<Result<BTreeMap<_, _>, ApiError>>()?;
    let released = request
        .release
        .iter()
        .map(|job| job_id(job))
        .collect::<Result<Vec<_>, _>>()?;
    let permit = client.stream(&app)?;

    // A client that only releases is shutting down, and can wait. Otherwise the quota may depend on it, so it is not
    // skipped if the submission fails.
    if request.job.is_none() && follow.is_empty() {
        release(&app, &client.owner(), released).await;
    } else if !released.is_empty() {
        let (app, owner) = (app.clone(), client.owner());
        tokio::spawn(async move {
            let wait_ms = RELEASE_TICK_MS - app.clock.mono().0 % RELEASE_TICK_MS;
            tokio::time::sleep(Duration::from_millis(wait_ms)).await;
            release(&app, &owner, released).await;
        });
    }

    let mut accepted = None;
    if let Some(job) = request.job {
        let JobCreated { job_id, note, .. } = submit(&app, client, attempt, &job).await?;
        let mut line = json!({"jobId": job_id.to_string(), "accepted": true});
        if let Some(note) = note {
            line["note"] = note.into();
        }
        accepted = Some(Ok(format!("{line}\n").into()));
        follow.entry(job_id).or_insert(0);
    }
    let lines = stream::iter(accepted).chain(results::follow(&app, follow));
    // The connection is aborted, and the client follows its jobs again.
    let lines = lines.map_err(|error| format!("{error:?}"));
    let headers = [
        (header::CONTENT_TYPE.as_str(), CALLS_CONTENT_TYPE),
        ("x-accel-buffering", "no"),
    ];
    Ok((headers, permit.body(lines)).into_response())
}

async fn submit(
    app: &App,
    client: Submitter,
    attempt: Attempt,
    job: &RawValue,
) -> Result<JobCreated, ApiError> {
    let hash = Digest32::of(job.get().as_bytes());
    if let Some(earlier) = attempt.stored_response(hash)? {
        return serde_json::from_str(&earlier.body).map_err(|_| ApiError::Internal);
    }
    // Items stay text: parsing them would round large integers.
    let mut fields: BTreeMap<String, &RawValue> =
        serde_json::from_str(job.get()).map_err(malformed)?;
    let items = read_items(fields.remove("items"), app.storage.max_item_bytes())?;
    let fields = fields
        .into_iter()
        .map(|(name, value)| Ok((name, serde_json::from_str(value.get())?)));
    let fields = Value::Object(fields.collect::<Result<_, _>>().map_err(malformed)?);
    if !fields["reducer"].is_null() {
        return Err(ApiError::BadRequest(
            "Calls return every result; to use a reducer, submit to POST /api/jobs/run.".into(),
        ));
    }
    let request = ProgramRequest::read_with_items(&fields, Some(items), &app.jobs.limits())?;
    let (_, created) =
        run::submit(app, Origin::new(client, hash, attempt), &fields, request).await?;
    Ok(created.0)
}

fn read_items(items: Option<&RawValue>, max_bytes: usize) -> Result<InlineItems, ApiError> {
    let items = items.and_then(|items| serde_json::from_str::<Vec<&RawValue>>(items.get()).ok());
    let items = items.filter(|items| (1..=MAX_ITEMS).contains(&items.len()));
    let items = items.ok_or_else(|| {
        ApiError::BadRequest(format!(
            "job.items must be a list of 1 to {MAX_ITEMS} values."
        ))
    })?;
    if let Some(index) = items.iter().position(|item| item.get().len() > max_bytes) {
        return Err(ApiError::BadRequest(format!(
            "Item {index} is larger than {max_bytes} bytes; upload its data with PUT /api/files, and refer to it by hash."
        )));
    }
    // In JSON, line breaks can only be whitespace between tokens.
    let lines: Vec<_> = items
        .iter()
        .map(|item| item.get().replace(['\n', '\r'], " "))
        .collect();
    Ok(InlineItems(lines.join("\n").into()))
}

/// Cancels and deletes the owner's call jobs among these. One that cannot be deleted now expires like any other job.
async fn release(app: &App, owner: &str, jobs: Vec<JobId>) {
    let release_one = async |job| {
        let Some(stored) = app.store.job(job).await? else {
            return Ok(());
        };
        if stored.owner != owner || !stored.spec.is_calls() {
            return Ok(());
        }
        if stored.outcome.is_none() {
            app.dispatch.control(job, Command::Cancel).await?;
            control::settled(app, job, u64::MAX).await?;
        }
        archive::delete(app.clone(), job).await
    };
    for jobs in jobs.chunks(32) {
        let outcomes =
            futures_util::future::join_all(jobs.iter().map(|job| release_one(*job))).await;
        for error in outcomes.into_iter().filter_map(Result::err) {
            tracing::debug!(?error, "cannot release a job");
        }
    }
}

fn job_id(text: &str) -> Result<JobId, ApiError> {
    text.parse()
        .map_err(|_| ApiError::BadRequest("follow and release must name job ids.".into()))
}

fn malformed(error: serde_json::Error) -> ApiError {
    ApiError::MalformedJson(error.to_string())
}
