//! Typed API calls, relative to the page's base URL.

mod bytes;
mod call;
mod data;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use shared::api::{AuthCheck, Members};
use shared::ids::JobId;
use wasm_bindgen::JsCast;
use web_sys::{Blob, Response};

pub(crate) use bytes::Bytes;
pub(crate) use call::{CallError, Caller};
pub(crate) use data::{dataset, results, upload_chunk, upload_file};

use call::{Body, fetch_text, parse_response, send};

use crate::lazy::call_lazy;
use crate::state::{JobAction, Key};

/// Reading of a job's response stops after this many bytes, and only the beginning of its result is shown.
const MAX_SHOWN_BYTES: usize = 4 * 1024 * 1024;

pub(crate) async fn check_key(key: &Key) -> Result<AuthCheck, CallError> {
    get(key.into(), "api/auth/check").await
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

/// The kinds of job that the forms submit.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Submission {
    #[default]
    Script,
    Add,
    /// A program that runs for each item of a dataset.
    Items,
}

/// Posts a job to the route `path`. Returns its id and the server's note about its plan.
pub(crate) async fn submit(
    key: &Key,
    path: &str,
    body: &str,
) -> Result<(JobId, Option<String>), CallError> {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Created {
        job_id: String,
        note: Option<String>,
    }
    let Created { job_id, note } = post(key, path, body).await?;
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
    get(caller, &format!("api/jobs/{id}?result=none")).await
}

/// Opens the job's stream of Server-Sent Events.
pub(crate) async fn job_stream(caller: Caller<'_>, id: JobId) -> Result<Bytes, CallError> {
    let response = send(caller, &format!("api/jobs/{id}/stream"), None).await?;
    Bytes::of(&response).ok_or(CallError::InvalidResponse)
}

/// Fetches the job's state with its result. The body is cut off soon after [`MAX_SHOWN_BYTES`].
pub(crate) async fn job_with_result(caller: Caller<'_>, id: JobId) -> Result<Vec<u8>, CallError> {
    let response = send(caller, &format!("api/jobs/{id}"), None).await?;
    let chunks = Bytes::of(&response).ok_or(CallError::InvalidResponse)?;
    let mut bytes = Vec::new();
    while let Some(chunk) = chunks.next().await.map_err(|_| CallError::Unreachable)? {
        bytes.extend(chunk);
        if bytes.len() > MAX_SHOWN_BYTES {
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

async fn get<T: DeserializeOwned>(caller: Caller<'_>, path: &str) -> Result<T, CallError> {
    parse_response(&fetch_text(caller, path, None).await?)
}

pub(crate) async fn post<T: DeserializeOwned>(
    key: &Key,
    path: &str,
    body: &str,
) -> Result<T, CallError> {
    parse_response(&fetch_text(key.into(), path, Some(Body::json(body))).await?)
}
