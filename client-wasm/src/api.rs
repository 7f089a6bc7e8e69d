//! Typed API calls, relative to the page's base URL.

mod bytes;
mod call;
mod data;

use http_api::{AuthCheck, InviteCreated, InviteRequest, JobList, Members, SessionList};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use shared::ids::JobId;
use wasm_bindgen::JsCast;
use web_sys::{Blob, Response};

pub(crate) use bytes::Bytes;
pub(crate) use call::{CallError, Caller, server_time};
pub(crate) use data::{
    create_grid, dataset, grid_axes, items, results, upload_file, upload_program,
};

use call::{Body, fetch_text, parse_response, post_once, send};

use crate::browser;
use crate::jobs::{Page, cursors};
use crate::lazy::call_lazy;
use crate::state::{JobAction, Key};

/// Reading of a job's response stops after this many bytes, and only the beginning of its result is shown.
const MAX_SHOWN_BYTES: usize = 4 * 1024 * 1024;

pub(crate) async fn check_key(key: &Key) -> Result<AuthCheck, CallError> {
    get(key, "api/auth/check").await
}

pub(crate) async fn delete(key: &Key, path: &str) -> Result<(), CallError> {
    call::send_as("DELETE", key.into(), path, None)
        .await
        .map(|_| ())
}

/// Fetches the body with which the job was submitted.
pub(crate) async fn job_request(key: &Key, id: JobId) -> Result<String, CallError> {
    fetch_text(key.into(), &format!("api/jobs/{id}/request"), None).await
}

/// Returns the server's description of the job's inputs that have expired or were deleted, if there are any.
pub(crate) async fn missing_inputs(key: &Key, id: JobId) -> Option<String> {
    match fetch_text(key.into(), &format!("api/jobs/{id}/request?check=1"), None).await {
        Err(CallError::Rejected { status: 410, text }) => Some(text),
        // The submission reports them, too.
        Ok(_) | Err(_) => None,
    }
}

/// The kinds of job that the forms submit.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Submission {
    #[default]
    Script,
    /// A program that runs for each item of a dataset.
    Items,
    Add,
}

impl Submission {
    pub(crate) const ALL: [Self; 3] = [Self::Script, Self::Items, Self::Add];
}

/// Posts a job to the route `path`. Returns its id and the server's note about its plan. `typed` is the body as the
/// form gave it. If the response to the same one was lost, this returns the job that it created.
pub(crate) async fn submit(
    key: &Key,
    path: &str,
    typed: &str,
    body: &str,
) -> Result<(JobId, Option<String>), CallError> {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Created {
        job_id: String,
        note: Option<String>,
    }
    let Created { job_id, note } = parse_response(&post_once(key, path, typed, body).await?)?;
    Ok((
        job_id.parse().map_err(|_| CallError::InvalidResponse)?,
        note,
    ))
}

pub(crate) async fn post_job_action(
    key: &Key,
    id: JobId,
    action: JobAction,
) -> Result<(), CallError> {
    let path = match action {
        JobAction::Pause => "pause",
        JobAction::Resume => "resume",
        JobAction::Cancel => "cancel",
        JobAction::Retry => "retry",
    };
    let path = format!("api/jobs/{id}/{path}");
    let body = Body::json("{}");
    send(key.into(), &path, Some(body)).await.map(|_| ())
}

/// Fetches the job's state without its result.
pub(crate) async fn job(caller: Caller<'_>, id: JobId) -> Result<Members, CallError> {
    parse_response(&fetch_text(caller, &format!("api/jobs/{id}?result=none"), None).await?)
}

/// Opens the job's stream of Server-Sent Events.
pub(crate) async fn job_stream(caller: Caller<'_>, id: JobId) -> Result<Bytes, CallError> {
    let response = send(caller, &format!("api/jobs/{id}/stream"), None).await?;
    Bytes::of(&response).ok_or(CallError::InvalidResponse)
}

/// Fetches the job's state with its result. The body is cut off soon after [`MAX_SHOWN_BYTES`].
pub(crate) async fn job_with_result(caller: Caller<'_>, id: JobId) -> Result<Vec<u8>, CallError> {
    beginning(caller, &format!("api/jobs/{id}"), MAX_SHOWN_BYTES).await
}

