//! Uploads from workers: the parts of a result that are too large for a frame.

use std::collections::HashMap;
use std::sync::Arc;

use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, Query, Request, State};
use axum::response::{IntoResponse, Response};
use shared::ids::{JobId, ShardIndex, WorkerSessionId};
use store::blobs::FileDraft;

use super::jobs::lookup;
use super::resumable::{Received, Sender, receive};
use super::run_to_completion;
use super::upload::reject;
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
) -> Result<Response, ApiError> {
    let shard = query.get("shard").and_then(|it| it.parse().ok());
    let Some(shard) = shard.map(ShardIndex) else {
        let problem = "The query must name the result's shard, as in ?shard=0.";
        return reject(request, ApiError::BadRequest(problem.into()));
    };
    let (job, owner) = match authorise(&app, session, job).await {
        Ok(authorised) => authorised,
        Err(error) => return reject(request, error),
    };
    let draft = |bytes| reserve(&app, job, owner.clone(), bytes);
    let file = match receive(Sender::Worker(session), request, draft).await? {
        Received::Whole(file) => file,
        Received::Partly(offset) => return Ok(offset.into_response()),
    };
    let storage = Arc::clone(&app.storage);
    let stored = async move { Ok(storage.add_result_file(file, (job, shard), owner).await?) };
    Ok(Json(run_to_completion(stored).await?).into_response())
}

/// Returns the job, and the key that owns it.
async fn authorise(
    app: &App,
    session: WorkerSessionId,
    job: Result<Path<String>, PathRejection>,
) -> Result<(JobId, String), ApiError> {
    let job = lookup::job_id(job)?;
    // A load balancer may have sent the worker's socket to another node.
    let request = RpcRequest::MayUpload(session, job);
    if !may_upload(app, session, job).await? && !app.node_client.ask(&request).await.contains(&true)
    {
        return Err(ApiError::UnknownJob);
    }
    let owner = app.store.owner(job).await?.ok_or(ApiError::UnknownJob)?;
    Ok((job, owner))
}

async fn reserve(app: &App, job: JobId, owner: String, bytes: u64) -> Result<FileDraft, ApiError> {
    let claim = app.client_keys.claim_to_submit(owner);
    let account = app.storage.account(claim).await?;
    let draft = FileDraft::new(&app.storage, account)?.with_limit(app.jobs.max_output_bytes);
    let draft = app.storage.reserve_result_file(draft, job, bytes).await?;
    Ok(draft.ok_or(Overloaded::Results)?)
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
