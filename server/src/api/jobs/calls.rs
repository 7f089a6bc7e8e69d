//! Route for function calls: one request submits a job with inline items, and its response streams the results.
//!
//! The server keeps no cursor for a client. One that reconnects names the jobs to follow, and where it stopped.

mod cleanup;
mod results;

use std::collections::{BTreeMap, HashMap};

use axum::extract::{Query, Request, State};
use axum::http::header;
use axum::response::{IntoResponse, Response};
use futures_util::{StreamExt, TryStreamExt, stream};
use http_api::validation::ProgramRequest;
use http_api::{CALLS_CONTENT_TYPE, CallsRequest, JobCreated};
use serde_json::value::RawValue;
use serde_json::{Value, json};
use shared::ids::{Digest32, JobId};
use shared::job::InlineItems;

use super::results::flag;
use super::run;
use crate::api::extract::Submitter;
use crate::api::idempotency::{Attempt, Origin};
use crate::api::{body, run_to_completion};
use crate::app::App;
use crate::http::problem::ApiError;
use cleanup::Cleanup;

const MAX_BODY_BYTES: usize = 8 << 20;
const MAX_ITEMS: usize = 100_000;

/// Maximum jobs that one request may follow.
const MAX_FOLLOWED: usize = 256;

/// Maximum jobs that one request may release, and likewise acknowledge.
const MAX_RELEASED: usize = 4096;

/// `POST /api/calls`
pub(crate) async fn calls(
    State(app): State<App>,
    client: Submitter,
    Query(query): Query<HashMap<String, String>>,
    request: Request,
) -> Result<Response, ApiError> {
    let attempt = Attempt::begin(&app, &client, &request).await?;
    let body = body::read(request, MAX_BODY_BYTES).await?;
    let request: CallsRequest = serde_json::from_slice(&body).map_err(malformed)?;
    let acknowledges = flag(&query, "acknowledge")?;
    if request.follow.len() > MAX_FOLLOWED
        || request.release.len().max(request.received.len()) > MAX_RELEASED
    {
        return Err(ApiError::BadRequest(format!(
            "One request may follow {MAX_FOLLOWED} jobs, and release or acknowledge {MAX_RELEASED}; send the others in another."
        )));
    }
    let mut follow = cursors(&request.follow)?;
    let released = request.release.iter().map(|job| job_id(job));
    let cleanup = Cleanup {
        app: app.clone(),
        owner: client.owner(),
        released: released.collect::<Result<_, _>>()?,
        received: cursors(&request.received)?,
    };
    let permit = client.stream(&app)?;
    let viewer = client.viewer();

    // A client that only cleans up can wait. Otherwise the quota may depend on it, so it is not skipped if the
    // submission fails.
    if request.job.is_none() && follow.is_empty() {
        run_to_completion(cleanup.run()).await?;
    } else {
        cleanup.defer();
    }

    let mut accepted = None;
    if let Some(job) = request.job {
        let JobCreated { job_id, note, .. } =
            submit(&app, client, attempt, &job, acknowledges).await?;
        let mut line = json!({"jobId": job_id.to_string(), "accepted": true});
        if let Some(note) = note {
            line["note"] = note.into();
        }
        if acknowledges {
            line["acknowledge"] = true.into();
            line["reports"] = true.into();
        }
        accepted = Some(Ok(format!("{line}\n").into()));
        follow.entry(job_id).or_insert(0);
    }
    let lines = stream::iter(accepted).chain(results::follow(&app, &viewer, follow));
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
    acknowledges: bool,
) -> Result<JobCreated, ApiError> {
    let hash = Digest32::of(job.get().as_bytes());
    if let Some(earlier) = attempt.stored_response(hash)? {
        return serde_json::from_str(&earlier.body).map_err(|_| ApiError::Internal);
    }
    // Items stay text: parsing them would round large integers.
    let mut fields: BTreeMap<String, &RawValue> =
        serde_json::from_str(job.get()).map_err(malformed)?;
    let items = read_items(fields.remove("items"), app.storage.max_item_bytes())?;
    if let Some(args) = fields.get("args") {
        super::long_integers::check_args(args)?;
    }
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
    let mut origin = Origin::new(client, hash, attempt);
    origin.acknowledges = acknowledges;
    let (_, created) = run::submit(app, origin, &fields, request).await?;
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

fn cursors(jobs: &BTreeMap<String, u64>) -> Result<BTreeMap<JobId, u64>, ApiError> {
    let parsed = jobs.iter().map(|(job, seq)| Ok((job_id(job)?, *seq)));
    parsed.collect()
}

fn job_id(text: &str) -> Result<JobId, ApiError> {
    text.parse()
        .map_err(|_| ApiError::BadRequest("follow, release and received must name job ids.".into()))
}

fn malformed(error: serde_json::Error) -> ApiError {
    ApiError::MalformedJson(error.to_string())
}
