//! Handlers of `/api/datasets`.

use std::collections::HashMap;
use std::sync::Arc;

use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, Query, Request, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use datasets::Options;
use http_api::{DatasetItems, DatasetList, DatasetView, FilePieces, PIECES_CONTENT_TYPE};
use shared::ids::{DatasetId, Digest32};
use store::Viewer;
use store::blobs::{BlobError, Draft};

use super::files::{page, removed};
use super::idempotency::Attempt;
use super::jobs::lookup;
use super::upload::{receive, reject};
use super::{body, run_to_completion};
use crate::api::extract::{ApiClient, Submitter};
use crate::app::App;
use crate::http::problem::ApiError;

/// Default and maximum number of items per response.
const ITEMS: (u64, u64) = (100, 10_000);
/// Maximum length of an invalid hash that is quoted in an error.
const SHOWN_CHARS: usize = 80;

type IdInPath = Result<Path<String>, PathRejection>;

/// `POST /api/datasets`: creates a dataset from the body, or from the stored files that the body lists.
pub(crate) async fn create(
    State(app): State<App>,
    client: Submitter,
    Query(query): Query<Vec<(String, String)>>,
    request: Request,
) -> Result<Response, ApiError> {
    let said = query
        .iter()
        .map(|(name, value)| (name.as_str(), value.as_str()));
    let mut options = match Options::from_query(said, app.storage.max_item_bytes()) {
        Ok(options) => options,
        Err(error) => return reject(request, BlobError::from(error).into()),
    };
    let attempt = Attempt::begin(&app, &client, &request).await?;
    let account = client.account(&app).await?;
    let (text, hash) = if body::media_type(request.headers()) == Some(PIECES_CONTENT_TYPE) {
        let list = body::read(request, app.max_body_bytes).await?;
        let FilePieces { files, doubts } = serde_json::from_slice(&list)
            .map_err(|error| ApiError::MalformedJson(error.to_string()))?;
        options.doubts = doubts;
        let (parts, reader) = (hashes(&files)?, client.reader());
        let text = app.storage.join_files(parts, &reader, account).await?;
        (text, Digest32::of(&list))
    } else {
        let draft = match attempt.is_named() {
            true => Draft::hashed(&app.storage, account)?,
            false => Draft::new(&app.storage, account)?,
        };
        let text = receive(request, draft).await?;
        let hash = text.hash().unwrap_or(Digest32::from_bytes([0; 32]));
        (text, hash)
    };
    if let Some(response) = attempt.earlier(hash)? {
        return Ok(response);
    }
    let read = app.storage.read_dataset(text, options).await?;
    let storage = Arc::clone(&app.storage);
    let added = async move {
        let record = |view: &DatasetView| attempt.record(hash, StatusCode::CREATED, view);
        Ok(storage.add_dataset(read, client.owner(), record).await?)
    };
    let view = run_to_completion(added).await?;
    Ok((StatusCode::CREATED, Json(view)).into_response())
}

fn hashes(files: &[String]) -> Result<Vec<Digest32>, ApiError> {
    let hashes = files.iter().map(|hash| {
        hash.parse().map_err(|_| {
            let hash: String = hash.chars().take(SHOWN_CHARS).collect();
            ApiError::BadRequest(format!(
                "files names {hash:?}, which is not a SHA-256 hash."
            ))
        })
    });
    hashes.collect()
}

/// `GET /api/datasets`
pub(crate) async fn list(
    State(app): State<App>,
    client: ApiClient,
    Query(query): Query<HashMap<String, String>>,
) -> Result<Json<DatasetList>, ApiError> {
    let datasets = app.storage.datasets(client.owner(), page(&query)).await?;
    Ok(Json(datasets))
}

/// `GET /api/datasets/<id>`
pub(crate) async fn show(
    State(app): State<App>,
    client: ApiClient,
    dataset: IdInPath,
    Query(query): Query<HashMap<String, String>>,
) -> Result<Json<DatasetView>, ApiError> {
    let view = readable(&app, &client, parse(dataset)?, &query).await?;
    Ok(Json(view))
}

/// `GET /api/datasets/<id>/items`
pub(crate) async fn items(
    State(app): State<App>,
    client: ApiClient,
    dataset: IdInPath,
    Query(query): Query<HashMap<String, String>>,
) -> Result<Json<DatasetItems>, ApiError> {
    let dataset = parse(dataset)?;
    readable(&app, &client, dataset, &query).await?;
    // A backup may have been restored without its datasets.
    app.storage
        .stored_items(dataset)
        .await?
        .ok_or(ApiError::UnknownDataset)?;
    let number = |name: &str| query.get(name).and_then(|text| text.parse().ok());
    let (usual, most) = ITEMS;
    let limit = number("limit").unwrap_or(usual).clamp(1, most);
    let from = number("from").unwrap_or_default();
    Ok(Json(app.storage.items_of(dataset, from, limit).await?))
}

/// Returns a dataset that the client may read: its own, or the input of the job that the parameter `job` names, if the
/// client may see that job. The dataset's id alone grants nothing, and neither do the hashes in its items.
async fn readable(
    app: &App,
    client: &ApiClient,
    dataset: DatasetId,
    query: &HashMap<String, String>,
) -> Result<DatasetView, ApiError> {
    if let Some(own) = app.storage.use_dataset(dataset, client.owner()).await? {
        return Ok(own);
    }
    if let Some(job) = query.get("job").and_then(|it| it.parse().ok())
        && lookup::is_visible(app, &client.viewer(), job).await?
        && let Some(stored) = app.store.job(job).await?
        && let Some(data) = stored.spec.program().and_then(|it| it.data)
        && data.dataset == dataset
        // The job gives the right to read, also if its dataset belongs to yet another key.
        && let Some(view) = app.storage.dataset(dataset, Viewer::Admin).await?
    {
        app.storage.bring_items(&stored.spec).await;
        return Ok(view);
    }
    Err(ApiError::UnknownDataset)
}

/// `DELETE /api/datasets/<id>`
pub(crate) async fn remove(
    State(app): State<App>,
    client: Submitter,
    dataset: IdInPath,
) -> Result<StatusCode, ApiError> {
    let dataset = parse(dataset)?;
    let storage = Arc::clone(&app.storage);
    let removal = async move { Ok(storage.remove_dataset(dataset, client.owner()).await?) };
    removed(run_to_completion(removal).await?, ApiError::UnknownDataset)
}

fn parse(dataset: IdInPath) -> Result<DatasetId, ApiError> {
    let Path(dataset) = dataset.map_err(|_| ApiError::UnknownDataset)?;
    dataset.parse().map_err(|_| ApiError::UnknownDataset)
}