/// Fetches a response, and cuts it off soon after `limit` bytes.
pub(crate) async fn beginning(
    caller: Caller<'_>,
    path: &str,
    limit: usize,
) -> Result<Vec<u8>, CallError> {
    let response = send(caller, path, None).await?;
    let chunks = Bytes::of(&response).ok_or(CallError::InvalidResponse)?;
    let mut bytes = Vec::new();
    while let Some(chunk) = chunks.next().await.map_err(|_| CallError::Unreachable)? {
        bytes.extend(chunk);
        if bytes.len() > limit {
            chunks.cancel();
            break;
        }
    }
    Ok(bytes)
}

/// Fetches a response as a blob to save.
pub(crate) async fn file(key: &Key, path: &str) -> Result<Blob, CallError> {
    let response = send(key.into(), path, None).await?;
    read_blob(&response).await.ok_or(CallError::Unreachable)
}

/// Reads the response's body; `None` if the connection breaks. `pages/blobs.js` says why this is not `Response::blob`.
pub(crate) async fn read_blob(response: &Response) -> Option<Blob> {
    let blob = call_lazy("readBlob", &[response.into()]).await?;
    Some(blob.unchecked_into())
}

pub(crate) async fn text(key: &Key, path: &str) -> Result<String, CallError> {
    fetch_text(key.into(), path, None).await
}

pub(crate) async fn get<T: DeserializeOwned>(key: &Key, path: &str) -> Result<T, CallError> {
    parse_response(&text(key, path).await?)
}

/// Fetches a response with one JSON value per line.
pub(crate) async fn lines<T: DeserializeOwned>(key: &Key, path: &str) -> Result<Vec<T>, CallError> {
    text(key, path)
        .await?
        .lines()
        .filter(|it| !it.is_empty())
        .map(parse_response)
        .collect()
}

/// Fetches the page of jobs and scripts that the query in `address` selects.
pub(crate) async fn job_page(key: Key, limit: usize, address: String) -> Result<Page, CallError> {
    let [search, status, after] =
        ["q", "status", "after"].map(|it| browser::parameter(&address, it));
    let query = |status: &str, after: &str| {
        browser::query(&[
            ("limit", &limit.to_string()),
            ("q", search.trim()),
            ("status", status),
            ("after", after),
        ])
    };
    // The list also calls a job failed if it is done, but has failures.
    let job_status = if status == "failed" {
        "errors"
    } else {
        &status
    };
    let (after_job, after_script) = cursors(&after);
    let jobs_after = |after: &str| format!("api/jobs{}&session=none", query(job_status, after));
    let scripts_after = |after: &str| format!("api/sessions{}", query(&status, after));
    // One request examines a bounded number of rows, so a search goes on until it has a page or the list ends.
    let is_search = !search.trim().is_empty() || !status.is_empty();
    let goes_on =
        |found: usize, next: &Option<String>| next.clone().filter(|_| is_search && found < limit);
    let mut jobs: JobList = get(&key, &jobs_after(after_job)).await?;
    while let Some(after) = goes_on(jobs.jobs.len(), &jobs.next) {
        let older: JobList = get(&key, &jobs_after(&after)).await?;
        jobs.jobs.extend(older.jobs);
        jobs.next = older.next;
    }
    let mut scripts: SessionList = get(&key, &scripts_after(after_script)).await?;
    while let Some(after) = goes_on(scripts.sessions.len(), &scripts.next) {
        let older: SessionList = get(&key, &scripts_after(&after)).await?;
        scripts.sessions.extend(older.sessions);
        scripts.next = older.next;
    }
    Ok(Page::merge(
        &jobs,
        &scripts,
        &after,
        limit,
        server_time(browser::now()),
    ))
}

pub(crate) async fn create_invite(
    key: &Key,
    request: &InviteRequest,
) -> Result<InviteCreated, CallError> {
    let body = serde_json::to_string(request).expect("a request always serializes");
    post(key, "api/invites/worker", &body).await
}

pub(crate) async fn post<T: DeserializeOwned>(
    key: &Key,
    path: &str,
    body: &str,
) -> Result<T, CallError> {
    parse_response(&fetch_text(key.into(), path, Some(Body::json(body))).await?)
}
