//! Worker routes: the list of connected workers, and admin actions on them.

use std::collections::HashMap;

use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, Query, State};
use http_api::{
    BannedWorker, DeviceNaming, IsoTime, WorkerControlled, WorkerList, WorkerRow, WorkerState,
};
use serde::{Deserialize, Serialize};
use shared::caption::DeviceName;
use shared::ids::{WorkerId, WorkerSessionId};
use store::{DeviceScope, SessionAction, Viewer};

use super::body::JsonBody;
use super::{members, refusals, run_to_completion};
use crate::api::extract::{Admin, ApiClient};
use crate::app::App;
use crate::auth::admin_actions::Dismissed;
use crate::cluster::rpc::RpcRequest;
use crate::dispatch::LiveWorker;
use crate::http::problem::ApiError;

/// Maximum banned devices listed, most recent first.
const MAX_BANNED: usize = 1_000;

/// `GET /api/workers`
pub(crate) async fn list(
    State(app): State<App>,
    client: ApiClient,
    Query(query): Query<HashMap<String, String>>,
) -> Result<Json<WorkerList>, ApiError> {
    let rows = everywhere(&app, client.viewer()).await?;
    let (away, dismissed, refusals) = match query.get("all").map(String::as_str) {
        Some("1" | "true") => (
            Some(members::away(&app, DeviceScope::Members, &rows).await?),
            Some(members::away(&app, DeviceScope::Dismissed, &rows).await?),
            Some(refusals::recent(&app).await?),
        ),
        Some(_) | None => (None, None, None),
    };
    let banned = match app.admin_actions.has_bans() {
        true => app.store.banned_devices(MAX_BANNED).await?,
        false => Vec::new(),
    };
    let banned = banned.into_iter().map(|device| BannedWorker {
        worker_id: device.worker,
        device_name: device.name,
        banned_at: IsoTime(device.since),
        refuted: device.strikes,
    });
    Ok(Json(WorkerList {
        banned: banned.collect(),
        away,
        dismissed,
        refusals,
        ..rows.into()
    }))
}

/// Lists the workers connected to any node, sorted by id.
pub(super) async fn everywhere(app: &App, viewer: Viewer) -> Result<Vec<WorkerRow>, ApiError> {
    let mut rows = here(app, &viewer).await?;
    let others: Vec<Vec<WorkerRow>> = app.node_client.ask(&RpcRequest::Workers(viewer)).await;
    rows.extend(others.into_iter().flatten());
    rows.sort_by(|one, other| one.worker_id.cmp(&other.worker_id));
    Ok(rows)
}

/// Lists the workers connected to this node.
pub(crate) async fn here(app: &App, viewer: &Viewer) -> Result<Vec<WorkerRow>, ApiError> {
    let workers = app.dispatch.workers().await?;
    Ok(workers.into_iter().map(|it| row(app, it, viewer)).collect())
}

type WorkerPath = Result<Path<String>, PathRejection>;

/// `POST /api/workers/:id/drain`: the worker gets no new shards, and its session ends when the running ones finish.
pub(crate) async fn drain(
    State(app): State<App>,
    _: Admin,
    worker: WorkerPath,
) -> Result<Json<WorkerControlled>, ApiError> {
    let worker = named(worker)?;
    run_to_completion(async move {
        let session = session_of(&app, &worker).await?;
        app.admin_actions
            .dismiss(&worker, session, SessionAction::Drain)
            .await?;
        app.dispatch.drain(session).await?;
        Ok(state_changed(worker, WorkerState::Draining))
    })
    .await
}

/// `POST /api/workers/:id/disconnect`: ends the worker's session. It may rejoin with an invite.
pub(crate) async fn disconnect(
    State(app): State<App>,
    _: Admin,
    worker: WorkerPath,
) -> Result<Json<WorkerControlled>, ApiError> {
    let worker = named(worker)?;
    run_to_completion(async move {
        let session = session_of(&app, &worker).await?;
        app.admin_actions
            .dismiss(&worker, session, SessionAction::End)
            .await?;
        app.dispatch.dismiss(Dismissed::Session(session)).await?;
        Ok(state_changed(worker, WorkerState::Disconnected))
    })
    .await
}

/// `POST /api/workers/:id/ban`: ends the sessions of all workers of its device, and keeps them from joining again.
pub(crate) async fn ban(
    State(app): State<App>,
    _: Admin,
    worker: WorkerPath,
) -> Result<Json<WorkerControlled>, ApiError> {
    let worker = named(worker)?;
    run_to_completion(async move {
        let banned = app.admin_actions.ban(worker.clone()).await?;
        let profile = banned.ok_or(ApiError::UnknownWorker)?;
        app.dispatch
            .dismiss(Dismissed::Profile(profile.secret))
            .await?;
        Ok(state_changed(worker, WorkerState::Banned))
    })
    .await
}

