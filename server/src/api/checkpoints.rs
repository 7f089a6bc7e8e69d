//! Workers' uploads and downloads of checkpoints.

// A worker fetches the checkpoint when its shard starts, so that it is the latest. It is not signed, since a signature
// would only certify what some device has sent. The signed assignment says whether there is one, so other shards make
// no request.

use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, Request, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use quota::Claim;
use scheduler::Profile;
use serde::{Deserialize, Serialize};
use shared::ids::{Digest32, WorkerSessionId};
use shared::limits::MAX_CHECKPOINT_BYTES;
use store::CheckpointKey;
use store::blobs::{CheckpointSpace, FileDraft};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::timeout;

use super::jobs::lookup;
use super::resumable::{self, Received, Sender, is_resumable};
use super::upload::reject;
use super::{body, ranges};
use crate::api::extract::SessionWorker;
use crate::app::App;
use crate::cluster::rpc::RpcRequest;
use crate::dispatch::{CheckpointRequest, Overloaded};
use crate::http::problem::ApiError;
use crate::limits::input::BODY_TIMEOUT;

type ShardPath = Result<Path<(String, u64)>, PathRejection>;

/// A [`scheduler::CheckpointAccess`], as nodes exchange it.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct CheckpointGrant {
    device: Option<[u8; 16]>,
    may_resume: bool,
}

/// `PUT /api/content/checkpoints/<job>/<shard>`: 201 once it is stored, or 200 if that changed nothing.
pub(crate) async fn upload(
    State(app): State<App>,
    SessionWorker { session, .. }: SessionWorker,
    path: ShardPath,
    request: Request,
) -> Result<Response, ApiError> {
    let Ok(Path(path)) = path else {
        return reject(request, ApiError::UnknownJob);
    };
    // A resumable upload counts against the rate of checkpoints only when it begins.
    let is_whole = !is_resumable(request.headers());
    let (key, claim) = match target(&app, session, &path, is_whole).await {
        Ok(target) => target,
        Err(error) => return reject(request, error),
    };
    if is_whole {
        let announced = body::announced(request.headers()).unwrap_or(usize::MAX);
        let most = announced.min(MAX_CHECKPOINT_BYTES);
        let (space, _memory) = match reserve_space(&app, key, claim, most).await {
            Ok(reserved) => reserved,
            Err(error) => return reject(request, error),
        };
        // All workers share the memory, so this body gets no more time for its progress.
        let data = timeout(BODY_TIMEOUT, body::read(request, most)).await;
        return fill(space, data.map_err(|_| ApiError::BodyTooSlow)??).await;
    }
    let draft = |_| begin_draft(&app, session, &path, claim.clone());
    let file = match resumable::receive(Sender::Worker(session), request, draft).await? {
        Received::Whole(file) => file,
        Received::Partly(offset) => return Ok(offset.into_response()),
    };
    let bytes = file.stored().bytes as usize;
    let _memory = reserve(&app, bytes)?;
    let data = tokio::task::spawn_blocking(move || file.into_bytes()).await;
    let data = data.map_err(|_| ApiError::Internal)??;
    let space = app.storage.reserve_checkpoint(key, claim, bytes as u64);
    fill(space.await?, data).await
}

/// Returns the checkpoint that the session may write, and the claim of the key whose quota it counts against.
async fn target(
    app: &App,
    session: WorkerSessionId,
    path: &(String, u64),
    is_upload: bool,
) -> Result<(CheckpointKey, Claim), ApiError> {
    let (key, _) = authorise(app, session, path, is_upload).await?;
    let owner = app.store.owner(key.job).await?;
    let owner = owner.ok_or(ApiError::UnknownJob)?;
    Ok((key, app.client_keys.claim_to_submit(owner)))
}

async fn reserve_space(
    app: &App,
    key: CheckpointKey,
    claim: Claim,
    bytes: usize,
) -> Result<(CheckpointSpace, OwnedSemaphorePermit), ApiError> {
    let memory = reserve(app, bytes)?;
    let space = app.storage.reserve_checkpoint(key, claim, bytes as u64);
    Ok((space.await?, memory))
}

