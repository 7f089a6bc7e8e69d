//! Cluster metrics routes: the full view for clients, and a restricted one for workers.

use std::collections::{BTreeMap, HashMap};

use axum::Json;
use axum::extract::{FromRequestParts, Query, State};
use axum::http::HeaderMap;
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};
use http_api::{
    ClusterMetrics, JobMetrics, RuntimeMetrics, WorkerCondition, WorkerMetrics, WorkersMetrics,
};
use shared::ids::{Digest32, WorkerId};
use store::{StoreError, Viewer};

use crate::api::extract::{ApiClient, SessionWorker, worker_token};
use crate::api::follow::{Repeated, Snapshot, Subject, follow, wants_events};
use crate::app::App;
use crate::auth::invites::is_invite;
use crate::cluster::merge;
use crate::cluster::rpc::RpcRequest;
use crate::dispatch::job_status;
use crate::http::problem::ApiError;

/// Maximum other workers shown to a worker.
const MAX_OTHER_WORKERS: usize = 100;

/// `GET /api/metrics/cluster`. `limit` caps the number of workers and jobs listed.
pub(crate) async fn cluster(
    State(app): State<App>,
    client: ApiClient,
    Query(query): Query<HashMap<String, String>>,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let limit = query.get("limit").and_then(|limit| limit.parse().ok());
    let viewer = client.viewer();
    if !wants_events(&headers) {
        return Ok(Json(everywhere(&app, limit, &viewer).await?).into_response());
    }
    let limit = limit.unwrap_or(usize::MAX);
    let open = async {
        let kept = (app.clone(), viewer.clone(), client.list(&app)?);
        Ok(Repeated::new(&app.streams, move || {
            let (app, viewer, _permit) = &kept;
            let (app, viewer) = (app.clone(), viewer.clone());
            async move {
                Ok(Snapshot::whole(
                    &everywhere(&app, Some(limit), &viewer).await?,
                    false,
                ))
            }
        }))
    };
    // Only admins, who see everything, share a feed with other keys.
    let owner = (viewer != Viewer::Admin).then(|| Digest32::of(client.owner().as_bytes()));
    let subject = Subject::Cluster(limit, owner);
    // Serialise concurrent subscribers, so that they share one feed and are charged for one list.
    let _alone = app.feeds.opening.acquire(subject).await;
    follow(&app, &client, subject, open).await
}

/// Returns the cluster metrics, merged across all nodes.
async fn everywhere(
    app: &App,
    limit: Option<usize>,
    viewer: &Viewer,
) -> Result<ClusterMetrics, ApiError> {
    let most = limit.unwrap_or(usize::MAX);
    let others = app
        .node_client
        .ask(&RpcRequest::Cluster(most, viewer.clone()))
        .await;
    let snapshot = app.dispatch.snapshot().await?;
    let mut cluster = match limit {
        None => snapshot.cluster.clone(),
        Some(limit) => truncated(&snapshot.cluster, limit),
    };
    snapshot.redact(&mut cluster, viewer);
    cluster.runtime.jobs.truncate(most);
    cluster.storage = Some(app.storage.metrics());
    if !others.is_empty() {
        merge::add_clusters(&mut cluster, others, most);
    }
    // The metrics are needed most while the database fails.
    if let Err(error) = add_verdicts(app, &mut cluster.runtime.jobs).await {
        tracing::debug!("cannot read the verdicts of recent jobs: {error}");
    }
    Ok(cluster)
}

/// Only the store has a job's verdict, which may be given at any node, and long after the job has ended.
async fn add_verdicts(app: &App, jobs: &mut [JobMetrics]) -> Result<(), StoreError> {
    let ended = jobs.iter().filter(|it| it.status.is_final());
    let ended = Vec::from_iter(ended.map(|it| it.job_id));
    if ended.is_empty() {
        return Ok(());
    }
    let recorded = app.store.jobs_with_records(ended).await?;
    for line in jobs.iter_mut().filter(|it| recorded.contains(&it.job_id)) {
        if let Some(stored) = app.store.job(line.job_id).await? {
            line.condition = job_status::condition_of_stored(&stored, line.condition.key_removed);
        }
    }
    Ok(())
}

