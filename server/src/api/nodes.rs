//! Route that lists the nodes.

use axum::Json;
use axum::extract::State;
use http_api::{IsoTime, NodeList, NodeRow};

use crate::api::extract::ApiClient;
use crate::app::App;
use crate::http::problem::ApiError;

/// `GET /api/nodes`
pub(crate) async fn list(State(app): State<App>, _: ApiClient) -> Result<Json<NodeList>, ApiError> {
    let nodes = app.store.nodes().await?;
    let nodes = nodes.into_iter().map(|node| NodeRow {
        id: node.id.to_string(),
        name: node.name,
        url: node.figures.url,
        version: node.figures.version,
        workers: node.figures.workers,
        slots: node.figures.slots,
        started_at: IsoTime(node.since),
        silent_ms: node.silent_ms,
        draining: node.is_draining,
    });
    Ok(Json(NodeList {
        nodes: nodes.collect(),
    }))
}
