//! Route for a job's shard progress and workers, as counted by `dispatch/shard_stats`, and its stored errors.

use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::http::HeaderMap;
use axum::response::{IntoResponse, Response};
use http_api::{CallException, IsoTime, JobShards, ShardCounts};
use shared::ids::JobId;
use shared::plan::Plan;
use store::{ReportDetail, Viewer, shards_between};

use super::lookup::{self, Found};
use crate::api::extract::ApiClient;
use crate::api::follow::{Repeated, Snapshot, Subject, follow, wants_events};
use crate::api::session_view;
use crate::app::App;
use crate::cluster::merge;
use crate::cluster::rpc::RpcRequest;
use crate::dispatch::{ShardsSnapshot, done_cells, no_statistics};
use crate::http::problem::ApiError;

/// `GET /api/jobs/<id>/shards`
pub(crate) async fn shards(
    State(app): State<App>,
    client: ApiClient,
    job: Result<Path<String>, PathRejection>,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let job = lookup::visible_job(&app, &client, job).await?;
    if !wants_events(&headers) {
        return Ok(Json(seen(&app, job).await?).into_response());
    }
    let looked_at = app.clone();
    let poll = move || {
        let app = looked_at.clone();
        async move {
            let shards = seen(&app, job).await?;
            Ok(Snapshot::whole(&shards, shards.ended_at.is_some()))
        }
    };
    let source = Repeated::new(&app.streams, poll);
    follow(&app, &client, Subject::Shards(job), async { Ok(source) }).await
}

/// Returns the job's shard statistics, merged across all nodes.
async fn seen(app: &App, job: JobId) -> Result<JobShards, ApiError> {
    let mut shards = here(app, job).await?;
    shards.exceptions = exceptions(app, job).await;
    if app.store.may_be_shared() {
        add_other_nodes(app, job, &mut shards).await?;
    }
    let ShardCounts { total, failed, .. } = shards.shards;
    // Progress must not depend on the database, whose errors are therefore ignored.
    if failed > 0
        && let Ok(Some(stored)) = app.store.job(job).await
    {
        let tally = shards.tally.get_or_insert_with(|| no_statistics(total));
        tally.other_errors = failed.saturating_sub(stored.errors.iter().map(|it| it.count).sum());
        tally.errors = stored.errors;
    }
    Ok(shards)
}

async fn add_other_nodes(app: &App, job: JobId, shards: &mut JobShards) -> Result<(), ApiError> {
    for other in app.node_client.ask(&RpcRequest::Shards(job)).await {
        merge::add_shards(shards, other);
    }
    let total = shards.shards.total;
    let completed = match shards.shards.completed == total {
        true => Some(shards_between(0, total)),
        false => app.store.unfinished_job(job).await?.map(|it| it.completed),
    };
    if let Some((tally, completed)) = shards.tally.as_mut().zip(completed) {
        tally.map.done = done_cells(total, &completed);
    }
    Ok(())
}

/// Returns what a script has reported for one of its jobs. A `read` key may see a public job of a private script, so that
/// job shows none. Progress must not depend on the database, whose errors are therefore ignored.
async fn exceptions(app: &App, job: JobId) -> Vec<CallException> {
    let reported = async {
        let (id, is_private) = match lookup::find(app, job).await.ok()? {
            Found::Live(it) => (
                it.spec.calls_session(&it.owner)?,
                it.spec.access().is_private,
            ),
            Found::Stored(it) => (
                it.spec.calls_session(&it.owner)?,
                it.spec.access().is_private,
            ),
        };
        let session = app.store.session(Viewer::Admin, id, ReportDetail::Whole);
        let session = session
            .await
            .ok()?
            .filter(|session| is_private || !session.is_private)?;
        Some(session_view::view(session).await.ok()?.exceptions)
    };
    let (mut all, id) = (reported.await.unwrap_or_default(), job.to_string());
    all.retain(|it| it.jobs.iter().any(|job| job.as_str() == id));
    all
}

/// Returns this node's shard statistics for the job.
pub(crate) async fn here(app: &App, job: JobId) -> Result<JobShards, ApiError> {
    let tally = match app.dispatch.shards(job).await? {
        ShardsSnapshot::Running(shards) => return Ok(*shards),
        ShardsSnapshot::Ended(tally) => tally,
    };
    let stored = app.store.job(job).await?.ok_or(ApiError::UnknownJob)?;
    let Plan::Sharded(sharding) = stored.spec.plan() else {
        return Err(ApiError::BadRequest(
            "The job is a single run, so it has no shards.".into(),
        ));
    };
    let progress = stored.shown_progress();
    Ok(JobShards {
        now: IsoTime(app.clock.wall()),
        created_at: IsoTime(stored.created_at),
        ended_at: stored
            .outcome
            .is_some()
            .then_some(IsoTime(stored.updated_at)),
        shards: ShardCounts {
            total: sharding.total_shards(),
            completed: progress.completed,
            failed: progress.failed_shards,
        },
        handed_out: progress.high_water.min(sharding.total_shards()),
        in_flight: 0,
        running: Vec::new(),
        tally: tally.map(|it| *it),
        exceptions: Vec::new(),
    })
}
