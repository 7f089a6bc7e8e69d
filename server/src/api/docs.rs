//! Handlers that serve the API reference, which `openapi` renders.

use axum::Extension;
use axum::extract::State;
use axum::http::{HeaderMap, header};
use axum::response::{IntoResponse, Response};

use crate::api::response_budget::InMemory;
use crate::app::App;
use crate::net::proxy::Caller;

/// Placeholder for the server's URL, which depends on the request.
pub(super) const HOST_MARK: &str = "__HOST__";

/// `GET /api/openapi.json`
pub(crate) async fn document(State(app): State<App>) -> impl IntoResponse {
    let json = app.api_docs.json.clone();
    (
        [(header::CONTENT_TYPE, "application/json")],
        Extension(InMemory),
        json,
    )
}

/// `GET /api/docs`
pub(crate) async fn page(State(app): State<App>, caller: Caller, headers: HeaderMap) -> Response {
    let host = escaped(&app.url_for(&headers, caller));
    let content = app.api_docs.html.replace(HOST_MARK, &host);
    app.pages
        .with_content(caller, &headers, "api.html", &content)
}

fn escaped(text: &str) -> String {
    text.replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('"', "&quot;")
}
