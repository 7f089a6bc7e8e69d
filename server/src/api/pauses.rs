//! The routes that pause and resume devices.

use std::collections::BTreeSet;

use axum::Json;
use axum::extract::State;
use http_api::{DeviceSelection, DevicesPaused};
use serde_json::Value;
use shared::caption::KeyName;
use shared::group::GroupName;
use shared::ids::WorkerId;
use shared::wire::AdminPause;
use store::{DeviceScope, Viewer};

use super::body::JsonBody;
use super::extract::Admin;
use super::{groups, members, run_to_completion, workers};
use crate::app::App;
use crate::http::problem::ApiError;

const EXPECTED_BODY: &str = "Body must have exactly one of: workers (a list of worker ids), group (a group's name), or all (true).";

/// `POST /api/workers/pause`
pub(super) async fn pause(
    State(app): State<App>,
    admin: Admin,
    JsonBody(body): JsonBody,
) -> Result<Json<DevicesPaused>, ApiError> {
    let workers = select(&app, body, DeviceScope::Members).await?;
    let by = admin.key_name.map(KeyName::truncated);
    run_to_completion(set_pause(app, workers, Some(AdminPause { by }))).await
}

/// `POST /api/workers/resume`
pub(super) async fn resume(
    State(app): State<App>,
    _: Admin,
    JsonBody(body): JsonBody,
) -> Result<Json<DevicesPaused>, ApiError> {
    let workers = select(&app, body, DeviceScope::Paused).await?;
    run_to_completion(set_pause(app, workers, None)).await
}

async fn set_pause(
    app: App,
    workers: BTreeSet<WorkerId>,
    pause: Option<AdminPause>,
) -> Result<Json<DevicesPaused>, ApiError> {
    let (workers, paused) = (Vec::from_iter(workers), pause.is_some());
    app.admin_actions.set_pause(workers.clone(), pause).await?;
    app.dispatch.apply_pauses().await;
    tracing::info!(count = workers.len(), paused, "pause of devices changed");
    Ok(Json(DevicesPaused {
        ok: true,
        paused,
        workers,
    }))
}

/// Returns the workers that a request means. `scope` says which absent devices `group` and `all` include.
async fn select(
    app: &App,
    body: Value,
    scope: DeviceScope,
) -> Result<BTreeSet<WorkerId>, ApiError> {
    match serde_json::from_value(body) {
        Ok(DeviceSelection::Workers(workers)) if !workers.is_empty() => {
            let workers = BTreeSet::from_iter(workers);
            for worker in &workers {
                if !app.store.knows_worker(worker.clone()).await? {
                    return Err(ApiError::UnknownWorkerInList(worker.clone()));
                }
            }
            Ok(workers)
        }
        Ok(DeviceSelection::Group(group)) => {
            groups::check_name(app, &group).await?;
            all_in(app, Some(group), scope).await
        }
        Ok(DeviceSelection::All(true)) => all_in(app, None, scope).await,
        Ok(_) | Err(_) => Err(ApiError::BadRequest(EXPECTED_BODY.into())),
    }
}

/// Returns the workers of a group, or of the whole cluster.
async fn all_in(
    app: &App,
    group: Option<GroupName>,
    scope: DeviceScope,
) -> Result<BTreeSet<WorkerId>, ApiError> {
    let connected = workers::everywhere(app, Viewer::Admin).await?;
    let absent = members::absent(app, scope, &connected, usize::MAX).await?;
    let connected = connected
        .into_iter()
        .map(|it| (it.worker_id, it.condition.group));
    let absent = absent
        .into_iter()
        .map(|it| (it.last_visit.worker, it.last_visit.group));
    let selected = connected
        .chain(absent)
        .filter(|(_, own)| group.is_none() || *own == group);
    Ok(selected.map(|(worker, _)| worker).collect())
}