async fn begin_draft(
    app: &App,
    session: WorkerSessionId,
    path: &(String, u64),
    claim: Claim,
) -> Result<FileDraft, ApiError> {
    authorise(app, session, path, true).await?;
    let account = app.storage.account(claim).await?;
    Ok(FileDraft::new(&app.storage, account)?.with_limit(MAX_CHECKPOINT_BYTES as u64))
}

async fn fill(space: CheckpointSpace, data: Vec<u8>) -> Result<Response, ApiError> {
    let status = match space.fill(data).await? {
        true => StatusCode::CREATED,
        false => StatusCode::OK,
    };
    Ok(status.into_response())
}

/// `GET /api/content/checkpoints/<job>/<shard>`: the bytes, or 204 if the shard starts from the beginning.
pub(crate) async fn download(
    State(app): State<App>,
    SessionWorker { session, .. }: SessionWorker,
    path: ShardPath,
    request: HeaderMap,
) -> Result<Response, ApiError> {
    let Path(path) = path.map_err(|_| ApiError::UnknownJob)?;
    let (key, may_resume) = authorise(&app, session, &path, false).await?;
    let mut memory = reserve(&app, MAX_CHECKPOINT_BYTES)?;
    let Some(data) = app.store.checkpoint(key).await?.filter(|_| may_resume) else {
        return Ok(StatusCode::NO_CONTENT.into_response());
    };
    let _memory = memory.split(data.len());
    let headers = [
        (header::CONTENT_TYPE, "application/octet-stream"),
        (header::CACHE_CONTROL, "no-store"),
    ];
    let hashed = tokio::task::spawn_blocking(move || (Digest32::of(&data), data));
    let (hash, data) = hashed.await.map_err(|_| ApiError::Internal)?;
    let bytes = Bytes::from_owner(Reserved { data, _memory });
    let response = (headers, ranges::respond(&request, hash, bytes)).into_response();
    Ok(ranges::within_limit(&request, response))
}

/// Bytes that hold their share of the memory budget until they are sent.
struct Reserved {
    data: Vec<u8>,
    _memory: Option<OwnedSemaphorePermit>,
}

impl AsRef<[u8]> for Reserved {
    fn as_ref(&self) -> &[u8] {
        &self.data
    }
}

fn reserve(app: &App, bytes: usize) -> Result<OwnedSemaphorePermit, Overloaded> {
    let permit = Arc::clone(&app.checkpoint_memory).try_acquire_many_owned(bytes as u32);
    permit.map_err(|_| Overloaded::Checkpoints)
}

/// Returns the checkpoint that the session may use, and whether it may resume from it.
async fn authorise(
    app: &App,
    session: WorkerSessionId,
    (job, shard): &(String, u64),
    is_upload: bool,
) -> Result<(CheckpointKey, bool), ApiError> {
    let (job, shard) = (lookup::job_id(Ok(Path(job.clone())))?, *shard);
    let request = CheckpointRequest {
        session,
        job,
        shard,
        is_upload,
    };
    let grant = match grant_here(app, request).await? {
        Some(grant) => Some(grant),
        // A load balancer may have sent the worker's socket to another node.
        None => app
            .node_client
            .ask(&RpcRequest::Checkpoint(request))
            .await
            .pop(),
    };
    let CheckpointGrant { device, may_resume } = grant.ok_or(ApiError::Conflict(
        "This worker does not hold the shard, or has sent a checkpoint of it within the last second.",
    ))?;
    let device = device.map(|it| Profile(u128::from_le_bytes(it)));
    Ok((CheckpointKey { job, shard, device }, may_resume))
}

/// Authorises a request by this node's assignments only.
pub(crate) async fn grant_here(
    app: &App,
    request: CheckpointRequest,
) -> Result<Option<CheckpointGrant>, ApiError> {
    let access = app.dispatch.checkpoint_access(request).await?;
    Ok(access.map(|access| CheckpointGrant {
        device: access.device.map(|it| it.0.to_le_bytes()),
        may_resume: access.may_resume,
    }))
}
