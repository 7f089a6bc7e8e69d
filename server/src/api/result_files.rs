//! Uploads from workers: the parts of a result that are too large for a frame.

use std::collections::HashMap;
use std::sync::Arc;

use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, Query, Request, State};
use shared::api::FileStored;
use shared::ids::{JobId, ShardIndex, WorkerSessionId};
use store::blobs::FileDraft;

use super::body::announced;
use super::jobs::lookup;
use super::run_to_completion;
use super::upload::{receive, reject};
use crate::api::extract::SessionWorker;
use crate::app::App;
use crate::cluster::rpc::RpcRequest;
use crate::dispatch::Overloaded;
use crate::http::problem::ApiError;

/// `POST /api/content/results/<job>?shard=<index>`. The file is stored before the result that names it is sent.
pub(crate) async fn upload(
    State(app): State<App>,
    SessionWorker { session, .. }: SessionWorker,
    job: Result<Path<String>, PathRejection>,
    Query(query): Query<HashMap<String, String>>,
    request: Request,
) -> Result<Json<FileStored>, ApiError> {
    // Tabs of earlier releases name no shard.
    let shard = query.get("shard").and_then(|it| it.parse().ok());
    let shard = shard.map(ShardIndex);
    let bytes = announced(request.headers()).unwrap_or(0);
    let (job, owner, draft) = match prepare(&app, session, job, bytes).await {
        Ok(prepared) => prepared,
        Err(error) => return reject(request, error),
    };
    let file = receive(request, draft).await?;
    let storage = Arc::clone(&app.storage);
    let stored = async move { Ok(storage.add_result_file(file, (job, shard), owner).await?) };
    run_to_completion(stored).await.map(Json)
}

async fn prepare(
    app: &App,
    session: WorkerSessionId,
    job: Result<Path<String>, PathRejection>,
    bytes: u64,
) -> Result<(JobId, String, FileDraft), ApiError> {
    let job = lookup::job_id(job)?;
    // A load balancer may have sent the worker's socket to another node.
    let request = RpcRequest::MayUpload(session, job);
    if !may_upload(app, session, job).await? && !app.node_client.ask(&request).await.contains(&true)
    {
        return Err(ApiError::UnknownJob);
    }
    let owner = app.store.owner(job).await?.ok_or(ApiError::UnknownJob)?;
    let account = app
        .storage
        .account(app.client_keys.claim_to_submit(owner.clone()))
        .await?;
    let draft = FileDraft::new(&app.storage, account)?.with_limit(app.jobs.max_output_bytes);
    let draft = app.storage.reserve_result_file(draft, job, bytes).await?;
    Ok((job, owner, draft.ok_or(Overloaded::Results)?))
}

/// Whether the session holds an attempt, on this node, of a job whose results may have files.
pub(crate) async fn may_upload(
    app: &App,
    session: WorkerSessionId,
    job: JobId,
) -> Result<bool, ApiError> {
    let has_files = app
        .dispatch
        .job(job)
        .await?
        .is_some_and(|live| live.spec.has_result_files());
    Ok(has_files && app.dispatch.holds(session, job).await?)
}