/// `POST /api/workers/:id/unban`
pub(crate) async fn unban(
    State(app): State<App>,
    _: Admin,
    worker: WorkerPath,
) -> Result<Json<WorkerControlled>, ApiError> {
    let worker = named(worker)?;
    run_to_completion(async move {
        let allowed = app.admin_actions.unban(worker.clone()).await?;
        let profile = allowed.ok_or(ApiError::UnknownWorker)?;
        app.dispatch.pardon(profile.secret).await?;
        Ok(state_changed(worker, WorkerState::Allowed))
    })
    .await
}

/// `POST /api/workers/:id/name`
pub(crate) async fn name(
    State(app): State<App>,
    _: Admin,
    worker: WorkerPath,
    JsonBody(body): JsonBody,
) -> Result<Json<DeviceNaming>, ApiError> {
    let worker = named(worker)?;
    let given = body.get("deviceName").ok_or_else(|| {
        ApiError::BadRequest("Body must have deviceName: a name, or null to remove it.".into())
    })?;
    let device_name = DeviceName::from_json(given)
        .map_err(|error| ApiError::BadRequest(format!("deviceName {error}.")))?;
    run_to_completion(async move {
        if !app
            .store
            .name_device(worker.clone(), device_name.clone())
            .await?
        {
            return Err(ApiError::UnknownWorker);
        }
        show_new_name(&app, &worker).await?;
        app.node_client
            .ask::<()>(&RpcRequest::Renamed(worker))
            .await;
        Ok(Json(DeviceNaming { device_name }))
    })
    .await
}

/// Updates this node's copy of a device's name, and the worker's page if it is connected here.
pub(crate) async fn show_new_name(app: &App, worker: &WorkerId) -> Result<(), ApiError> {
    let device = app.devices.load(worker).await?;
    if let Some(session) = app.dispatch.session_of(worker.clone()).await? {
        app.dispatch.brief(session, device, Vec::new());
    }
    Ok(())
}

fn named(worker: WorkerPath) -> Result<WorkerId, ApiError> {
    let Path(worker) = worker.map_err(|_| ApiError::UnknownWorker)?;
    worker.parse().map_err(|_| ApiError::UnknownWorker)
}

/// A worker's session at one node.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct WorkerLocation {
    session: WorkerSessionId,
    /// False while the session is in its reconnect grace period.
    is_connected: bool,
}

/// Looks up a worker's session at this node.
pub(crate) async fn locate_worker(
    app: &App,
    worker: &WorkerId,
) -> Result<Option<WorkerLocation>, ApiError> {
    let session = app.dispatch.session_of(worker.clone()).await?;
    let is_connected = app.gateway.presence.is_here()(worker);
    Ok(session.map(|session| WorkerLocation {
        session,
        is_connected,
    }))
}

/// Finds the session of a worker that is connected or in its reconnect grace period, on any node.
async fn session_of(app: &App, worker: &WorkerId) -> Result<WorkerSessionId, ApiError> {
    let mut found: Vec<WorkerLocation> = app
        .node_client
        .ask(&RpcRequest::Session(worker.clone()))
        .await;
    found.extend(locate_worker(app, worker).await?);
    if let Some(latest) = found.iter().max_by_key(|it| it.is_connected) {
        return Ok(latest.session);
    }
    Err(if app.store.knows_worker(worker.clone()).await? {
        ApiError::WorkerAway(worker.clone())
    } else {
        ApiError::UnknownWorker
    })
}

fn state_changed(worker_id: WorkerId, state: WorkerState) -> Json<WorkerControlled> {
    tracing::info!(worker.id = %worker_id, ?state, "worker state changed");
    Json(WorkerControlled {
        ok: true,
        worker_id,
        state,
    })
}

/// Builds a worker's list entry. Its score is its slot count, because work is distributed by slots.
fn row(app: &App, mut worker: LiveWorker, viewer: &Viewer) -> WorkerRow {
    if !viewer.sees(worker.job_ownership.as_ref()) {
        worker.condition.current_job_id = None;
    }
    let score = f64::from(worker.slots);
    let row = WorkerRow::new(
        worker.worker,
        worker.last_seen_ms,
        worker.slots,
        worker.in_flight,
        score,
        &worker.device,
    );
    let features = worker.resources.unwrap_or_default().features;
    WorkerRow {
        condition: worker.condition,
        memory_mb: worker.resources.map(|it| it.memory_mb),
        gpu: features.has_gpu(),
        features: features.wasm().collect(),
        browser: worker.browser,
        languages: features.languages().collect(),
        data_limit_reached: worker.is_out_of_data,
        device: app.devices.summary(&row.worker_id).unwrap_or_default(),
        ..row
    }
}
