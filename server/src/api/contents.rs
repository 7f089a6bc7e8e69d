//! Content downloads for workers: a job's code and args, its items, and the files that it reads.

use std::io;
use std::sync::Arc;

use axum::Extension;
use axum::body::Bytes;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, Request, State};
use axum::http::{HeaderMap, header};
use axum::response::{IntoResponse, Response};
use serde::{Deserialize, Serialize};
use shared::ids::{DatasetId, Digest32, ShardIndex, WorkerSessionId};
use shared::job::SharedText;
use store::Stored;
use store::blobs::slices::Slice;
use store::blobs::{ReadableFile, Reader};
use tower::ServiceExt;
use tower_http::services::ServeFile;

use crate::api::body::announced;
use crate::api::extract::SessionWorker;
use crate::api::ranges;
use crate::api::response_budget::InMemory;
use crate::app::App;
use crate::cluster::rpc::RpcRequest;
use crate::http::problem::ApiError;

/// Content-addressed responses are immutable.
const IMMUTABLE: (header::HeaderName, &str) = (
    header::CACHE_CONTROL,
    "private, max-age=31536000, immutable",
);

/// The request header that marks the file of an item. A running shard waits for it, so it skips the queue of downloads.
const ITEM_FILE: &str = "x-item-file";

/// Media type of the runtime bundles of other languages.
const BUNDLE_TYPE: &str = "application/x-pack";
const TEXT_TYPE: &str = "text/plain; charset=utf-8";

/// `GET /api/content/<sha256 in hex>`: the text or the file with this hash.
pub(crate) async fn show(
    State(app): State<App>,
    SessionWorker { session, .. }: SessionWorker,
    hash: Result<Path<String>, PathRejection>,
    request: Request,
) -> Result<Response, ApiError> {
    let Path(hash) = hash.map_err(|_| ApiError::UnknownContent)?;
    let hash: Digest32 = hash.parse().map_err(|_| ApiError::UnknownContent)?;
    let headers = request.headers().clone();
    if let Some(bundle) = app.pages.runtime(hash) {
        let bundle = respond(&headers, hash, BUNDLE_TYPE, bundle);
        let response = (Extension(InMemory), bundle).into_response();
        return Ok(queued(&app, session, response));
    }
    let content = match here(&app, session, hash).await? {
        Some(Content::Text(text)) => {
            let text = respond(&headers, hash, TEXT_TYPE, text);
            return Ok((Extension(InMemory), text).into_response());
        }
        Some(content) => Some(content),
        // A load balancer may have sent the worker's socket to another node.
        None => app
            .node_client
            .ask(&RpcRequest::Content(session, hash))
            .await
            .pop(),
    };
    match content.ok_or(ApiError::UnknownContent)? {
        Content::Text(text) => Ok(respond(&headers, hash, TEXT_TYPE, text)),
        Content::Items(dataset, shards) => {
            app.storage.bring_if_it_can(Stored::Dataset(dataset)).await;
            let storage = Arc::clone(&app.storage);
            let read = move || Slice::new(storage.items(dataset)?, shards).read();
            let read = tokio::task::spawn_blocking(read).await;
            let read = read.map_err(|_| ApiError::Internal)?;
            let items = read.map_err(|error| unreadable(hash, &error))?;
            Ok(respond(&headers, hash, TEXT_TYPE, items))
        }
        Content::File => {
            let file = app.storage.file(hash, &Reader::AssignedWorker).await?;
            let is_of_item = headers.contains_key(ITEM_FILE);
            let response = serve(file.ok_or(ApiError::UnknownContent)?, request).await?;
            let response = ranges::within_limit(&headers, response);
            Ok(match is_of_item {
                true => response,
                false => queued(&app, session, response),
            })
        }
    }
}

/// The content that a hash refers to.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Content {
    Text(SharedText),
    Items(DatasetId, Vec<ShardIndex>),
    /// The stored file with the requested hash.
    File,
}

/// Returns the content if this node's assignments allow the session to fetch it.
pub(crate) async fn here(
    app: &App,
    session: WorkerSessionId,
    hash: Digest32,
) -> Result<Option<Content>, ApiError> {
    if let Some(text) = app.dispatch.content(hash, session).await? {
        return Ok(Some(Content::Text(text)));
    }
    if let Some(slice) = app.slices.get(session, hash) {
        return Ok(Some(match slice.items.dataset() {
            Some(dataset) => Content::Items(dataset, slice.shards),
            None => Content::Text(
                slice
                    .read()
                    .map_err(|error| unreadable(hash, &error))?
                    .into(),
            ),
        }));
    }
    let jobs = app.store.jobs_needing(hash).await?;
    let is_needed = !jobs.is_empty() && app.dispatch.works_on(session, jobs).await?;
    let is_needed = is_needed || app.dispatch.prepares_with(session, hash).await?;
    Ok(is_needed.then_some(Content::File))
}

/// Sends a response that has a `Content-Length` in the session's turn.
fn queued(app: &App, session: WorkerSessionId, response: Response) -> Response {
    let bytes = announced(response.headers()).unwrap_or(0);
    response.map(|body| app.downloads.enqueue(session, bytes, body))
}

fn respond(
    request: &HeaderMap,
    hash: Digest32,
    content_type: &'static str,
    content: impl AsRef<[u8]> + Send + 'static,
) -> Response {
    let headers = [(header::CONTENT_TYPE, content_type), IMMUTABLE];
    let content = ranges::respond(request, hash, Bytes::from_owner(content));
    ranges::within_limit(request, (headers, content).into_response())
}

async fn serve(file: ReadableFile, request: Request) -> Result<Response, ApiError> {
    let served = ServeFile::new(file.path()).oneshot(request).await;
    let served = served.map_err(|_| ApiError::Internal)?;
    if served.status().is_client_error() {
        return Err(ApiError::UnknownContent);
    }
    let content_type = (header::CONTENT_TYPE, "application/octet-stream");
    Ok(([content_type, IMMUTABLE], served).into_response())
}

fn unreadable(hash: Digest32, error: &io::Error) -> ApiError {
    tracing::error!(%hash, %error, "cannot read dataset items");
    ApiError::Internal
}
