//! The targets of the sandbox's self-test (`worker-wasm/sandbox/trampoline/boundary/self-test.js`).
//!
//! They accept every origin and carry no data, so a probe succeeds unless the browser blocks it.

use axum::extract::ws::WebSocketUpgrade;
use axum::extract::ws::rejection::WebSocketUpgradeRejection;
use axum::http::{HeaderMap, header};
use axum::response::{IntoResponse, Response};

use super::headers::RESOURCE_POLICY;
use super::problem::ApiError;

const EVENT_STREAM: &str = "text/event-stream";

/// `/probe`: an empty module, or an empty event stream.
pub(crate) async fn respond(headers: HeaderMap) -> Response {
    let wants_events = headers
        .get(header::ACCEPT)
        .is_some_and(|it| it == EVENT_STREAM);
    let media_type = if wants_events {
        EVENT_STREAM
    } else {
        "text/javascript; charset=utf-8"
    };
    let headers = [
        (header::CONTENT_TYPE, media_type),
        (header::ACCESS_CONTROL_ALLOW_ORIGIN, "*"),
        // Firefox 115 imports modules without CORS, and would send the request but discard the response.
        (RESOURCE_POLICY, "cross-origin"),
    ];
    (headers, "\n").into_response()
}

/// `/ws/probe`: a WebSocket that closes at once.
pub(crate) async fn upgrade(
    upgrade: Result<WebSocketUpgrade, WebSocketUpgradeRejection>,
) -> Result<Response, ApiError> {
    let upgrade = upgrade.map_err(|_| ApiError::NotAWorkerSocket)?;
    Ok(upgrade.read_buffer_size(0).on_upgrade(async |_| {}))
}
