//! Workers' uploads and downloads of checkpoints.

// A worker fetches the checkpoint when its shard starts, so that it is the latest. It is not signed, since a signature
// would only certify what some device has sent. The signed assignment says whether there is one, so other shards make
// no request.

use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, Request, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use scheduler::Profile;
use serde::{Deserialize, Serialize};
use shared::ids::WorkerSessionId;
use shared::limits::MAX_CHECKPOINT_BYTES;
use store::CheckpointKey;
use tokio::sync::OwnedSemaphorePermit;

use super::body;
use super::jobs::lookup;
use super::upload::reject;
use crate::api::extract::SessionWorker;
use crate::app::App;
use crate::cluster::rpc::RpcRequest;
use crate::dispatch::{CheckpointRequest, Overloaded};
use crate::http::problem::ApiError;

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
) -> Result<StatusCode, ApiError> {
    let most = body::announced(request.headers()).map_or(MAX_CHECKPOINT_BYTES, |it: usize| {
        it.min(MAX_CHECKPOINT_BYTES)
    });
    let prepared = async {
        let (key, _) = authorise(&app, session, path, true).await?;
        let owner = app
            .store
            .owner(key.job)
            .await?
            .ok_or(ApiError::UnknownJob)?;
        let memory = reserve(&app, most)?;
        let claim = app.client_keys.claim_to_submit(owner);
        let space = app.storage.reserve_checkpoint(key, claim, most as u64);
        Ok((space.await?, memory))
    };
    let (space, _memory) = match prepared.await {
        Ok(prepared) => prepared,
        Err(error) => return reject(request, error),
    };
    let data = body::read(request, most).await?;
    Ok(match space.fill(data).await? {
        true => StatusCode::CREATED,
        false => StatusCode::OK,
    })
}

/// `GET /api/content/checkpoints/<job>/<shard>`: the bytes, or 204 if the shard starts from the beginning.
pub(crate) async fn download(
    State(app): State<App>,
    SessionWorker { session, .. }: SessionWorker,
    path: ShardPath,
) -> Result<Response, ApiError> {
    let (key, may_resume) = authorise(&app, session, path, false).await?;
    let mut memory = reserve(&app, MAX_CHECKPOINT_BYTES)?;
    let Some(data) = app.store.checkpoint(key).await?.filter(|_| may_resume) else {
        return Ok(StatusCode::NO_CONTENT.into_response());
    };
    let _memory = memory.split(data.len());
    let headers = [
        (header::CONTENT_TYPE, "application/octet-stream"),
        (header::CACHE_CONTROL, "no-store"),
    ];
    Ok((headers, Bytes::from_owner(Reserved { data, _memory })).into_response())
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
    path: ShardPath,
    is_upload: bool,
) -> Result<(CheckpointKey, bool), ApiError> {
    let Path((job, shard)) = path.map_err(|_| ApiError::UnknownJob)?;
    let job = lookup::job_id(Ok(Path(job)))?;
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
