//! The list of device groups, and the checks of a submission's groups.

use axum::Json;
use axum::extract::State;
use http_api::validation::{AccessError, JobRequestError, ignored_groups};
use http_api::{GroupList, GroupRow, unknown_group};
use serde_json::Value;
use shared::group::GroupName;
use shared::job::Access;

use crate::api::extract::ApiClient;
use crate::app::App;
use crate::http::problem::ApiError;

/// `GET /api/groups`
pub(crate) async fn list(
    State(app): State<App>,
    _: ApiClient,
) -> Result<Json<GroupList>, ApiError> {
    let (own, nodes) = (app.dispatch.groups().await?, app.node_client.known());
    let groups = app.store.groups().await?.into_iter().map(|name| {
        let counts = nodes.iter().map(|it| &it.figures.groups).chain([&own]);
        let workers = counts.filter_map(|it| it.get(&name)).sum();
        GroupRow { name, workers }
    });
    Ok(Json(GroupList {
        groups: groups.collect(),
    }))
}

/// Fails if the job needs a group that no device can be in, since it would wait for ever.
pub(super) async fn check_exists(app: &App, access: &Access) -> Result<(), ApiError> {
    match access.needed_group() {
        Some(name) => check_name(app, name).await,
        None => Ok(()),
    }
}

/// Fails unless the group exists.
pub(super) async fn check_name(app: &App, name: &GroupName) -> Result<(), ApiError> {
    let known = app.store.groups().await?;
    match known.contains(name) {
        true => Ok(()),
        false => Err(ApiError::BadRequest(unknown_group(name, known.iter()))),
    }
}

/// Fails if a field that the older routes ignore names a group, since every device would get the job.
pub(super) async fn check_not_ignored(app: &App, body: &Value) -> Result<(), ApiError> {
    let ignored = ignored_groups(body);
    if ignored.is_empty() {
        return Ok(());
    }
    for group in app.store.groups().await? {
        if let Some((name, _)) = ignored
            .iter()
            .find(|(_, it)| it.eq_ignore_ascii_case(group.as_str()))
        {
            let name = (*name).to_owned();
            return Err(JobRequestError::from(AccessError::Ignored { name, group }).into());
        }
    }
    Ok(())
}
