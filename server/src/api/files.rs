//! File upload and download routes.

use std::collections::HashMap;
use std::future::ready;
use std::sync::Arc;

use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, Query, Request, State};
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use http_api::{FileList, FileStored};
use shared::ids::Digest32;
use store::blobs::{FileDraft, Reader};
use store::{Page, Removal};
use tower::ServiceExt;
use tower_http::services::ServeFile;

use super::body::asks_first;
use super::idempotency::Attempt;
use super::resumable::{Received, Sender, asks_for_offset, receive};
use super::run_to_completion;
use crate::api::extract::{ApiClient, Submitter};
use crate::app::App;
use crate::http::problem::ApiError;

/// Default and maximum page size.
const LISTED: (u32, u32) = (100, 1000);

type HashInPath = Result<Path<String>, PathRejection>;

/// `PUT /api/files/<hash>`
pub(crate) async fn put(
    State(app): State<App>,
    client: Submitter,
    hash: HashInPath,
    request: Request,
) -> Result<Response, ApiError> {
    let hash = parse(hash)?;
    let owner = Reader::Owner(client.owner());
    if (asks_first(request.headers()) || asks_for_offset(request.headers()))
        && let Some(file) = app.storage.file(hash, &owner).await?
    {
        let bytes = file.bytes();
        return Ok(Json(FileStored { hash, bytes }).into_response());
    }
    store(app, client, Some(hash), request).await
}

/// `POST /api/files`
pub(crate) async fn create(
    State(app): State<App>,
    client: Submitter,
    request: Request,
) -> Result<Response, ApiError> {
    store(app, client, None, request).await
}

async fn store(
    app: App,
    client: Submitter,
    announced: Option<Digest32>,
    request: Request,
) -> Result<Response, ApiError> {
    let attempt = Attempt::begin(&app, &client, &request).await?;
    let account = client.account(&app).await?;
    let draft = |_| ready(FileDraft::new(&app.storage, account.clone()).map_err(ApiError::from));
    let file = match receive(Sender::Key(client.owner()), request, draft).await? {
        Received::Whole(file) => file,
        Received::Partly(offset) => return Ok(offset.into_response()),
    };
    let received = file.stored();
    let hash = received.hash;
    if let Some(announced) = announced.filter(|announced| *announced != hash) {
        return Err(ApiError::BadRequest(format!(
            "The uploaded bytes have the SHA-256 {hash}, not {announced}. Nothing was stored; upload the file again."
        )));
    }
    if let Some(response) = attempt.earlier(hash)? {
        return Ok(response);
    }
    let storage = Arc::clone(&app.storage);
    let stored = async move {
        let record = attempt.record(hash, StatusCode::CREATED, &received);
        Ok(storage.add_file(file, client.owner(), record).await?)
    };
    let (stored, is_new) = run_to_completion(stored).await?;
    let status = if is_new {
        StatusCode::CREATED
    } else {
        StatusCode::OK
    };
    Ok((status, Json(stored)).into_response())
}

/// `GET` and `HEAD /api/files/<hash>`: the bytes, or a range of them.
pub(crate) async fn show(
    State(app): State<App>,
    client: ApiClient,
    hash: HashInPath,
    request: Request,
) -> Result<Response, ApiError> {
    let hash = parse(hash)?;
    let file = app.storage.file(hash, &client.reader()).await?;
    let file = file.ok_or(ApiError::UnknownFile)?;
    let tag = format!("\"{hash}\"");
    let mut response = if knows(request.headers(), &tag) {
        StatusCode::NOT_MODIFIED.into_response()
    } else {
        let served = ServeFile::new(file.path()).oneshot(request).await;
        served.into_response()
    };
    if response.status() == StatusCode::NOT_FOUND {
        return Err(ApiError::UnknownFile);
    }
    let headers = response.headers_mut();
    headers.remove(header::LAST_MODIFIED);
    let bytes = HeaderValue::from_static("application/octet-stream");
    headers.insert(header::CONTENT_TYPE, bytes);
    let attachment = HeaderValue::from_static("attachment");
    headers.insert(header::CONTENT_DISPOSITION, attachment);
    let tag = HeaderValue::try_from(tag).map_err(|_| ApiError::Internal)?;
    headers.insert(header::ETAG, tag);
    Ok(response)
}

/// Returns whether `If-None-Match` matches the ETag. Files are immutable, so each has only one.
fn knows(headers: &HeaderMap, tag: &str) -> bool {
    let known = headers.get(header::IF_NONE_MATCH);
    let known = known.and_then(|known| known.to_str().ok());
    known.is_some_and(|known| known == "*" || known.contains(tag))
}

/// Parses the pagination parameters; invalid numbers mean the default.
pub(super) fn page(query: &HashMap<String, String>) -> Page {
    const ALL: u64 = i64::MAX as u64;
    let (usual, most) = LISTED;
    let after = query.get("after").and_then(|text| text.parse().ok());
    let limit = query.get("limit").and_then(|text| text.parse().ok());
    Page {
        before: after.unwrap_or(ALL).min(ALL),
        limit: limit.unwrap_or(usual).clamp(1, most),
    }
}

/// `GET /api/files`
pub(crate) async fn list(
    State(app): State<App>,
    client: ApiClient,
    Query(query): Query<HashMap<String, String>>,
) -> Result<Json<FileList>, ApiError> {
    let files = app.storage.files(client.owner(), page(&query)).await?;
    Ok(Json(files))
}

/// `DELETE /api/files/<hash>`
pub(crate) async fn remove(
    State(app): State<App>,
    client: Submitter,
    hash: HashInPath,
) -> Result<StatusCode, ApiError> {
    let hash = parse(hash)?;
    let storage = Arc::clone(&app.storage);
    let removal = async move { Ok(storage.remove_file(hash, client.owner()).await?) };
    removed(run_to_completion(removal).await?, ApiError::UnknownFile)
}

/// Converts the outcome of a deletion to a response.
pub(super) fn removed(removal: Removal, unknown: ApiError) -> Result<StatusCode, ApiError> {
    match removal {
        Removal::Unknown => Err(unknown),
        Removal::Shared | Removal::Last => Ok(StatusCode::NO_CONTENT),
        Removal::Needed { jobs: 0, datasets } => Err(ApiError::Needed(format!(
            "The file is used by {datasets} datasets; delete those first."
        ))),
        Removal::Needed { jobs, .. } => Err(ApiError::Needed(format!(
            "The file is used by {jobs} unfinished jobs; wait for them to end, or cancel them."
        ))),
    }
}

fn parse(hash: HashInPath) -> Result<Digest32, ApiError> {
    let Path(hash) = hash.map_err(|_| ApiError::UnknownFile)?;
    hash.parse().map_err(|_| {
        ApiError::BadRequest("A file is named by its SHA-256: 64 hexadecimal digits.".into())
    })
}