/// Copies the metrics with at most `limit` workers.
pub(crate) fn truncated(all: &ClusterMetrics, limit: usize) -> ClusterMetrics {
    let ClusterMetrics {
        now,
        workers,
        runtime,
        activity,
        storage,
    } = all;
    ClusterMetrics {
        now: *now,
        workers: WorkersMetrics {
            now: workers.now,
            own: None,
            workers: workers.workers.iter().take(limit).cloned().collect(),
            totals: workers.totals,
        },
        runtime: RuntimeMetrics {
            jobs: runtime.jobs.clone(),
            active_worker_shard_contexts: BTreeMap::new(),
            ..*runtime
        },
        activity: activity.clone(),
        storage: storage.clone(),
    }
}

/// `GET /api/worker/metrics`
pub(crate) async fn worker(
    State(app): State<App>,
    requester: Requester,
) -> Result<Json<WorkersMetrics>, ApiError> {
    let snapshot = app.dispatch.snapshot().await?;
    Ok(Json(seen_by(&requester, &snapshot.cluster.workers)))
}

/// The identity of a caller of the worker metrics.
#[derive(Debug)]
pub(crate) enum Requester {
    /// A worker authenticated by its session token.
    Worker(WorkerId),
    /// The holder of an invite, with the unverified worker id that it claims.
    Invited(Option<WorkerId>),
}

impl FromRequestParts<App> for Requester {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, app: &App) -> Result<Self, ApiError> {
        if let Some(shown) = worker_token(&parts.headers).map(str::to_owned) {
            return Self::of_bearer(&shown, parts, app).await;
        }
        let query = Query::<HashMap<String, String>>::try_from_uri(&parts.uri);
        let mut query = query.map_or_default(|Query(query)| query);
        let invite = query.remove("invite").unwrap_or_default();
        app.invites
            .check(&invite, app.clock.wall())
            .map_err(ApiError::UnauthorizedInvite)?;
        let worker = query.remove("workerId");
        Ok(Self::Invited(worker.and_then(|id| id.parse().ok())))
    }
}

impl Requester {
    /// Authenticates a session token or an invite sent in a header, which keeps the invite out of the URL.
    async fn of_bearer(shown: &str, parts: &mut Parts, app: &App) -> Result<Self, ApiError> {
        if !is_invite(shown) {
            let session = SessionWorker::from_request_parts(parts, app).await?;
            return Ok(Self::Worker(session.worker));
        }
        app.invites
            .check(shown, app.clock.wall())
            .map_err(ApiError::UnauthorizedInvite)?;
        Ok(Self::Invited(None))
    }
}

/// Returns the metrics that a worker may see: its own row, and the work but not the hardware of others. Its
/// verification counts are hidden, because they would tell a cheating device whether it was caught.
fn seen_by(requester: &Requester, all: &WorkersMetrics) -> WorkersMetrics {
    let row_of = |worker: &WorkerId| all.workers.iter().find(|row| row.worker_id == *worker);
    let own = match requester {
        Requester::Worker(worker) => row_of(worker).map(|row| WorkerMetrics {
            condition: without_reputation(&row.condition),
            ..row.clone()
        }),
        Requester::Invited(worker) => worker.as_ref().and_then(row_of).map(without_device),
    };
    WorkersMetrics {
        now: all.now,
        own,
        workers: all
            .workers
            .iter()
            .take(MAX_OTHER_WORKERS)
            .map(without_device)
            .collect(),
        totals: all.totals,
    }
}

fn without_reputation(condition: &WorkerCondition) -> WorkerCondition {
    WorkerCondition {
        refuted: 0,
        confirmed: 0,
        ..condition.clone()
    }
}

fn without_device(row: &WorkerMetrics) -> WorkerMetrics {
    WorkerMetrics {
        capabilities: None,
        condition: WorkerCondition {
            draining: row.condition.draining,
            silent: row.condition.silent,
            ..WorkerCondition::default()
        },
        ..row.clone()
    }
}
